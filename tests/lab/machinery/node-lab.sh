#!/usr/bin/env bash
# node-lab.sh - a real node for a control plane of k8s-lab.sh: kubelet, containerd, kube-proxy, kube-router as the enforcer of
# NetworkPolicies, and operator-sdk's helm-operator. For tests only. Needs root.
#
#   node-lab.sh up DIR SITE IMAGES...   start the node of the control plane in the folder SITE; after a crash, on its old data
#   node-lab.sh operator DIR CHART      start the helm-operator; it installs CHART with `spec.helmValues` of each Nexus resource
#   node-lab.sh start DIR PART          start one part again: containerd kubelet proxy policy operator
#   node-lab.sh enter DIR COMMAND...    run a command on the node
#   node-lab.sh processes DIR           the pids of everything on the node, pods included, but for the holder of its namespaces
#   node-lab.sh close DIR               once those are dead: drop its mounts, cgroups and network rules, as a power cut does
#
# Call it in the site's own network namespace, which has no route to the outside: no image can be pulled. The node has its own mounts,
# host name and cgroups. Pids are the machine's. Environment: KUBE_BIN and UNDERSTUDY_NODE, as parts.sh names them.
# With LAB_OLD_KERNEL the kubelet reports Linux 2.6. If DIR/disk names a device, pods see no other disk.
set -euo pipefail

me=$(realpath "$0")
export PATH=$UNDERSTUDY_NODE:$KUBE_BIN:$PATH:/usr/sbin:/sbin
pods=10.244.0.0/24

die() { echo "node-lab: $*" >&2; exit 1; }
wait_for() { # SECONDS WHAT COMMAND...
  local end=$((SECONDS + $1)) what=$2; shift 2
  until "$@" >/dev/null 2>&1; do [ $SECONDS -lt $end ] || die "timed out waiting for $what; see $dir/log"; sleep 0.3; done
}
started_at() { sed 's/.*) //' "/proc/$1/stat" 2>/dev/null | awk '$1 !~ /[ZX]/ { print $20 }'; }
pid_of() { # PART: if the very process that was started still runs
  local pid began file=$dir/run/$1.pid
  [ -s "$file" ] && read -r pid began <"$file" && [ -n "$began" ] && [ "$(started_at "$pid")" = "$began" ] && echo "$pid"
}
gone() { ! pid_of "$1" >/dev/null; }
spawn() { # PART COMMAND...
  local part=$1; shift
  gone "$part" || return 0
  setsid "$@" >>"$dir/log/$part.log" 2>&1 </dev/null &
  echo "$! $(started_at $! || true)" >"$dir/run/$part.pid"
}

# --- Outside the node

is_cgroup_v2() { [ -e /sys/fs/cgroup/cgroup.controllers ]; }
hierarchies() { awk -F: '$2 != "" { sub(/^name=/, "", $2); print $2, $3 }' /proc/self/cgroup; } # prints KIND PATH
join_cgroups() { local group; while read -r group; do echo $BASHPID >"$group$1/cgroup.procs"; done <"$dir/cgroups"; } # BELOW
enter() {
  local pid; pid=$(pid_of namespace) || die "the node in $dir is down"
  join_cgroups /system
  exec nsenter -t "$pid" -m -n -u -i -C --wd="$PWD" "$@"
}

make_cgroups_v1() { # NAME
  local kind path group below file
  while read -r kind path; do
    group=/sys/fs/cgroup/$kind${path%/}/$1
    echo "$group" >>"$dir/cgroups"; mkdir -p "$group/system"
    # A whole node must not get only as much of a busy machine as one process beside it.
    [ ! -e "$group/cpu.shares" ] || echo 8192 >"$group/cpu.shares"
    [ ! -e "$group/cpuset.cpus" ] || for below in "$group" "$group/system"; do
      for file in cpuset.cpus cpuset.mems; do cat "${below%/*}/$file" >"$below/$file"; done
    done
  done < <(hierarchies)
}
# Below the root, and not below the caller: no other cgroup can have processes and also pass controllers on.
make_cgroup_v2() { # NAME
  local group=/sys/fs/cgroup/$1
  enable_controllers
  echo "$group" >"$dir/cgroups"; mkdir -p "$group"/{system,holder}
  echo 800 >"$group/cpu.weight"
}
# Those that a kubelet needs, for the children of the root of this cgroup namespace.
enable_controllers() {
  grep -owE 'cpu|cpuset|memory|pids|hugetlb' /sys/fs/cgroup/cgroup.controllers | sed 's/^/+/' | paste -sd' ' >/sys/fs/cgroup/cgroup.subtree_control ||
    die "cannot enable the cgroup controllers; in a container, move all processes out of its root cgroup first"
}

