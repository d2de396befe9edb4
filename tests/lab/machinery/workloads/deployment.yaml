# A Nexus from plain manifests. The names of its objects have nothing in common, and the Service `other` is not its own.
apiVersion: v1
kind: ServiceAccount
metadata: { name: repository }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: repository }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view }
subjects: [{ kind: ServiceAccount, name: repository, namespace: nexus-dr }]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: data-nexus-ddrs-nxrm-ha-0 }
spec: { accessModes: [ReadWriteOnce], storageClassName: rook-ceph-block, resources: { requests: { storage: 1Gi } } }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: nexus-ddrs-nxrm-ha }
spec:
  strategy: { type: Recreate }
  selector: { matchLabels: { app: artifacts } }
  template:
    metadata: { labels: { app: artifacts } }
    spec:
      serviceAccountName: repository
      terminationGracePeriodSeconds: 15
      securityContext: { runAsUser: 200, fsGroup: 200 }
      containers:
        - name: nexus
          image: lab/nexus:1
          ports: [{ containerPort: 8081 }]
          env: [{ name: ADMIN_PASSWORD, valueFrom: { secretKeyRef: { name: nexus-root-password, key: password } } }]
          readinessProbe: { httpGet: { path: /, port: 8081 }, periodSeconds: 2, timeoutSeconds: 5 }
          volumeMounts: [{ name: data, mountPath: /nexus-data }]
      volumes: [{ name: data, persistentVolumeClaim: { claimName: data-nexus-ddrs-nxrm-ha-0 } }]
---
apiVersion: v1
kind: Service
metadata: { name: web }
spec: { type: NodePort, selector: { app: artifacts }, ports: [{ port: 80, targetPort: 8081, nodePort: 30081 }] }
---
apiVersion: v1
kind: Service
metadata: { name: other, labels: { foreign: "true" } }
spec: { selector: { app: other }, ports: [{ port: 80 }] }
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: public }
spec:
  rules:
    - host: nexus.example.net
      http: { paths: [{ path: /, pathType: Prefix, backend: { service: { name: web, port: { number: 80 } } } }] }
