{{- $v := .Values }}
apiVersion: v1
kind: Service
metadata: {{ include "metadata" (list . "-hl") }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "selector" . }}
  ports: [{ name: nexus-ui, port: {{ $v.statefulset.container.containerPort }} }]
{{- with $v.service.nexus }}
{{- if .enabled }}
---
apiVersion: v1
kind: Service
metadata: {{ include "metadata" (list $ "") }}
spec:
  type: {{ .type }}
  selector: {{ include "selector" $ }}
  ports:
    - name: nexus-ui
      port: {{ .port }}
      targetPort: {{ .targetPort }}
      {{- if eq .type "NodePort" }}
      nodePort: {{ .nodePort }}
      {{- end }}
{{- end }}
{{- end }}
