{{- /* After `helm upgrade --reuse-values` from an older chart the newer values are absent: absent must mean the default. */}}
{{- if include "understudy.runs" . }}
{{- $name := dict "app.kubernetes.io/name" "understudy" }}
{{- $replicas := include "understudy.replicas" . | int }}
{{- $service := .Values.service | default dict }}
{{- $global := .Values.global | default dict }}
{{- $watchdog := eq .Values.install "watchdog" }}
{{- $optional := ternary ", optional: true" "" $watchdog }}
{{- if and (gt $replicas 1) (include "understudy.lacksHighAvailability" .) }}
{{- fail "two replicas need `high_availability: { encryption_key: file:secrets/exports }` in the settings. Add it, or set replicas=1. If the settings name no cluster, set install=watchdog" }}
{{- end }}
{{- with lookup "apps/v1" "StatefulSet" (include "understudy.namespace" $) "understudy" }}
{{- if ne (empty .spec.volumeClaimTemplates) (not (empty $.Values.state.emptyDir)) }}
{{- fail (printf "state.emptyDir cannot be changed by an upgrade: keep it at %t, or uninstall first" (empty .spec.volumeClaimTemplates)) }}
{{- end }}
{{- end }}
# Its name resolves to every replica that is ready. Each of them serves the web UI, the API and its own metrics.
apiVersion: v1
kind: Service
metadata: { name: understudy, namespace: {{ include "understudy.namespace" $ }}{{ include "understudy.more" (list $ (merge dict $name ($service.labels | default dict)) $service.annotations) }} }
spec: { clusterIP: None, selector: { app.kubernetes.io/name: understudy }, ports: [{ name: http, port: 7070 }] }
{{- if and (gt $replicas 1) (ne (toString .Values.podDisruptionBudget) "false") }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: understudy, namespace: {{ include "understudy.namespace" $ }}{{ include "understudy.more" (list $) }} }
spec: { minAvailable: 1, selector: { matchLabels: { app.kubernetes.io/name: understudy } } }
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: understudy, namespace: {{ include "understudy.namespace" $ }}{{ include "understudy.more" (list $) }} }
spec:
  serviceName: understudy
  replicas: {{ $replicas }}
  # An update stops one pod at a time, and only while all others are ready. With `Parallel` it could stop the last one that runs.
  podManagementPolicy: OrderedReady
  {{- if gt $replicas 1 }}
  # A new pod probes for this long before the next one is stopped.
  minReadySeconds: 30
  {{- end }}
  selector: { matchLabels: { app.kubernetes.io/name: understudy } }
  template:
    metadata: { {{ include "understudy.more" (list $ (merge dict $name (.Values.podLabels | default dict)) .Values.podAnnotations) | trimPrefix ", " }} }
    spec:
      {{- if $watchdog }}
      automountServiceAccountToken: false
      {{- else }}
      serviceAccountName: understudy
      {{- end }}
      {{- with .Values.imagePullSecrets | default $global.imagePullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ if kindIs "string" . }}{{ . }}{{ else }}{{ .name }}{{ end }}
        {{- end }}
      {{- end }}
      {{- if .Values.hostNetwork }}
      hostNetwork: true
      {{- if not .Values.dnsPolicy }}
      dnsPolicy: ClusterFirstWithHostNet
      {{- end }}
      {{- end }}
      {{- range $key := list "nodeSelector" "tolerations" "priorityClassName" "topologySpreadConstraints" "dnsPolicy" "dnsConfig" "hostAliases" "initContainers" }}
      {{- with get $.Values $key }}
      {{ $key }}: {{ toJson . }}
      {{- end }}
      {{- end }}
      {{- $affinity := deepCopy (.Values.affinity | default dict) }}
      {{- if and (gt $replicas 1) (not (hasKey $affinity "podAntiAffinity")) }}
      {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $name) }}
      {{- $required := dict "requiredDuringSchedulingIgnoredDuringExecution" (list $term) }}
      {{- $preferred := dict "preferredDuringSchedulingIgnoredDuringExecution" (list (dict "weight" 100 "podAffinityTerm" $term)) }}
      {{- $_ := set $affinity "podAntiAffinity" (eq (toString .Values.separateNodes) "preferred" | ternary $preferred $required) }}
      {{- end }}
      {{- with $affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      # The daemon stops within seconds. The rest of the time is for a promote in progress, which must not be killed. One that still
      # runs after an hour was paged as hanging long before.
      terminationGracePeriodSeconds: 3600
      securityContext: {{- include "understudy.podSecurityContext" . | nindent 8 }}
      containers:
        - name: understudy
          image: {{ .Values.image }}
          {{- with .Values.imagePullPolicy }}
          imagePullPolicy: {{ . }}
          {{- end }}
          args: [run, --config, /etc/understudy/understudy.yaml]
          env:
            - { name: UNDERSTUDY_REPLICA_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            {{- range $variable, $value := .Values.env }}
            - { name: {{ $variable }}, value: {{ $value | toString | toJson }} }
            {{- end }}
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          {{- with .Values.envFrom }}
          envFrom: {{ toJson . }}
          {{- end }}
          {{- $restricted := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
          securityContext: {{- hasKey .Values "securityContext" | ternary .Values.securityContext $restricted | default dict | toYaml | nindent 12 }}
          ports: [{ name: http, containerPort: 7070 }]
          # Asks on the local socket, because the settings need no `listen`. 4 means that no daemon answers.
          readinessProbe:
            exec: { command: [sh, -c, 'understudy status >/dev/null; [ $? != 4 ]'] }
            initialDelaySeconds: 3
            periodSeconds: 10
            timeoutSeconds: 10
          # Fails only after three minutes without an answer, and never while a promote runs.
          livenessProbe:
            exec: { command: [/usr/bin/container-entry, live] }
            initialDelaySeconds: 60
            periodSeconds: 30
            timeoutSeconds: 20
            failureThreshold: 6
          # Requests equal limits, so that this pod is the last to be killed when the node runs out of memory. Each image is promoted by
          # its own `rbd`, all at the same time. A container that exceeds its memory limit is killed with all promotes in it.
          {{- with .Values.resources }}
          {{- $same := printf "{ cpu: %s, memory: %s }" (.cpu | toString | toJson) .memory }}
          {{- if or .requests .limits }}
          resources: {{ pick . "requests" "limits" | toJson }}
          {{- else }}
          resources: { requests: {{ $same }}, limits: {{ $same }} }
          {{- end }}
          {{- end }}
          volumeMounts:
            - { name: state, mountPath: /var/lib/understudy }
            # The same files as on a machine, at the same places, so that the same settings fit.
            - { name: files, mountPath: /etc/understudy, readOnly: true }
            - { name: secrets, mountPath: /etc/understudy/secrets, readOnly: true }
            {{- if not (has .Values.nexus.name (list "secrets" "bundle" "nexus")) }}
            - { name: bundle, mountPath: /etc/understudy/{{ .Values.nexus.name }}, readOnly: true }
            {{- end }}
            # Older settings name these places.
            - { name: bundle, mountPath: /etc/understudy/bundle, readOnly: true }
            - { name: nexus, mountPath: /etc/understudy/nexus, readOnly: true }
            - { name: ceph, mountPath: /etc/ceph, readOnly: true }
            - { name: tmp, mountPath: /tmp }
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
        {{- range .Values.extraContainers }}
        - {{ toJson . }}
        {{- end }}
      volumes:
        {{- with .Values.secrets }}
        - name: files
          projected:
            defaultMode: 0440
            sources:
              - secret: { name: {{ .files }}{{ $optional }} }
              - configMap: { name: {{ $.Values.settingsFrom | default "understudy" }} }
        - { name: secrets, secret: { secretName: {{ .own }}, defaultMode: 0440{{ $optional }} } }
        - { name: bundle, secret: { secretName: {{ .bundle }}, defaultMode: 0440{{ $optional }} } }
        - { name: nexus, secret: { secretName: understudy-nexus, defaultMode: 0440, optional: true } }
        - { name: ceph, secret: { secretName: {{ .files }}, defaultMode: 0440{{ $optional }} } }
        {{- end }}
        - { name: tmp, emptyDir: { medium: Memory, sizeLimit: 16Mi } }
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  {{- if .Values.state.emptyDir }}
        - { name: state, emptyDir: {} }
  {{- else }}
  volumeClaimTemplates:
    - metadata: { name: state }
      {{- with .Values.state }}
      spec: { accessModes: [ReadWriteOnce], {{ with .storageClass }}storageClassName: {{ . }}, {{ end }}resources: { requests: { storage: {{ .size }} } } }
      {{- end }}
  {{- end }}
{{- end }}
