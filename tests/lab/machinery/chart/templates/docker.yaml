{{- /* No value removes these alone: `ingress.enabled` does not count, and `docker.enabled` changes the pod, too. */}}
{{- $v := .Values }}
{{- if $v.nexus.docker.enabled }}
{{- range $v.nexus.docker.registries }}
{{- $end := printf "-docker-%v" .port }}
---
apiVersion: v1
kind: Service
metadata: {{ include "metadata" (list $ $end) }}
spec:
  type: {{ $v.nexus.docker.type }}
  selector: {{ include "selector" $ }}
  ports: [{ name: docker-{{ .port }}, port: {{ .port }}, targetPort: {{ .targetPort | default .port }} }]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {{ include "metadata" (list $ $end) }}
spec:
  {{- with $v.ingress.ingressClassName }}
  ingressClassName: {{ . }}
  {{- end }}
  tls: [{ hosts: [{{ quote .host }}], secretName: {{ .secretName | default "" | quote }} }]
  rules:
    - host: {{ quote .host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend: { service: { name: {{ include "name" $ }}{{ $end }}, port: { number: {{ .port }} } } }
{{- end }}
{{- end }}
