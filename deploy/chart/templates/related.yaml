{{- if and .Values.nexus.withoutOperator (has .Values.install (list "daemon" "account")) }}
# The Services and so on of a Nexus without an operator. There is no right to create a role.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: understudy-related, namespace: {{ .Values.nexus.namespace }}{{ include "understudy.more" (list $) }} }
rules:
  - { apiGroups: [""], resources: [services, serviceaccounts], verbs: [get, list, create, patch, delete] }
  - { apiGroups: [networking.k8s.io], resources: [ingresses], verbs: [get, list, create, patch, delete] }
  - { apiGroups: [gateway.networking.k8s.io], resources: [httproutes], verbs: [get, list, create, patch, delete] }
  - { apiGroups: [""], resources: [secrets, configmaps], verbs: [list] } # to remove what `helm upgrade` has added
  - { apiGroups: [rbac.authorization.k8s.io], resources: [roles, rolebindings], verbs: [get] } # `understudy preflight` checks that they exist
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: understudy-related, namespace: {{ .Values.nexus.namespace }}{{ include "understudy.more" (list $) }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: understudy-related }
{{ include "understudy.subjects" . }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: understudy-related{{ include "understudy.more" (list $) }} }
rules:
  - { apiGroups: [rbac.authorization.k8s.io], resources: [clusterroles, clusterrolebindings], verbs: [get] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: understudy-related{{ include "understudy.more" (list $) }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: understudy-related }
{{ include "understudy.subjects" . }}
{{- end }}
{{- if and .Values.nexus.withoutOperator (eq .Values.install "fence") }}
# To export the Services and so on of a Nexus without an operator, and the record of its Helm release.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: understudy-fence-related, namespace: {{ .Values.nexus.namespace }}{{ include "understudy.more" (list $) }} }
rules:
  - { apiGroups: [""], resources: [services, serviceaccounts, secrets], verbs: [list] }
  - { apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [list] }
  - { apiGroups: [gateway.networking.k8s.io], resources: [httproutes], verbs: [list] }
  - { apiGroups: [rbac.authorization.k8s.io], resources: [rolebindings], verbs: [list] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: understudy-fence-related, namespace: {{ .Values.nexus.namespace }}{{ include "understudy.more" (list $) }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: understudy-fence-related }
subjects: [{ kind: ServiceAccount, name: understudy-fence, namespace: {{ .Values.nexus.namespace }} }]
{{- end }}
