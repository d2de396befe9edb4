# Made from deploy/chart by deploy/render: edit a copy, or install the chart, which takes your names as values.
# For a Nexus from Helm or plain manifests, in addition to standby-account.yaml.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: understudy-related }
rules:
  - { apiGroups: [rbac.authorization.k8s.io], resources: [clusterroles, clusterrolebindings], verbs: [get] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: understudy-related }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: understudy-related }
subjects: [{ kind: ServiceAccount, name: understudy, namespace: understudy }]
---
# The Services and so on of a Nexus without an operator. There is no right to create a role.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: understudy-related, namespace: nexus-dr }
rules:
  - { apiGroups: [""], resources: [services, serviceaccounts], verbs: [get, list, create, patch, delete] }
  - { apiGroups: [networking.k8s.io], resources: [ingresses], verbs: [get, list, create, patch, delete] }
  - { apiGroups: [gateway.networking.k8s.io], resources: [httproutes], verbs: [get, list, create, patch, delete] }
  - { apiGroups: [""], resources: [secrets, configmaps], verbs: [list] } # to remove what `helm upgrade` has added
  - { apiGroups: [rbac.authorization.k8s.io], resources: [roles, rolebindings], verbs: [get] } # `understudy preflight` checks that they exist
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: understudy-related, namespace: nexus-dr }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: understudy-related }
subjects: [{ kind: ServiceAccount, name: understudy, namespace: understudy }]
