# Values of the chart. Install it into the namespace `understudy`: there the daemon keeps the lease of each pair. For another
# namespace, set `limits: { lease_namespace: … }` in the settings of each pair.

# What is installed:
#   daemon   at the standby site: the daemon and its rights
#   account  at the standby site: only its rights and a token, for a daemon on a machine outside the cluster
#   fence    at the active site: the rights that the daemon needs there, and a token
install: daemon

# The protected Nexus: its custom resource, and the kind of that.
nexus:
  namespace: nexus-dr
  name: nexus-ddrs
  apiGroup: operator.alaudadevops.io
  plural: nexuses

# The settings of the daemon: `--set-file settings=understudy.yaml`, or a map here. Begin with example-settings.yaml beside this file.
settings:
# Or the name of a ConfigMap that has them as `understudy.yaml`.
settingsFrom: ""

# Your build of deploy/Containerfile.
image: understudy:0.1.0
# Names of Secrets for its registry.
imagePullSecrets: []

# Names of Secrets with the files that the settings name. The pod has them where a machine has them, below /etc/understudy, and waits
# until they exist. docs/container.md has the commands that create them.
secrets:
  files: understudy-ceph      # every file beside the settings: kubeconfigs, settings and keyrings of Ceph, nexus-ddrs.yaml
  own: understudy             # the directory secrets/: passwords, tokens, keys
  bundle: understudy-bundle   # the directory nexus-ddrs/: the exported objects of Nexus

# The volume of the journal. It must not be on the mirrored pool, because the daemon must work while that pool is promoted: choose
# a class that does not depend on the mirrored Ceph cluster. Neither value can be changed later. Uninstalling keeps the volume.
state:
  storageClass: local-path
  size: 1Gi

# Request and limit at once. Each image is promoted by its own `rbd`, all at the same time: with more images, raise `memory`.
resources:
  cpu: "1"
  memory: 2Gi

# Keep the pod on one node: on another one the difference between the clocks is unknown until the active site was probed again.
nodeSelector: {}

# Environment variables of the daemon, such as HTTPS_PROXY and NO_PROXY.
env: {}

# For `quiesce: { deployment: … }`: the Deployment of rbd-mirror that Rook runs at the standby site. Without Rook: `namespace: ""`.
rook:
  namespace: rook-ceph
  deployment: rook-ceph-rbd-mirror-a

# If csi-addons promotes (`storage: { volume_replication: … }`): where its manager runs at the standby site. Without it: `namespace: ""`.
csiAddons:
  namespace: csi-addons-system
  lease: e8cd140a.openshift.io
