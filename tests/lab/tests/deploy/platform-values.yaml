# Every value that a platform team may set.
settingsFrom: understudy-settings
commonLabels: { team: platform }
commonAnnotations: { owner: "a, b: c" }
podLabels: { tier: dr, app.kubernetes.io/name: must-not-replace-the-selector }
podAnnotations: { sidecar.istio.io/inject: "false" }
tolerations: [{ key: dedicated, operator: Exists }]
priorityClassName: system-cluster-critical
affinity:
  nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [{ matchExpressions: [{ key: infra, operator: Exists }] }] } }
extraVolumes: [{ name: tls, secret: { secretName: dr-tls } }]
extraVolumeMounts: [{ name: tls, mountPath: /etc/understudy/tls, readOnly: true }]
ingress: { enabled: true, host: dr.example.net, className: nginx, tlsSecret: dr-tls }
serviceMonitor: { enabled: true, labels: { release: prometheus }, endpoint: { scheme: https } }
prometheusRule: { enabled: true, labels: { release: prometheus }, alertLabels: { team: dr }, runbookUrl: "https://wiki.example.net/on-call" }
