{{- $v := .Values }}
{{- $app := $v.statefulset.container }}
{{- $key := $v.secret.nexusSecret }}
{{- $data := "{ name: nexus-data, mountPath: /nexus-data }" }}
{{- $logs := dict "request" "request.log" "audit" "audit/audit.log" "tasks" "tasks/allTasks.log" }}
apiVersion: apps/v1
kind: StatefulSet
metadata: {{ include "metadata" (list . "") }}
spec:
  replicas: 1
  serviceName: {{ include "name" . }}-hl
  updateStrategy: { type: {{ ternary "RollingUpdate" "OnDelete" $app.env.zeroDowntimeEnabled }} }
  selector: { matchLabels: {{ include "selector" . }} }
  template:
    metadata:
      labels: {{ include "selector" . }}
      annotations: {{ toJson $v.statefulset.podAnnotations }}
    spec:
      {{- if $v.serviceAccount.enabled }}
      serviceAccountName: {{ $v.serviceAccount.name }}
      {{- end }}
      nodeSelector: {{ toJson $v.statefulset.nodeSelector }}
      tolerations: {{ toJson $v.tolerations }}
      securityContext: {{ toJson $v.nexus.podSecurityContext }}
      terminationGracePeriodSeconds: {{ $app.terminationGracePeriod }}
      initContainers:
        {{- if $v.global.permission.initContainer.enabled }}
        - name: volume-permissions
          {{- include "helper" $v | nindent 10 }}
          command: [chown, -R, "{{ $v.nexus.securityContext.runAsUser }}:{{ $v.nexus.securityContext.runAsGroup }}", /nexus-data]
          securityContext: { runAsUser: 0 }
          volumeMounts: [{{ $data }}]
        {{- end }}
        - name: init-log-dir
          {{- include "helper" $v | nindent 10 }}
          workingDir: /nexus-data
          command:
            - sh
            - -ec
            - |
              mkdir -p etc/logback
              {{- range $logs }}
              mkdir -p log/{{ dir . }}; : >>log/{{ . }}
              {{- end }}
              cat /admin/password >admin.password
          securityContext: {{ toJson $v.nexus.securityContext }}
          volumeMounts: [{{ $data }}, { name: admin, mountPath: /admin }]
      containers:
        - name: nxrm-app
          image: {{ include "image" (list $v.global "nexus") }}
          imagePullPolicy: {{ $app.pullPolicy }}
          securityContext: {{ toJson $v.nexus.securityContext }}
          resources: {{ toJson $app.resources }}
          ports:
            - { name: nexus-ui, containerPort: {{ $app.containerPort }} }
            {{- if $v.nexus.docker.enabled }}
            {{- range $v.nexus.docker.registries }}
            - { name: docker-{{ .port }}, containerPort: {{ .port }} }
            {{- end }}
            {{- end }}
          env:
            - { name: INSTALL4J_ADD_VM_PARAMS, value: {{ quote $app.env.install4jAddVmParams }} }
            {{- range $app.additionalEnv }}
            - {{ toJson . }}
            {{- end }}
          {{- range list "startupProbe" "livenessProbe" "readinessProbe" }}
          {{- $probe := get $v.statefulset . }}
          {{- if $probe.path }}
          {{ . }}: {{ set (omit $probe "path") "httpGet" (dict "path" $probe.path "port" $app.containerPort) | toJson }}
          {{- end }}
          {{- end }}
          volumeMounts:
            - {{ $data }}
            {{- if $v.pvc.secondClaim }}
            - { name: second, mountPath: /second }
            {{- end }}
            # A mount point inside the volume.
            - { name: logback, mountPath: /nexus-data/etc/logback/lab.xml, subPath: lab.xml }
            {{- if $key.enabled }}
            - { name: key, mountPath: {{ $key.mountPath }}, readOnly: true }
            {{- end }}
        {{- if $v.logStorage.tailSecondaryLogs }}
        {{- range $name, $file := $logs }}
        # As process 1 without a handler, tail ignores SIGTERM.
        - name: {{ $name }}-log
          {{- include "helper" $v | nindent 10 }}
          command: [tail, -F, /nexus-data/log/{{ $file }}]
          securityContext: {{ toJson $v.nexus.securityContext }}
          volumeMounts: [{{ $data }}]
        {{- end }}
        {{- end }}
      volumes:
        {{- with $v.pvc.secondClaim }}
        - { name: second, persistentVolumeClaim: { claimName: {{ . }} } }
        {{- end }}
        - { name: logback, configMap: { name: {{ include "name" . }}-logback-tasklogfile-override } }
        {{- with $v.secret.nexusAdminSecret }}
        - { name: admin, secret: { secretName: {{ .existingSecret }}, items: [{ key: {{ .secretKey }}, path: password }] } }
        {{- end }}
        {{- if $key.enabled }}
        - { name: key, secret: { secretName: {{ include "name" . }} } }
        {{- end }}
  {{- if not $v.pvc.volumeClaimTemplate.enabled }}
        - name: nexus-data
          persistentVolumeClaim: { claimName: {{ required "set pvc.existingClaim, or enable pvc.volumeClaimTemplate" $v.pvc.existingClaim }} }
  {{- else }}
  volumeClaimTemplates:
    - metadata: { name: nexus-data }
      spec:
        accessModes: [{{ $v.pvc.accessModes }}]
        storageClassName: {{ $v.storageClass.name }}
        resources: { requests: { storage: {{ $v.pvc.storage }} } }
  {{- end }}
