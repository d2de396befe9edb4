{{- if include "understudy.runs" . }}
{{- $monitor := .Values.serviceMonitor | default dict }}
{{- if $monitor.enabled }}
---
# The job has the name of the Service, `understudy`, which the alert rules and the dashboard expect.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: { name: understudy, namespace: {{ include "understudy.namespace" $ }}{{ include "understudy.more" (list $ $monitor.labels) }} }
spec:
  selector: { matchLabels: { app.kubernetes.io/name: understudy } }
  endpoints: [{{ merge (dict "port" "http") ($monitor.endpoint | default dict) | toJson }}]
{{- end }}
{{- $rule := .Values.prometheusRule | default dict }}
{{- if $rule.enabled }}
{{- $spec := .Files.Get "alerts.yaml" | fromYaml }}
{{- range $spec.groups }}
{{- range $alert := .rules }}
{{- with $rule.alertLabels }}
{{- $_ := set $alert "labels" (merge dict . ($alert.labels | default dict)) }}
{{- end }}
{{- if and $rule.runbookUrl (dig "annotations" "runbook_url" "" $alert) }}
{{- $_ := set $alert.annotations "runbook_url" (printf "%s%s" $rule.runbookUrl (regexFind "#.*" $alert.annotations.runbook_url)) }}
{{- end }}
{{- end }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: { name: understudy, namespace: {{ include "understudy.namespace" $ }}{{ include "understudy.more" (list $ $rule.labels) }} }
spec: {{- toYaml $spec | nindent 2 }}
{{- end }}
{{- end }}
