{{/* The namespace of the daemon. */}}
{{- define "understudy.namespace" -}}
{{- .Values.namespaceOverride | default .Release.Namespace }}
{{- end }}

{{/*
The security context of the pod. OpenShift assigns user and groups itself, so there the chart's own are left out, unless pods were already
admitted with them: their files belong to that user.
*/}}
{{- define "understudy.podSecurityContext" -}}
{{- $ids := dict "runAsUser" 10001 "runAsGroup" 10001 "fsGroup" 10001 }}
{{- $context := merge (dict "runAsNonRoot" true "seccompProfile" (dict "type" "RuntimeDefault")) $ids }}
{{- if hasKey .Values "podSecurityContext" }}{{ $context = deepCopy (.Values.podSecurityContext | default dict) }}{{ end }}
{{- $installed := lookup "apps/v1" "StatefulSet" (include "understudy.namespace" .) "understudy" }}
{{- $admitted := and (dig "status" "replicas" 0 $installed) (dig "spec" "template" "spec" "securityContext" "fsGroup" 0 $installed) }}
{{- $detected := and (.Capabilities.APIVersions.Has "security.openshift.io/v1") (not $admitted) }}
{{- if kindIs "bool" .Values.openshift | ternary .Values.openshift $detected }}
{{- range $key, $id := $ids }}{{ if eq (get $context $key | int) $id }}{{ $_ := unset $context $key }}{{ end }}{{ end }}
{{- end }}
{{- toYaml $context }}
{{- end }}

{{/* Whether a namespace of somebody else is there. Without a cluster to ask (`helm template`), it is. */}}
{{- define "understudy.exists" -}}
{{- if . }}{{ if or (lookup "v1" "Namespace" "" .) (not (lookup "v1" "Namespace" "" "kube-system")) }}yes{{ end }}{{ end }}
{{- end }}

{{/* Whether the namespace of Nexus is to be created: it is missing, or was created by this release, which must go on naming it. */}}
{{- define "understudy.creates" -}}
{{- $there := lookup "v1" "Namespace" "" .Values.nexus.namespace }}
{{- $annotations := dig "metadata" "annotations" dict $there }}
{{- $foreign := and $there (ne (get $annotations "meta.helm.sh/release-name") .Release.Name) }}
{{- if or $foreign (eq (toString .Values.nexus.createNamespace) "false") }}{{ else }}yes{{ end }}
{{- end }}

{{/* The account of the daemon at its own site, as the subject of a binding. */}}
{{- define "understudy.subjects" -}}
subjects: [{ kind: ServiceAccount, name: understudy, namespace: {{ include "understudy.namespace" . }} }]
{{- end }}

{{/* Not empty if this release runs pods. */}}
{{- define "understudy.runs" -}}
{{- if has .Values.install (list "daemon" "watchdog") }}yes{{ end }}
{{- end }}

{{/*
The user's labels and annotations, to be put before the closing brace of an object's metadata.
Takes a list: the root, then optionally the labels and the annotations of this object, which win.
*/}}
{{- define "understudy.more" -}}
{{- $given := concat . (list dict dict) }}
{{- $values := (first .).Values }}
{{- with merge dict (index $given 1 | default dict) ($values.commonLabels | default dict) }}, labels: {{ toJson . }}{{ end }}
{{- with merge dict (index $given 2 | default dict) ($values.commonAnnotations | default dict) }}, annotations: {{ toJson . }}{{ end }}
{{- end }}

{{/* Not empty if the daemon needs `high_availability` for a second replica, and its settings can be seen to lack it. */}}
{{- define "understudy.lacksHighAvailability" -}}
{{- $settings := .Values.settings }}
{{- with .Values.settingsFrom }}{{ $settings = dig "data" "understudy.yaml" "" (lookup "v1" "ConfigMap" (include "understudy.namespace" $) .) }}{{ end }}
{{- if and $settings (eq .Values.install "daemon") (not (hasKey (.Values.env | default dict) "UNDERSTUDY__HIGH_AVAILABILITY__ENCRYPTION_KEY")) }}
{{- if kindIs "string" $settings }}{{ $settings = fromYaml $settings }}{{ end }}
{{- if not $settings.high_availability }}yes{{ end }}
{{- end }}
{{- end }}

{{/* The number of replicas. An upgrade changes it only if the value `replicas` says so. */}}
{{- define "understudy.replicas" -}}
{{- $installed := lookup "apps/v1" "StatefulSet" (include "understudy.namespace" .) "understudy" }}
{{- $pinned := hasKey (.Values.nodeSelector | default dict) "kubernetes.io/hostname" }}
{{- if .Values.replicas }}{{ .Values.replicas }}
{{- else if $installed }}{{ max 1 $installed.spec.replicas }}
{{- else if or .Release.IsUpgrade $pinned (include "understudy.lacksHighAvailability" .) }}1
{{- else }}2
{{- end }}
{{- end }}
