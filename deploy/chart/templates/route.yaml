{{- /* After `helm upgrade --reuse-values` from an older chart there is no value `route`. */}}
{{- $route := .Values.route | default dict }}
{{- if and $route.objects (eq .Values.install "watchdog") }}{{ fail "route.objects: a watchdog gets no rights; use install=daemon" }}{{ end }}
{{- $subjects := include "understudy.subjects" . }}
{{- if eq .Values.install "fence" }}
{{- $subjects = printf "subjects: [{ kind: ServiceAccount, name: understudy-fence, namespace: %s }]" .Values.nexus.namespace }}
{{- end }}
{{- range $n, $object := $route.objects }}
{{- $name := printf "understudy-route-%s-%d" $.Values.install $n }}
---
# A route of the kind `kubernetes` reads and patches this one object.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: {{ $name }}, namespace: {{ quote .namespace }}{{ include "understudy.more" (list $) }} }
rules:
  - { apiGroups: [{{ quote .apiGroup }}], resources: [{{ .plural }}], resourceNames: [{{ quote .name }}], verbs: [get, patch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: {{ $name }}, namespace: {{ quote .namespace }}{{ include "understudy.more" (list $) }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
{{ $subjects }}
{{- end }}
{{- if and $route.findExternalDns (eq .Values.install "fence") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: understudy-find-external-dns{{ include "understudy.more" (list $) }} }
rules:
  - { apiGroups: [apps], resources: [deployments], verbs: [list] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: understudy-find-external-dns{{ include "understudy.more" (list $) }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: understudy-find-external-dns }
{{ $subjects }}
{{- end }}