open() {
  local group; group=node-lab-$(sha256sum <<<"$dir" | cut -c1-12)
  mkdir -p "$dir"/{log,run,cni,var-lib,var-log}
  gone namespace || return 0
  close
  if is_cgroup_v2; then make_cgroup_v2 "$group"; else make_cgroups_v1 "$group"; fi
  (join_cgroups ""; spawn namespace unshare -m -u -i -C --propagation private "$me" hold "$dir")
  wait_for 30 "the node's namespaces" grep -qx sleep "/proc/$(pid_of namespace)/comm"
}

processes() {
  local group
  [ -e "$dir/cgroups" ] || return 0
  group=$(grep /freezer/ "$dir/cgroups" || cat "$dir/cgroups")
  # Cgroups of pods come and go meanwhile.
  { find "$group" -mindepth 2 -name cgroup.procs ! -path "$group/holder/*" -exec cat {} + 2>/dev/null || true; } | sort -nu
}

close() {
  local pid group
  [ -e "$dir/cgroups" ] || return 0
  [ -z "$(processes)" ] || die "processes still run on the node: $(processes | paste -sd' ')"
  if pid=$(pid_of namespace); then
    # Without these rules a NodePort refuses connections, like every other port of a site that is down.
    nsenter -t "$pid" -n sh -c 'nft flush ruleset; ipset destroy; conntrack -F; ip link delete pods' >/dev/null 2>&1 || true
    kill -KILL "$pid"; wait_for 60 "the end of the node's namespaces" gone namespace
  fi
  while read -r group; do
    [ ! -d "$group" ] || wait_for 30 "the removal of $group" find "$group" -depth -type d -delete
  done <"$dir/cgroups"
  rm "$dir/cgroups"
}

# --- On the node

site() { # sets site, name, address, services
  site=$(cat "$dir/site") name=node-${site##*/site-} address=$(cat "$site/host") services=10.$((96 + $(cat "$site/index"))).0
  export KUBECONFIG=$site/admin.kubeconfig KUBECACHEDIR=$dir/kube-cache
}

mount_cgroups_v1() {
  local kind
  mount -t tmpfs tmpfs /sys/fs/cgroup
  while read -r kind _; do
    mkdir "/sys/fs/cgroup/$kind"
    mount -t cgroup -o "${kind/#systemd/none,name=systemd}" cgroup "/sys/fs/cgroup/$kind"
  done < <(hierarchies)
}
mount_cgroup_v2() {
  mount -t cgroup2 cgroup2 /sys/fs/cgroup
  echo $$ >/sys/fs/cgroup/holder/cgroup.procs
  # The shell that has started the holder may still be there.
  wait_for 5 "an empty root cgroup" awk '{ exit 1 }' /sys/fs/cgroup/cgroup.procs
  enable_controllers
}

hold() {
  local key mount_cgroups=mount_cgroups_v1
  ! is_cgroup_v2 || mount_cgroups=mount_cgroup_v2
  wait_for 5 "the holder's pid" pid_of namespace
  [ "$(pid_of namespace)" = $$ ] || die "only for the holder of a node's namespaces"
  site; hostname "$name"
  # Covering them is not enough: kubelet and runc read the table of mounts.
  umount -l /sys; mount -t sysfs sysfs /sys; "$mount_cgroups"
  mount -t tmpfs tmpfs /run; mount --bind "$dir/var-lib" /var/lib; mount --bind "$dir/var-log" /var/log
  # A kubelet sets these, and they count for the whole machine. Here it finds them as it wants them.
  for key in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    echo "${key#*=}" >/run/sysctl; mount --bind /run/sysctl "/proc/sys/${key%=*}"; rm /run/sysctl
  done
  mount --make-rshared / # among our own only: all was made private first
  ip route replace "$services.0/16" dev "$(ip -o address show to "$address" | awk '{ print $2 }')"
  sysctl -qw net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1
  exec sleep infinity
}

configure() {
  cat >"$dir/containerd.toml" <<TOML
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"] # it would make /opt/containerd
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "lab/pause:1"
  restrict_oom_score_adj = true
  disable_apparmor = true
  cni = { bin_dir = "/usr/lib/cni", conf_dir = "$dir/cni" }
TOML
  cat >"$dir/cni/10-lab.conflist" <<JSON
{ "cniVersion": "1.0.0", "name": "lab", "plugins": [{ "type": "bridge", "bridge": "pods", "isDefaultGateway": true, "ipMasq": true,
  "hairpinMode": true, "ipam": { "type": "host-local", "subnet": "$pods" } }] }
JSON
  cat >"$dir/kubelet.yaml" <<YAML
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: { x509: { clientCAFile: $site/pki/ca.crt } }
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
cgroupDriver: cgroupfs
failCgroupV1: false
failSwapOn: false
protectKernelDefaults: true # it must never write them
oomScoreAdj: 0
resolvConf: ""
volumePluginDir: /var/lib/kubelet/flex
# The disk is the machine's, and an image that is collected cannot be pulled again.
imageGCHighThresholdPercent: 100
evictionHard: { memory.available: 100Mi }
YAML
}

start() { # PART
  case $1 in
    containerd)
      local program=(containerd); [ ! -e "$dir/disk" ] || program=("${me%/*}/rook-containerd.sh" "$(cat "$dir/disk")")
      spawn containerd "${program[@]}" --config "$dir/containerd.toml" ;;
    kubelet) spawn kubelet setarch "$(uname -m)" ${LAB_OLD_KERNEL:+--uname-2.6} kubelet --config="$dir/kubelet.yaml" --kubeconfig="$site/kubelet.kubeconfig" --node-ip="$address" ;;
    # The size of the table of connections counts for the whole machine: 0 leaves it alone.
    proxy) spawn proxy kube-proxy --kubeconfig="$site/proxy.kubeconfig" --cluster-cidr="$pods" --proxy-mode=iptables \
      --conntrack-max-per-core=0 --oom-score-adj=0 ;;
    # Its router would ask a cloud's metadata service; only the firewall runs.
    policy) spawn policy kube-router --kubeconfig="$KUBECONFIG" --hostname-override="$name" --run-firewall=true \
      --run-router=false --run-service-proxy=false --enable-cni=false --disable-source-dest-check=false \
      --service-cluster-ip-range="$services.0/16" ;;
    operator) spawn operator helm-operator run --watches-file="$dir/watches.yaml" --metrics-bind-address=0 --health-probe-bind-address=0 ;;
    *) die "no part $1" ;;
  esac
}

