# A Nexus that is published in every way the chart has. It names the Secret nexus-root-password, which Helm does not make.
apiVersion: operator.alaudadevops.io/v1alpha1
kind: Nexus
metadata: { name: nexus-ddrs, namespace: nexus-dr }
spec:
  externalURL: http://nexus.example.net:30081
  helmValues:
    pvc: { storage: 1Gi, volumeClaimTemplate: { enabled: true } }
    storageClass: { name: rook-ceph-block }
    statefulset: { container: { env: { zeroDowntimeEnabled: true } } }
    secret: { nexusAdminSecret: { existingSecret: nexus-root-password, secretKey: password } }
    service: { nexus: { enabled: true, nodePort: 30081 } }
    ingress: { enabled: true, defaultRule: true, host: nexus.example.net }
    nexus:
      docker:
        enabled: true
        registries: [{ host: docker.example.net, port: 5000, targetPort: 5000, secretName: docker-tls }]
