{{- $ingress := .Values.ingress | default dict }}
{{- if and (include "understudy.runs" .) $ingress.enabled }}
{{- /* The daemon serves the web UI and the API only over TLS. */}}
{{- $annotations := merge dict ($ingress.annotations | default dict) (dict "nginx.ingress.kubernetes.io/backend-protocol" "HTTPS") }}
{{- $host := required "ingress.host: the host name of the web UI is missing" $ingress.host }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: understudy, namespace: {{ include "understudy.namespace" $ }}{{ include "understudy.more" (list $ $ingress.labels $annotations) }} }
spec:
  {{- with $ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  tls: [{ hosts: [{{ quote $host }}]{{ with $ingress.tlsSecret }}, secretName: {{ quote . }}{{ end }} }]
  rules:
    - host: {{ quote $host }}
      http: { paths: [{ path: /, pathType: Prefix, backend: { service: { name: understudy, port: { name: http } } } }] }
{{- end }}
