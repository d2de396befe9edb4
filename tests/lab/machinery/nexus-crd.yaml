# The custom resource that the vendor's operator serves; its values are free-form, as the vendor's are.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: nexuses.operator.alaudadevops.io
spec:
  group: operator.alaudadevops.io
  scope: Namespaced
  names: { kind: Nexus, listKind: NexusList, plural: nexuses, singular: nexus }
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources: { status: {} }
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec: { type: object, x-kubernetes-preserve-unknown-fields: true }
            status: { type: object, x-kubernetes-preserve-unknown-fields: true }