# With the kernel's defaults a write is on disk within 35 s, and the bound of a data loss relies on that. This machine may take longer.
write_back() {
  while sleep 25; do
    findmnt -rn -t ext4 -o TARGET | grep '/globalmount' | xargs -r sync -f || true
  done
}

boot() { # IMAGES...
  local image
  configure; start containerd
  wait_for 120 containerd ctr version
  for image in "$@"; do
    [ -e "/var/lib/${image##*/}.imported" ] || { ctr -n k8s.io images import "$image" >/dev/null; touch "/var/lib/${image##*/}.imported"; }
  done
  start kubelet
  [ "$(cat /proc/sys/vm/dirty_expire_centisecs)" -le 3000 ] || spawn write-back "$me" on-node "$dir" write_back
  wait_for 300 "the node" kubectl wait --for=condition=Ready "node/$name" --timeout=60s
  start proxy
  wait_for 120 "the Service kubernetes" curl -fsm 2 --cacert "$site/pki/ca.crt" "https://$services.1/readyz"
  # Only now: it writes back the whole table `filter`, and kube-proxy does not recover from the loss of chains that it is just making.
  start policy
  wait_for 120 "the enforcer" iptables -S KUBE-ROUTER-FORWARD
  echo "node-lab: $name is ready after $SECONDS s"
}

# The operator passes a resource's whole `spec` as values, so the chart is installed as a dependency with the name `helmValues`.
operator() { # CHART
  local chart version
  chart=$(sed -n 's/^name: *//p' "$1/Chart.yaml") version=$(sed -n 's/^version: *//p' "$1/Chart.yaml")
  rm -rf "$dir/chart"; mkdir -p "$dir/chart/charts"; cp -r "$1" "$dir/chart/charts/$chart"
  echo "{ apiVersion: v2, name: nexus, version: $version, dependencies: [{ name: $chart, version: $version, alias: helmValues }] }" >"$dir/chart/Chart.yaml"
  echo "helmValues: { nameOverride: $chart }" >"$dir/chart/values.yaml"
  echo "- { group: operator.alaudadevops.io, version: v1alpha1, kind: Nexus, chart: $dir/chart }" >"$dir/watches.yaml"
  kubectl apply -f "${me%/*}/nexus-crd.yaml"
  kubectl wait --for=condition=Established --timeout=60s crd/nexuses.operator.alaudadevops.io
  start operator
}

[ $# -ge 2 ] || { sed -n '5,10s/^# *//p' "$me" >&2; exit 2; }
verb=$1 dir=$2; shift 2
case $verb in
  up) mkdir -p "$dir"; echo "$1" >"$dir/site"; open; enter "$me" on-node "$dir" boot "${@:2}" ;;
  operator | start) enter "$me" on-node "$dir" "$verb" "$@" ;;
  enter) enter "$@" ;;
  processes | close | hold) "$verb" ;;
  on-node)
    [ "$(readlink /proc/self/ns/mnt)" = "$(readlink "/proc/$(pid_of namespace)/ns/mnt")" ] || die "not on the node"
    site; "$@" ;;
  *) die "no verb $verb" ;;
esac
