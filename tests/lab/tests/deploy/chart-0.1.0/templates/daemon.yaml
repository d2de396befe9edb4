{{- if eq .Values.install "daemon" }}
# For the StatefulSet, and for a Prometheus that scrapes the metrics.
apiVersion: v1
kind: Service
metadata: { name: understudy, namespace: {{ .Release.Namespace }}, labels: { app.kubernetes.io/name: understudy } }
spec: { clusterIP: None, selector: { app.kubernetes.io/name: understudy }, ports: [{ name: http, port: 7070 }] }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: understudy, namespace: {{ .Release.Namespace }} }
spec:
  serviceName: understudy
  replicas: 1
  selector: { matchLabels: { app.kubernetes.io/name: understudy } }
  template:
    metadata: { labels: { app.kubernetes.io/name: understudy } }
    spec:
      serviceAccountName: understudy
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ . }}
        {{- end }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{ toJson . }}
      {{- end }}
      # The daemon stops within seconds. The rest of the time is for a promote in progress, which must not be killed. One that still
      # runs after an hour was paged as hanging long before.
      terminationGracePeriodSeconds: 3600
      securityContext: { runAsNonRoot: true, runAsUser: 10001, runAsGroup: 10001, fsGroup: 10001, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: understudy
          image: {{ .Values.image }}
          args: [run, --config, /etc/understudy/understudy.yaml]
          {{- with .Values.env }}
          env:
            {{- range $name, $value := . }}
            - { name: {{ $name }}, value: {{ $value | toString | toJson }} }
            {{- end }}
          {{- end }}
          securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
          ports: [{ name: http, containerPort: 7070 }]
          # No readinessProbe: no traffic is routed here. The livenessProbe fails only after three minutes without an answer, and never
          # while a promote runs.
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
          resources: { requests: {{ $same }}, limits: {{ $same }} }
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
      volumes:
        {{- with .Values.secrets }}
        - name: files
          projected:
            defaultMode: 0440
            sources:
              - secret: { name: {{ .files }} }
              - configMap: { name: {{ $.Values.settingsFrom | default "understudy" }} }
        - { name: secrets, secret: { secretName: {{ .own }}, defaultMode: 0440 } }
        - { name: bundle, secret: { secretName: {{ .bundle }}, defaultMode: 0440 } }
        - { name: nexus, secret: { secretName: understudy-nexus, defaultMode: 0440, optional: true } }
        - { name: ceph, secret: { secretName: {{ .files }}, defaultMode: 0440 } }
        {{- end }}
        - { name: tmp, emptyDir: { medium: Memory, sizeLimit: 16Mi } }
  volumeClaimTemplates:
    - metadata: { name: state }
      {{- with .Values.state }}
      spec: { accessModes: [ReadWriteOnce], storageClassName: {{ .storageClass }}, resources: { requests: { storage: {{ .size }} } } }
      {{- end }}
{{- end }}
