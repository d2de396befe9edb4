{{- if eq .Values.install "fence" }}
{{- with .Values.nexus }}
apiVersion: v1
kind: ServiceAccount
metadata: { name: understudy-fence, namespace: {{ .namespace }}{{ include "understudy.more" (list $) }} }
---
# The control plane writes the token of the account here. It does not expire; to revoke it, delete this Secret.
apiVersion: v1
kind: Secret
metadata: { name: understudy-fence, namespace: {{ .namespace }}{{ include "understudy.more" (list $ dict (dict "kubernetes.io/service-account.name" "understudy-fence")) }} }
type: kubernetes.io/service-account-token
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: understudy-fence, namespace: {{ .namespace }}{{ include "understudy.more" (list $) }} }
rules:
  # Only the custom resource that is fenced, by its name.
  - { apiGroups: [{{ .apiGroup }}], resources: [{{ .plural }}], resourceNames: [{{ .name }}], verbs: [get, delete] }
  # For `understudy return`: it is created again from the copy that the fence has kept.
  - { apiGroups: [{{ .apiGroup }}], resources: [{{ .plural }}]{{ if .withoutOperator }}, resourceNames: [{{ .name }}]{{ end }}, verbs: [create, patch] }
  - { apiGroups: [""], resources: [pods], verbs: [get, list, watch, delete] }
  - { apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list] }
  - { apiGroups: [""], resources: [secrets, configmaps], verbs: [get] } # `understudy capture` compares them with what was exported
  - { apiGroups: [networking.k8s.io], resources: [ingresses], verbs: [list] } # `understudy preflight` checks that all host names move
  # While Nexus is stopped, copies of its Service and Ingress make its name answer 503, and not 404.
  - { apiGroups: [""], resources: [services], verbs: [get] }
  - { apiGroups: ["", networking.k8s.io], resources: [services, ingresses], resourceNames: [understudy-stopped-{{ .name }}], verbs: [get, create, patch, delete] }
  # The pod of Nexus runs `sync` before each recovery point, and `stat` for its free space.
  - { apiGroups: [""], resources: [pods/exec], verbs: [get, create] }
  # To name the cause of an outage: the events of the pod, what Nexus has logged, and whether it works behind a dead ingress.
  - { apiGroups: [""], resources: [events], verbs: [list] }
  - { apiGroups: [""], resources: [pods/log], verbs: [get] }
  - { apiGroups: [""], resources: [pods/portforward], verbs: [get, create] }
  # For `fence: { replication: true }`: csi-addons demotes a volume when its VolumeReplication says so.
  - { apiGroups: [replication.storage.openshift.io], resources: [volumereplications], verbs: [list, watch, patch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: understudy-fence, namespace: {{ .namespace }}{{ include "understudy.more" (list $) }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: understudy-fence }
subjects: [{ kind: ServiceAccount, name: understudy-fence, namespace: {{ .namespace }} }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: understudy-fence{{ include "understudy.more" (list $) }} }
rules:
  - { apiGroups: [storage.k8s.io], resources: [volumeattachments], verbs: [get, list, watch] }
  # If a pod was deleted by force, a released volume proves that it has ended only while its node is Ready.
  - { apiGroups: [""], resources: [nodes], verbs: [get] }
  - { apiGroups: [""], resources: [namespaces], verbs: [get] }
  - { apiGroups: [""], resources: [persistentvolumes], verbs: [get] } # `understudy reprotect` reads which image Nexus uses
  # For a probe `rook`: what Rook and csi-addons report about the mirror.
  - { apiGroups: [ceph.rook.io], resources: [cephblockpools, cephrbdmirrors], verbs: [get, list] }
  - { apiGroups: [replication.storage.openshift.io], resources: [volumereplications], verbs: [get] }
  - { nonResourceURLs: [/readyz, /livez, /version], verbs: [get] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: understudy-fence{{ include "understudy.more" (list $) }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: understudy-fence }
subjects: [{ kind: ServiceAccount, name: understudy-fence, namespace: {{ .namespace }} }]
{{- end }}
{{- end }}
