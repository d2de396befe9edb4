{{/* Not .Chart.Name: as a dependency the chart is called by its alias. The claim is nexus-data-RELEASE-nxrm-ha-0. */}}
{{- define "name" }}{{ .Release.Name }}-nxrm-ha{{ end }}

{{- define "selector" -}}
{ app.kubernetes.io/name: nxrm-ha, app.kubernetes.io/instance: {{ quote .Release.Name }} }
{{- end }}

{{/* Takes the root and the end of the object's name. */}}
{{- define "metadata" }}{{ $root := first . -}}
{ name: {{ include "name" $root }}{{ last . }}, labels: {{ include "selector" $root }} }
{{- end }}

{{/* Takes `global` and a key of its images. */}}
{{- define "image" }}{{ $global := first . }}{{ $image := get $global.images (last .) -}}
{{ $global.registry.address }}/{{ $image.repository }}:{{ $image.tag }}
{{- end }}

{{/* What init containers and sidecars have in common. Takes the values. */}}
{{- define "helper" -}}
image: {{ include "image" (list .global "busybox") }}
resources: { requests: { cpu: 10m, memory: 16Mi }, limits: { cpu: 200m, memory: 512Mi } }
{{- end }}
