#!/usr/bin/env bash
# csi-lab.sh - the CSI side of a site as plain processes, over the site's real Ceph and API server: the real csi-addons manager and
# sidecar, the real external-provisioner, and csi-driver in ceph-csi's place. For tests only; needs root.
#
#   csi-lab.sh up SITE...       what Rook makes (Secret, StorageClass, VolumeReplicationClass, CRDs), then the processes
#   csi-lab.sh down             kills them all; the objects stay
#   csi-lab.sh stop-one|start-one|freeze-one|thaw-one SITE PART     stop-one kills
#   csi-lab.sh status           what runs, with its memory
#
# SITE: a or b. PART: driver provisioner sidecar manager, or api, by which sidecar and manager reach Kubernetes.
# With a kubelet also: attacher resizer snapshotter snapshot-controller.
# Environment: CSI_LAB (/tmp/csi-lab), its directory; CEPH_LAB (/tmp/ceph-lab), the LAB of ceph-lab.sh; K8S_LAB (/tmp/k8s-lab), the LAB_DIR
# of k8s-lab.sh; UNDERSTUDY_CSI and KUBE_BIN, as parts.sh names them; CSI_EVERY (1h), how often a mirrored image has a snapshot;
# LAB_OLD_KERNEL: not empty, if the driver is to see Linux 2.6;
# CSI_DATA_POOL: the `dataPool` of the StorageClass, if any;
# CSI_ROOK_POOL: the pool, if the real Rook runs Ceph. Then no VolumeReplicationClass is made;
# CSI_PLACE: not empty, if it runs in a network of the site's own already; CSI_KUBELET: the directory of a running kubelet, in whose mount
# namespace this must then run. The driver then mounts volumes for the node node-SITE, each by an rbd-fuse (SITE/run/rbd-fuse-*.pid).
# SITE/etc holds config.json and cluster-mapping.json in ceph-csi's form; both may be edited while all runs.
#
# The sidecar listens at every address, so elsewhere sidecar and manager live in a network of their own that has only lo, with a way out
# to the API server alone. Both believe to be in a Pod: the sidecar's is of a Deployment that no scheduler takes.
set -euo pipefail
CSI_LAB=${CSI_LAB:-/tmp/csi-lab} CEPH_LAB=${CEPH_LAB:-/tmp/ceph-lab} K8S_LAB=${K8S_LAB:-/tmp/k8s-lab}
CSI_EVERY=${CSI_EVERY:-1h} CSI_PLACE=${CSI_PLACE:-} CSI_KUBELET=${CSI_KUBELET:-}
ROOK=rook-ceph ADDONS=csi-addons-system DRIVER=rook-ceph.rbd.csi.ceph.com
PARTS=(driver api sidecar manager provisioner) NODE_PARTS=(attacher resizer snapshotter snapshot-controller)
PATH=$CSI_LAB/bin:$PATH
die() { echo "csi-lab: $*" >&2; exit 1; }

