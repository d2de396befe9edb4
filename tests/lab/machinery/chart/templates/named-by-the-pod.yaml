{{- /* An export of the pod's objects contains these. Helm adopts a restored one only with its label and both of its annotations. */}}
{{- $v := .Values }}
apiVersion: v1
kind: ConfigMap
metadata: {{ include "metadata" (list . "-logback-tasklogfile-override") }}
data: { lab.xml: <included/> }
{{- with $v.secret.nexusSecret }}
{{- if .enabled }}
---
apiVersion: v1
kind: Secret
metadata: {{ include "metadata" (list $ "") }}
data: { {{ .name }}: {{ b64enc .secretKeyfile | quote }} }
{{- end }}
{{- end }}
{{- if $v.serviceAccount.enabled }}
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: {{ $v.serviceAccount.name }}, labels: {{ include "selector" . }} }
{{- end }}
