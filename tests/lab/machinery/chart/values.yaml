# The keys are those of Alauda's chart, so that one resource fits both (nexus.yaml, under `spec.helmValues`). The defaults differ in
# images, resources and probe periods, and in that the Service, the claim, the key and rolling updates are on.
global:
  registry: { address: lab }
  images:
    nexus: { repository: nexus, tag: "1" }
    busybox: { repository: nexus, tag: "1" }
  # Runs `chown -R` over the whole volume at each start.
  permission: { initContainer: { enabled: true } }
statefulset:
  podAnnotations: {}
  nodeSelector: {}
  container:
    containerPort: 8081
    pullPolicy: IfNotPresent
    # A deleted pod stays for all of it while it has the sidecars.
    terminationGracePeriod: 120
    resources:
      requests: { cpu: 100m, memory: 512Mi }
      limits: { memory: 3Gi }
    env:
      install4jAddVmParams: ""
      # true: each change of the pod restarts it. false: OnDelete.
      zeroDowntimeEnabled: true
    additionalEnv: []
  startupProbe: { path: /, periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 900 }
  livenessProbe: { path: /, periodSeconds: 60, timeoutSeconds: 5, failureThreshold: 6 }
  readinessProbe: { path: /, periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 180 }
tolerations: []
serviceAccount: { enabled: false, name: nexus }
logStorage: { tailSecondaryLogs: true }
storageClass: { name: rook-ceph-block }
pvc:
  storage: 1Gi
  accessModes: ReadWriteOnce
  volumeClaimTemplate: { enabled: true }
  # Used without the template.
  existingClaim: ""
  # Only this chart has it: a claim that is mounted at /second.
  secondClaim: ""
service:
  # A NodePort, although the resource need not say so.
  nexus: { enabled: true, type: NodePort, port: 80, targetPort: 8081, nodePort: 30000 }
ingress: { enabled: false, defaultRule: false, host: "", hostPath: /, ingressClassName: "" }
secret:
  nexusAdminSecret: { existingSecret: nexus-root-password, secretKey: password }
  nexusSecret: { enabled: true, name: nexus-secret.json, secretKeyfile: "{}", mountPath: /var/nexus-repo-secrets }
nexus:
  # No fsGroupChangePolicy: the kubelet walks the whole volume at each mount.
  podSecurityContext: { runAsUser: 200, runAsGroup: 200, fsGroup: 200 }
  securityContext:
    runAsUser: 200
    runAsGroup: 200
    runAsNonRoot: true
    allowPrivilegeEscalation: false
    capabilities: { drop: [ALL] }
    seccompProfile: { type: RuntimeDefault }
  docker:
    enabled: false
    type: NodePort
    # Each has host, port, targetPort and secretName. It gets a port of the container, a Service and an Ingress.
    registries: []
