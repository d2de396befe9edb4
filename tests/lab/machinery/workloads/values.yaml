# For `helm install` of ../chart.
generation: 1
pvc: { existingClaim: data-nexus-ddrs-nxrm-ha-0, volumeClaimTemplate: { enabled: false } }
serviceAccount: { enabled: true }
statefulset: { container: { terminationGracePeriod: 15 } }
service: { nexus: { nodePort: 30081 } }
ingress: { enabled: true, defaultRule: true, host: nexus.example.net }
