{{- if has .Values.install (list "daemon" "account") }}
{{- with .Values.nexus }}
{{- if include "understudy.creates" $ }}
# Helm, Argo CD and Flux must never delete it: Nexus and its claim would go with it.
apiVersion: v1
kind: Namespace
metadata:
  name: {{ .namespace }}
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
---
{{- end }}
apiVersion: v1
kind: ServiceAccount
{{- $account := $.Values.serviceAccount | default dict }}
metadata: { name: understudy, namespace: {{ include "understudy.namespace" $ }}{{ include "understudy.more" (list $ $account.labels $account.annotations) }} }
---
{{- if eq $.Values.install "account" }}
# The control plane writes the token of the account here. It does not expire; to revoke it, delete this Secret.
apiVersion: v1
kind: Secret
metadata: { name: understudy-token, namespace: {{ include "understudy.namespace" $ }}{{ include "understudy.more" (list $ dict (dict "kubernetes.io/service-account.name" "understudy")) }} }
type: kubernetes.io/service-account-token
---
{{- end }}
# Only the rights that the steps need in the pair's namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: understudy, namespace: {{ .namespace }}{{ include "understudy.more" (list $) }} }
rules:
  - { apiGroups: [""], resources: [secrets, configmaps], verbs: [get, create, patch] }
  - { apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, watch, create, patch] }
  - { apiGroups: [""], resources: [pods, events], verbs: [get, list, watch] }
  - { apiGroups: [""], resources: [pods/log], verbs: [get] } # to find out whether the database of Nexus is damaged or its disk is full
  - { apiGroups: [{{ .apiGroup }}], resources: [{{ .plural }}]{{ if .withoutOperator }}, resourceNames: [{{ .name }}]{{ end }}, verbs: [get, list, watch, create, patch] }
  # If csi-addons promotes (`storage: { volume_replication: … }`). No right to delete here: that would disable the replication.
  - { apiGroups: [replication.storage.openshift.io], resources: [volumereplications], verbs: [get, list, watch, create, patch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: understudy, namespace: {{ .namespace }}{{ include "understudy.more" (list $) }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: understudy }
{{ include "understudy.subjects" $ }}
---
# For `takeover: clone`, `understudy switchover` and `understudy reprotect`. What was made for a clone is deleted with it: each object bears
# the mark of its run, and no other is touched.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: understudy-clone, namespace: {{ .namespace }}{{ include "understudy.more" (list $) }} }
rules:
  - { apiGroups: [""], resources: [secrets, configmaps, persistentvolumeclaims], verbs: [delete] }
  - { apiGroups: [""], resources: [pods], verbs: [create, patch, delete] } # a pod makes the clone read-only before Nexus starts
  - { apiGroups: [""], resources: [pods/portforward], verbs: [get, create] } # the way into a Nexus that is isolated
  - { apiGroups: [""], resources: [pods/exec], verbs: [get, create] } # tests the isolation; `return` reads there what was uploaded
  - { apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [get, list, create, patch, delete] }
  # A drill sends one request through copies of them.
  - { apiGroups: [networking.k8s.io], resources: [ingresses], verbs: [get, list, create, patch, delete] }
  - { apiGroups: [""], resources: [services], verbs: [get, list, create, patch, delete] }
  - { apiGroups: [{{ .apiGroup }}], resources: [{{ .plural }}]{{ if .withoutOperator }}, resourceNames: [{{ .name }}]{{ end }}, verbs: [delete] }
  # Only `understudy reprotect` deletes one, for the volume that an operator has named: csi-addons then disables its mirror.
  - { apiGroups: [replication.storage.openshift.io], resources: [volumereplications], verbs: [delete] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: understudy-clone, namespace: {{ .namespace }}{{ include "understudy.more" (list $) }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: understudy-clone }
{{ include "understudy.subjects" $ }}
---
{{- end }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: understudy-clone{{ include "understudy.more" (list $) }} }
rules:
  - { apiGroups: [""], resources: [persistentvolumes], verbs: [delete] }
  # `understudy reprotect` stops the Nexus that users have left, and proves that no node has its volume.
  - { apiGroups: [storage.k8s.io], resources: [volumeattachments], verbs: [get, list, watch] }
  - { apiGroups: [""], resources: [nodes], verbs: [get] }
  # `understudy preflight` checks that the node ports and host names of Nexus are free: they are published only after the approval.
  - { apiGroups: [""], resources: [services], verbs: [list] }
  - { apiGroups: [networking.k8s.io], resources: [ingresses], verbs: [list] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: understudy-clone{{ include "understudy.more" (list $) }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: understudy-clone }
{{ include "understudy.subjects" . }}
---
# The lease and the state of each pair are in the daemon's own namespace: `limits: { lease_namespace: {{ include "understudy.namespace" $ }} }`.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: understudy-lease, namespace: {{ include "understudy.namespace" $ }}{{ include "understudy.more" (list $) }} }
rules:
  - { apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, create, update] }
  # For `high_availability`: state, exports and forwarded commands, which another replica or a new machine needs for a failover.
  - { apiGroups: [""], resources: [secrets], verbs: [get, list, watch, create, update] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: understudy-lease, namespace: {{ include "understudy.namespace" $ }}{{ include "understudy.more" (list $) }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: understudy-lease }
{{ include "understudy.subjects" . }}
{{- with .Values.rook }}
{{- if include "understudy.exists" .namespace }}
---
# With `quiesce: { deployment: … }`, rbd-mirror is scaled down during the promote. Meanwhile a label on the Deployment prevents Rook's operator
# from scaling it up again. Kubernetes can not grant the right to set a label only. Without the second rule the step continues and reports
# that the label is missing.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: understudy-quiesce, namespace: {{ .namespace }}{{ include "understudy.more" (list $) }} }
rules:
  - { apiGroups: [apps], resources: [deployments/scale], resourceNames: [{{ .deployment }}], verbs: [get, patch] }
  - { apiGroups: [apps], resources: [deployments], resourceNames: [{{ .deployment }}], verbs: [get, patch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: understudy-quiesce, namespace: {{ .namespace }}{{ include "understudy.more" (list $) }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: understudy-quiesce }
{{ include "understudy.subjects" $ }}
{{- end }}
{{- end }}
{{- with .Values.csiAddons }}
{{- if include "understudy.exists" .namespace }}
---
# If csi-addons promotes: its Lease shows whether it is running.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: understudy-csi-addons, namespace: {{ .namespace }}{{ include "understudy.more" (list $) }} }
rules:
  - { apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [{{ .lease }}], verbs: [get] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: understudy-csi-addons, namespace: {{ .namespace }}{{ include "understudy.more" (list $) }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: understudy-csi-addons }
{{ include "understudy.subjects" $ }}
{{- end }}
{{- end }}
---
# Volumes and namespaces are cluster-scoped. Here is no right to delete.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: understudy{{ include "understudy.more" (list $) }} }
rules:
  - { apiGroups: [""], resources: [persistentvolumes], verbs: [get, create, patch] }
  - { apiGroups: [""], resources: [namespaces], verbs: [get, create, patch] }
  - { apiGroups: [replication.storage.openshift.io], resources: [volumereplicationclasses], verbs: [get] }
  - { apiGroups: [storage.k8s.io], resources: [storageclasses], verbs: [list] } # they tell whether a volume can be provisioned and mounted
  - { apiGroups: [networking.k8s.io], resources: [ingressclasses], verbs: [list] } # they tell whether a controller would take the Ingress
  - { apiGroups: [""], resources: [nodes], verbs: [list] } # they tell whether one can run Nexus, and has its images
  # One that calls the active site would refuse a failover.
  - { apiGroups: [admissionregistration.k8s.io], resources: [validatingwebhookconfigurations, mutatingwebhookconfigurations], verbs: [list] }
  # On a control-plane node the isolation is tested with a connection to one of these.
  - { apiGroups: [discovery.k8s.io], resources: [endpointslices], resourceNames: [kubernetes], verbs: [get] }
  - { apiGroups: [""], resources: [services], resourceNames: [kube-dns], verbs: [get] }
  - { apiGroups: [policy.networking.k8s.io], resources: [adminnetworkpolicies, clusternetworkpolicies], verbs: [list] } # they outrank the isolation of a clone
  - { nonResourceURLs: [/readyz, /livez, /version], verbs: [get] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: understudy{{ include "understudy.more" (list $) }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: understudy }
{{ include "understudy.subjects" . }}
{{- end }}
