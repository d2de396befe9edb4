# Made from deploy/chart by deploy/render: edit a copy, or install the chart, which takes your names as values.
# For a Nexus from Helm or plain manifests, in addition to primary-fence.yaml.
# To export the Services and so on of a Nexus without an operator, and the record of its Helm release.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: understudy-fence-related, namespace: nexus-dr }
rules:
  - { apiGroups: [""], resources: [services, serviceaccounts, secrets], verbs: [list] }
  - { apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [list] }
  - { apiGroups: [gateway.networking.k8s.io], resources: [httproutes], verbs: [list] }
  - { apiGroups: [rbac.authorization.k8s.io], resources: [rolebindings], verbs: [list] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: understudy-fence-related, namespace: nexus-dr }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: understudy-fence-related }
subjects: [{ kind: ServiceAccount, name: understudy-fence, namespace: nexus-dr }]
