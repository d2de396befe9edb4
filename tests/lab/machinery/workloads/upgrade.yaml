# Changes an existing field of the StatefulSet, the Service, the Ingress, a Secret and the claim, and replaces a ConfigMap.
generation: 2
statefulset: { container: { terminationGracePeriod: 14 } }
service: { nexus: { port: 8080 } }
secret: { nexusSecret: { secretKeyfile: "{ }" } }