site() { # SITE: sets s d kc api port
  [[ ${1:-} == [ab] ]] || die "site: a or b"
  s=$1 d=$CSI_LAB/$1 kc=$K8S_LAB/site-$1/admin.kubeconfig
  api=$(sed -n 's#.*server: "https://\([^"]*\)".*#\1#p' "$kc") port=${api##*:}; }
k() { "$KUBE_BIN/kubectl" --kubeconfig "$kc" "$@"; }
wait_for() { # SECONDS WHAT COMMAND...
  local end=$((SECONDS + $1)) what=$2; shift 2
  until "$@" >/dev/null 2>&1; do [ $SECONDS -lt $end ] || die "$s: waited in vain for $what: see $d/log"; sleep 0.1; done; }

# Nothing for one that is gone or a zombie.
started_at() { sed 's/.*) //' "/proc/$1/stat" 2>/dev/null | awk '$1 !~ /[ZX]/ {print $20}'; }
pid_of() { # PART: if the very process that was started lives
  local pid began f=$d/run/$1.pid
  [ -s "$f" ] && read -r pid began <"$f" && [ -n "$began" ] && [ "$(started_at "$pid")" = "$began" ] && echo "$pid"; }
spawn() { # PART COMMAND...: leader of a group of its own, by which it is signalled with its children
  local part=$1; shift
  setsid "$@" >>"$d/log/$part.log" 2>&1 </dev/null &
  echo "$! $(started_at $!)" >"$d/run/$part.pid"; disown; }
# A container that ends is started again, and these do end: on a busy machine a Lease is soon lost.
keep() { # PART COMMAND...
  local part=$1; shift
  spawn "$part" sh -c 'while :; do "$@"; echo "ended: $?"; sleep 1; done' - "$@"; }
signal() { # SIGNAL PART
  local pid; if pid=$(pid_of "$2"); then kill "-$1" -- "-$pid"; fi; }
gone() { ! pid_of "$1" >/dev/null; }
started() { local file; for file in "$d"/run/*.pid; do [ ! -e "$file" ] || basename "$file" .pid; done; }
parts() { case $1 in api) echo "api api-outside" ;; *) echo "$1" ;; esac; }

# in_pod NAMESPACE COMMAND...: sets NS_CMD, which runs COMMAND as if in a Pod of NAMESPACE
# shellcheck disable=SC2016 # the inner shell expands them
in_pod() {
  local namespace=$1 host=${api%:*} enter=(); shift
  if [ -z "$CSI_PLACE" ]; then host=127.0.0.1 enter=(nsenter "--net=/proc/$(pid_of api)/ns/net"); fi
  NS_CMD=(env "KUBERNETES_SERVICE_HOST=$host" "KUBERNETES_SERVICE_PORT=$port" "${enter[@]}" unshare -m --propagation slave sh -ec
    'mount -t tmpfs run /var/run; mkdir -p /var/run/secrets/kubernetes.io; ln -s "$0" /var/run/secrets/kubernetes.io/serviceaccount; exec "$@"' "$d/account/$namespace" "$@"); }

start_one() { # PART
  local pod
  gone "$1" || return 0
  case $1 in
  driver) keep driver setarch "$(uname -m)" ${LAB_OLD_KERNEL:+--uname-2.6} "$UNDERSTUDY_CSI/csi-driver" --drivername=$DRIVER --config="$d/etc" --endpoint="$d/run/csi.sock" --csi-addons-endpoint="$d/run/csi-addons.sock" \
      --kubelet="$CSI_KUBELET" --nodeid="node-$s" --site="$d"
    wait_for 10 "the driver's sockets" test -S "$d/run/csi.sock" -a -S "$d/run/csi-addons.sock" ;;
  api) [ -z "$CSI_PLACE" ] || return 0
    rm -f "$d/run/api.sock"
    spawn api-outside socat "UNIX-LISTEN:$d/run/api.sock,fork" "TCP:$api"
    spawn api unshare -n sh -ec 'ip link set lo up; exec "$@"' - socat "TCP-LISTEN:$port,bind=127.0.0.1,reuseaddr,fork" "UNIX-CONNECT:$d/run/api.sock"
    wait_for 10 "the way to the API server" nsenter "--net=/proc/$(pid_of api)/ns/net" curl -sk -m 2 "https://127.0.0.1:$port/readyz" ;;
  sidecar) pod=$(pod); in_pod $ROOK "$UNDERSTUDY_CSI/csi-addons-sidecar" --node-id="node-$s" --csi-addons-address="unix://$d/run/csi-addons.sock" \
      --controller-port=9070 --pod="${pod% *}" --pod-uid="${pod#* }" --namespace=$ROOK --leader-election-namespace=$ROOK
    keep sidecar "${NS_CMD[@]}" ;;
  manager) in_pod $ADDONS "$UNDERSTUDY_CSI/csi-addons-manager" --leader-elect --namespace=$ADDONS --health-probe-bind-address=127.0.0.1:8081
    keep manager "${NS_CMD[@]}" ;;
  provisioner) keep provisioner "$UNDERSTUDY_CSI/csi-provisioner" --kubeconfig="$kc" --csi-address="$d/run/csi.sock" --timeout=150s \
      --retry-interval-start=500ms --default-fstype=ext4 --extra-create-metadata ;;
  attacher) keep attacher "$0" attach "$s" ;;
  resizer) keep resizer "$UNDERSTUDY_CSI/csi-resizer" --kubeconfig="$kc" --csi-address="$d/run/csi.sock" --timeout=150s --handle-volume-inuse-error=false ;;
  snapshotter) keep snapshotter "$UNDERSTUDY_CSI/csi-snapshotter" --kubeconfig="$kc" --csi-address="$d/run/csi.sock" --timeout=150s ;;
  snapshot-controller) keep snapshot-controller "$UNDERSTUDY_CSI/snapshot-controller" --kubeconfig="$kc" ;;
  *) die "no part called $1" ;; esac; }
# The external-attacher is no Go module that can be fetched. ceph-csi attaches nothing, but newer releases open the image to detach it.
attach() {
  local name attached volume deleted
  k get volumeattachments --watch -o jsonpath='{.metadata.name} {.status.attached} {.spec.source.persistentVolumeName} {.metadata.deletionTimestamp}{"\n"}' |
    while read -r name attached volume deleted; do
      if [ -n "$deleted" ]; then detach "$name" "$volume" &
      elif [ "$attached" != true ]; then
        amend "$name" -p '{"metadata":{"finalizers":["lab/attacher"]}}'; amend "$name" --subresource=status -p '{"status":{"attached":true}}'
      fi
    done; }
amend() { # ATTACHMENT ARGUMENTS...
  local left
  until k patch volumeattachment --type=merge "$@" ||
    { left=$(k get volumeattachment "$1" --ignore-not-found -o 'jsonpath={.metadata.name}') && [ -z "$left" ]; }; do sleep 1; done; }
# It fails for as long as Ceph says that the image does not exist (ceph-csi, pull request 6271).
# With that driver, the provisioner deletes a volume only after it is detached. Ours does not wait, so such a deletion ends the failures.
detach() { # ATTACHMENT VOLUME
  local image status policy
  policy=$(k get pv "$2" -o 'jsonpath={.spec.persistentVolumeReclaimPolicy}') || policy=
  image=$(k get pv "$2" -o json | jq -r '.spec.csi | "\(.volumeAttributes.pool)/\(.volumeAttributes.imageName // .volumeHandle)"') || image=
  while [ -n "$image" ]; do
    status=0; timeout 3 rbd -c "$CEPH_LAB/$s/ceph.conf" info "$image" >/dev/null || status=$?
    [ $status = 2 ] || break
    [ "$policy" != Delete ] || k get pv "$2" >/dev/null || break
    sleep 5
  done
  amend "$1" -p '{"metadata":{"finalizers":null}}'; }
pod() { k -n $ROOK get pod -l app=csi-rbdplugin-provisioner -o jsonpath='{.items[0].metadata.name} {.items[0].metadata.uid}'; }

files() {
  local monitor namespace
  mkdir -p "$d"/{etc,run,log} "$d"/account/{$ROOK,$ADDONS}; chmod 700 "$d"
  monitor=$(sed -n 's/^mon host = \[\(v2:.*\)\/0\]$/\1/p' "$CEPH_LAB/$s/ceph.conf")
  printf '[{"clusterID":"rook-ceph","monitors":["%s"]}]\n' "$monitor" >"$d/etc/config.json"
  echo '[]' >"$d/etc/cluster-mapping.json"
  k -n $ROOK create token csi --duration=24h >"$d/token"
  for namespace in $ROOK $ADDONS; do
    cp "$d/token" "$d/account/$namespace/token"; cp "$K8S_LAB/site-$s/pki/ca.crt" "$d/account/$namespace/"; printf %s "$namespace" >"$d/account/$namespace/namespace"
  done; }

objects() {
  local key node_key types=("$UNDERSTUDY_CSI"/crd/*.yaml)
  if [ -n "${CSI_ROOK_POOL:-}" ]; then # Rook has made the users and its types
    types=("$UNDERSTUDY_CSI"/crd/*_*.yaml)
    node_key=$(k -n $ROOK get secret rook-csi-rbd-node -o jsonpath='{.data.userKey}' | base64 -d)
    key=$(k -n $ROOK get secret rook-csi-rbd-provisioner -o jsonpath='{.data.userKey}' | base64 -d)
  else
    node_key=$(ceph -c "$CEPH_LAB/$s/ceph.conf" auth get-or-create-key client.csi-rbd-node mon 'profile rbd' mgr 'allow rw' osd 'profile rbd')
    key=$(ceph -c "$CEPH_LAB/$s/ceph.conf" auth get-or-create-key client.csi-rbd-provisioner mon 'profile rbd, allow command "osd blocklist"' mgr 'allow rw' osd 'profile rbd')
  fi
  k apply --server-side "${types[@]/#/--filename=}" -f - >/dev/null <<Y
{apiVersion: v1, kind: Namespace, metadata: {name: $ROOK}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: $ADDONS}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: csi, namespace: $ROOK}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: csi-lab}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: csi, namespace: $ROOK}]
---
{apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: {name: $DRIVER}, spec: {attachRequired: true, podInfoOnMount: false, fsGroupPolicy: File}}
---
{apiVersion: v1, kind: Secret, metadata: {name: rook-csi-rbd-node, namespace: $ROOK}, stringData: {userID: csi-rbd-node, userKey: "$node_key"}}
---
{apiVersion: v1, kind: Secret, metadata: {name: rook-csi-rbd-provisioner, namespace: $ROOK}, stringData: {userID: csi-rbd-provisioner, userKey: "$key"}}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: rook-ceph-block}
provisioner: $DRIVER
reclaimPolicy: Retain
allowVolumeExpansion: true
parameters:
  clusterID: rook-ceph
  pool: ${CSI_ROOK_POOL:-rbd}
  ${CSI_DATA_POOL:+dataPool: $CSI_DATA_POOL}
  imageFormat: "2"
  imageFeatures: layering
  csi.storage.k8s.io/fstype: ext4
  csi.storage.k8s.io/provisioner-secret-name: rook-csi-rbd-provisioner
  csi.storage.k8s.io/provisioner-secret-namespace: $ROOK
  csi.storage.k8s.io/controller-expand-secret-name: rook-csi-rbd-provisioner
  csi.storage.k8s.io/controller-expand-secret-namespace: $ROOK
  csi.storage.k8s.io/node-stage-secret-name: rook-csi-rbd-node
  csi.storage.k8s.io/node-stage-secret-namespace: $ROOK
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: csi-rbdplugin-provisioner, namespace: $ROOK}
spec:
  selector: {matchLabels: {app: csi-rbdplugin-provisioner}}
  template:
    metadata: {labels: {app: csi-rbdplugin-provisioner}}
    spec: {schedulerName: nobody, containers: [{name: csi-rbdplugin, image: not-run.invalid/csi}]}
Y
  k wait --for=condition=Established crd/volumereplicationclasses.replication.storage.openshift.io crd/volumesnapshotclasses.snapshot.storage.k8s.io --timeout=60s >/dev/null
  [ -n "${CSI_ROOK_POOL:-}" ] || k apply --server-side -f - >/dev/null <<Y
apiVersion: replication.storage.openshift.io/v1alpha1
kind: VolumeReplicationClass
metadata: {name: rbd-volumereplicationclass}
spec:
  provisioner: $DRIVER
  parameters:
    mirroringMode: snapshot
    schedulingInterval: $CSI_EVERY # by default none comes by itself while a test counts snapshots
    replication.storage.openshift.io/replication-secret-name: rook-csi-rbd-provisioner
    replication.storage.openshift.io/replication-secret-namespace: $ROOK
Y
  k apply --server-side -f - >/dev/null <<Y
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata: {name: csi-rbdplugin-snapclass}
driver: $DRIVER
deletionPolicy: Delete
parameters:
  clusterID: rook-ceph
  csi.storage.k8s.io/snapshotter-secret-name: rook-csi-rbd-provisioner
  csi.storage.k8s.io/snapshotter-secret-namespace: $ROOK
Y
  wait_for 60 "the sidecar's Pod" pod
  k -n $ROOK patch pod "$(pod | cut -d' ' -f1)" --subresource=status --type=merge -p '{"status":{"podIP":"127.0.0.1","podIPs":[{"ip":"127.0.0.1"}]}}' >/dev/null; }

connected() { [ "$(k -n $ROOK get csiaddonsnodes -o jsonpath='{.items[*].status.state}')" = Connected ]; }
registered() { [ "$(k get csinode "node-$s" -o jsonpath='{.spec.drivers[*].name}')" = $DRIVER ]; }

up() {
  local began=$SECONDS part
  [ -s "$CEPH_LAB/$s/ceph.conf" ] || die "no site $s in $CEPH_LAB"
  objects; files
  for part in "${PARTS[@]}"; do start_one "$part"; done
  if [ -n "$CSI_KUBELET" ]; then
    for part in "${NODE_PARTS[@]}"; do start_one "$part"; done
    wait_for 120 "the driver's registration with the kubelet" registered
  fi
  wait_for 120 "a CSIAddonsNode that is connected" connected
  echo "csi-lab: $s is up after $((SECONDS - began)) s"; }

verb=${1:-}; shift || :
case $verb in
up) for one in "$@"; do (site "$one"; up) & done; bad=0; for one in "$@"; do wait -n || bad=1; done; exit $bad ;;
down) for one in a b; do [ -d "$CSI_LAB/$one" ] || continue; s=$one d=$CSI_LAB/$one
    for part in $(started); do signal KILL "$part"; done; rm -rf "$d"; done ;;
stop-one) site "$1"; for part in $(parts "$2"); do signal KILL "$part"; wait_for 10 "the end of $part" gone "$part"; done ;;
attach) site "$1"; attach ;; # the part attacher
start-one) site "$1"; start_one "$2" ;;
freeze-one) site "$1"; for part in $(parts "$2"); do signal STOP "$part"; done ;;
thaw-one) site "$1"; for part in $(parts "$2"); do signal CONT "$part"; done ;;
status) for one in a b; do s=$one d=$CSI_LAB/$one; for part in $(started); do
    if pid=$(pid_of "$part"); then ps -o pid=,stat=,rss=,comm= -g "$pid" | awk -v n="$s/$part" '{printf "%-14s pid %-7s %-5s %3d MiB %s\n", n, $1, $2, $3 / 1024, $4}'; fi; done; done ;;
*) sed -n '2,20s/^# \{0,1\}//p' "$0" >&2; exit 2 ;;
esac
