{{- if eq .Values.install "daemon" }}
{{- if and .Values.settings .Values.settingsFrom }}{{ fail "settings and settingsFrom: only one of them" }}{{ end }}
{{- if not (or .Values.settings .Values.settingsFrom) }}
{{- fail "the daemon needs its settings: --set-file settings=understudy.yaml, or --set settingsFrom=CONFIGMAP" }}
{{- end }}
{{- with .Values.settings }}
apiVersion: v1
kind: ConfigMap
metadata: { name: understudy, namespace: {{ $.Release.Namespace }} }
data:
  understudy.yaml: |
    {{- kindIs "string" . | ternary . (toYaml .) | trim | nindent 4 }}
{{- end }}
{{- end }}
