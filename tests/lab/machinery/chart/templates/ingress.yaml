{{- $v := .Values }}
{{- if $v.ingress.enabled }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {{ include "metadata" (list . "") }}
spec:
  {{- with $v.ingress.ingressClassName }}
  ingressClassName: {{ . }}
  {{- end }}
  {{- with $v.ingress.tls }}
  tls: {{ toJson . }}
  {{- end }}
  {{- /* Without a rule the API server refuses it, and the release fails. */}}
  {{- if $v.ingress.defaultRule }}
  rules:
    - host: {{ quote $v.ingress.host }}
      http:
        paths:
          - path: {{ $v.ingress.hostPath }}
            pathType: Prefix
            backend: { service: { name: {{ include "name" . }}, port: { number: {{ $v.service.nexus.port }} } } }
  {{- end }}
{{- end }}
