{{- /* What other charts of Nexus have: a claim in the release, and a role. `generation` changes with an upgrade. */}}
{{- with .Values.generation }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: {{ $.Values.pvc.existingClaim }}, labels: { generation: {{ quote . }} } }
spec:
  accessModes: [{{ $.Values.pvc.accessModes }}]
  storageClassName: {{ $.Values.storageClass.name }}
  resources: { requests: { storage: {{ $.Values.pvc.storage }} } }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{ include "metadata" (list $ "") }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{ include "metadata" (list $ (printf "-generation-%v" .)) }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{ include "metadata" (list $ "") }}
spec: { podSelector: { matchLabels: {{ include "selector" $ }} }, ingress: [{}] }
{{- end }}
