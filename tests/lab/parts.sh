#!/usr/bin/env bash
# parts.sh - installs or builds the real parts that the tests are run against, once per machine, and says which they are.
#
#   parts.sh get [PART...]     install or build what is missing; default: every part
#   parts.sh missing           one line for each part that is not usable, with the reason; exit 1 if there is one
#   parts.sh versions          one line for each part that is there
#   parts.sh env               shell assignments that tell the tests where the parts are
#
# PART: ceph, routes, alerts, lab, disk, browser, systemd, debootstrap, kernel (Debian packages, need root) | node, csi, rook (Debian packages and Go modules) |
# kwok (Go module) | nexus (Maven) | k8s, helm, deny, nextest (conda-forge if micromamba is there, otherwise from source) |
# traefik (conda-forge, by micromamba).
# providers: the webhook server of external-dns (Go module), and moto with aws (PyPI).
# UNDERSTUDY_K8S chooses another version of Kubernetes, such as v1.35.0, UNDERSTUDY_CEPH=16 or 20 of Ceph, UNDERSTUDY_LINUX=6.12 of the guest's kernel. Each is installed beside the first.
# Ceph, and everything that is no Debian package, goes into ${XDG_CACHE_HOME:-~/.cache}/understudy/PART-VERSION and stays there.
set -euo pipefail

K8S=${UNDERSTUDY_K8S:-v1.34.3} KWOK=v0.8.0
# Alauda ships 18.2, which is that of Debian 13.
CEPH=${UNDERSTUDY_CEPH:-18}
declare -A DEBIAN_WITH_CEPH=([16]=bookworm [18]=trixie [20]=forky)
LINUX=${UNDERSTUDY_LINUX:-6.1}
declare -A DEBIAN_WITH_LINUX=([6.1]=bookworm [6.12]=trixie)
KUBE_ROUTER=v2.1.0 OPERATOR_SDK=v1.42.0
# What ACP ships since 4.1; the provisioner is the oldest that the checksum database vouches for.
CSI_ADDONS=v0.12.0 PROVISIONER=v5.3.0 ROOK=v1.18.7
# The operator that runs. Later versions cannot be built from their Go module: see installers/rook-parts.sh.
ROOK_OPERATOR=v1.16.0
NEXUS=3.71.0-06
DENY=0.19.0
HELM=4.2.0 TRAEFIK=3.7.1
NEXTEST=0.9.132
EXTERNAL_DNS=v0.22.0 MOTO=5.2.7

here=$(cd "$(dirname "$0")" && pwd)
cache=${XDG_CACHE_HOME:-$HOME/.cache}/understudy
k8s_dir=$cache/k8s-$K8S csi_dir=$cache/csi-$CSI_ADDONS-$PROVISIONER nexus_dir=$cache/nexus-$NEXUS deny_dir=$cache/cargo-deny-$DENY
node_dir=$cache/node-$KUBE_ROUTER-$OPERATOR_SDK kwok_dir=$cache/kwok-$KWOK rook_dir=$cache/rook-$ROOK_OPERATOR
external_dns_dir=$cache/external-dns-$EXTERNAL_DNS moto_dir=$cache/moto-$MOTO
ceph_dir=$cache/ceph-$CEPH kernel_dir=$cache/linux-$LINUX helm_dir=$cache/helm-$HELM traefik_dir=$cache/traefik-$TRAEFIK nextest_dir=$cache/cargo-nextest-$NEXTEST
# Ceph's directory has a Python that cannot make a virtual environment.
PATH=${PATH//"$ceph_dir/bin:"/}
packages=(patchelf fuse3 jq openssl curl util-linux e2fsprogs)
routes_packages=(bind9 bind9-dnsutils bind9-utils unbound pdns-server pdns-backend-sqlite3 knot haproxy nginx-light socat procps python3 curl faketime)
routes_programs=(named nsupdate dig rndc unbound pdns_server pdnsutil knotd haproxy nginx socat ps python3 curl faketime)
alerts_packages=(prometheus prometheus-alertmanager)
alerts_programs=(prometheus prometheus-alertmanager promtool)
lab_packages=(nftables iproute2 iputils-ping vde-switch vde-wirefilter)
lab_programs=(nft ip ping vde_switch wirefilter)
node_packages=(containerd runc containernetworking-plugins iptables ipset conntrack iproute2 busybox-static openssl curl jq)
node_programs=(containerd ctr runc /usr/lib/cni/bridge iptables ipset conntrack ip busybox openssl curl jq)
kernel_packages=(qemu-system-x86 cpio kmod xz-utils iproute2)
kernel_programs=(qemu-system-x86_64 cpio depmod xz ip)
# With letters for the Chinese page.
browser_packages=(chromium chromium-driver fonts-noto-cjk)
browser_programs=(chromium chromedriver)
programs=(patchelf fusermount jq openssl curl losetup unshare mkfs.ext4)

say() { echo "parts: $*" >&2; }
java_home() { "$here/machinery/nexus-lab.sh" java-home; }

not_found() { # the first program of a list that is not there
  local p; for p in "$@"; do command -v "$p" >/dev/null 2>&1 || { echo "$p"; return 0; }; done; return 1; }

# Why a part can not be used; nothing when it can.
why_not() {
  local p
  case $1 in
    ceph)
      if p=$(not_found "${programs[@]}"); then echo "no $p"
      elif ! cmp -s "$here/installers/ceph-parts.sh" "$ceph_dir/made-by.sh"; then echo "not unpacked in $ceph_dir"
      elif [ "$(id -u)" != 0 ]; then echo "its daemons and mounts need root"
      elif [ ! -c /dev/fuse ]; then echo "no /dev/fuse"
      elif [ ! -c /dev/loop-control ]; then echo "no /dev/loop-control"; fi ;;
    routes) if p=$(not_found "${routes_programs[@]}"); then echo "no $p"; fi ;;
    alerts) if p=$(not_found "${alerts_programs[@]}"); then echo "no $p"; fi ;;
    lab)
      if p=$(not_found "${lab_programs[@]}"); then echo "no $p"
      elif [ "$(id -u)" = 0 ] && ! unshare -n nft add table bridge lab 2>/dev/null; then echo "the kernel has no nf_tables for bridges"; fi ;;
    disk)
      if p=$(not_found xfs_io mkfs.ext4); then echo "no $p"
      elif [ ! -w /dev/loop-control ]; then echo "its mounts need root and /dev/loop-control"; fi ;;
    kernel)
      if p=$(not_found "${kernel_programs[@]}"); then echo "no $p"
      elif ! cat "$here"/installers/guest-{parts,init}.sh | cmp -s - "$kernel_dir/made-by.sh"; then echo "not unpacked in $kernel_dir"
      elif [ ! -w /dev/net/tun ]; then echo "the guest's network needs root and /dev/net/tun"; fi ;;
    k8s) [ "$(cat "$k8s_dir/versions.txt" 2>/dev/null)" = "kubernetes $K8S" ] || echo "not installed in $k8s_dir" ;;
    rook) cmp -s "$here/installers/rook-image.sh" "$rook_dir/made-by.sh" || echo "not built in $rook_dir" ;;
    kwok) [ -x "$kwok_dir/kwok" ] || echo "not built in $kwok_dir" ;;
    node)
      if p=$(not_found "${node_programs[@]}"); then echo "no $p"
      elif [ "$(id -u)" != 0 ]; then echo "a kubelet needs root"
      elif [ ! -d /sys/fs/cgroup/freezer ] && [ ! -w /sys/fs/cgroup/cgroup.subtree_control ]; then echo "the lab's nodes need writable cgroups"
      elif [ ! -x "$node_dir/kube-router" ] || [ ! -x "$node_dir/helm-operator" ]; then echo "not built in $node_dir"; fi ;;
    csi)
      if [ "$(cat "$csi_dir/versions.txt" 2>/dev/null)" != "csi-addons $CSI_ADDONS external-provisioner $PROVISIONER rook $ROOK driver $("$here/installers/csi-parts.sh" driver)" ]
      then echo "not built in $csi_dir"
      elif p=$(not_found socat nsenter ip curl); then echo "no $p"
      elif [ "$(id -u)" != 0 ]; then echo "its namespaces need root"; fi ;;
    nexus)
      if [[ "$(cat "$nexus_dir/version.txt" 2>/dev/null)" != "$NEXUS "* ]]; then echo "not installed in $nexus_dir"
      elif ! java_home >/dev/null 2>&1; then echo "no Java 17"
      elif [ ! -d "$nexus_dir-seed" ]; then echo "no empty data directory beside $nexus_dir"; fi ;;
    providers)
      if p=$(not_found curl jq); then echo "no $p"
      elif [ ! -x "$external_dns_dir/webhook-server" ]; then echo "not built in $external_dns_dir"
      elif [ ! -e "$moto_dir/installed" ]; then echo "not installed in $moto_dir"; fi ;;
    deny) [ -x "$deny_dir/bin/cargo-deny" ] || echo "not installed in $deny_dir" ;;
    nextest) [ -x "$nextest_dir/bin/cargo-nextest" ] || echo "not installed in $nextest_dir" ;;
    helm) [ -x "$helm_dir/bin/helm" ] || echo "not installed in $helm_dir" ;;
    traefik) [ -x "$traefik_dir/bin/traefik" ] || echo "not installed in $traefik_dir" ;;
    browser) if p=$(not_found "${browser_programs[@]}"); then echo "no $p"; fi ;;
    systemd) if p=$(not_found systemd-analyze); then echo "no $p"; fi ;;
    debootstrap) if p=$(not_found debootstrap jq); then echo "no $p"; elif [ "$(id -u)" != 0 ]; then echo "chroot needs root"; fi ;;
    *) say "no part called $1"; exit 2 ;;
  esac
}

install() { # PART MISSING-PROGRAM PACKAGE...
  local part=$1 missing=$2; shift 2
  [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null || { say "$part: $missing is missing and only root can install it"; return 1; }
  # The packages start servers of the machine's own where they may; the tests start theirs themselves.
  if [ ! -e /usr/sbin/policy-rc.d ]; then
    trap 'rm -f /usr/sbin/policy-rc.d' EXIT
    printf '#!/bin/sh\n# Of %s: no package starts a server while it installs.\nexit 101\n' "$0" >/usr/sbin/policy-rc.d && chmod 755 /usr/sbin/policy-rc.d
  fi
  timeout 400 apt-get -q -o DPkg::Lock::Timeout=300 update >"$cache/apt.log" 2>&1 &&
    DEBIAN_FRONTEND=noninteractive RUNLEVEL=1 timeout 900 apt-get -q -o DPkg::Lock::Timeout=300 install -y --no-install-recommends \
      "$@" >>"$cache/apt.log" 2>&1 || { tail -20 "$cache/apt.log" >&2; return 1; }
}

# Debian's own may be older than what fetches the version that a module needs.
has_go() {
  command -v go >/dev/null || { say "no go, which builds it: install Go 1.27 or newer, https://go.dev/doc/install"; return 1; }
  # These programs mostly wait, so optimisation, inlining and debug information would only lengthen their build.
  GOFLAGS="$(go env GOFLAGS) '-gcflags=all=-N -l -dwarf=false'"; export GOFLAGS GOGC=400
}

cargo_tool() { # NAME VERSION DIR
  { command -v micromamba && timeout 300 micromamba create -y -p "$3" -c conda-forge "$1=$2" ||
    timeout 1500 env -u CARGO_TARGET_DIR cargo install "$1" --version "=$2" --locked --debug --root "$3"
  } >"$cache/$1.log" 2>&1 || { tail -20 "$cache/$1.log" >&2; return 1; }
}

get() {
  local part=$1 began=$SECONDS p
  [ -n "$(why_not "$part")" ] || return 0
  say "$part: $(why_not "$part"); getting it"
  case $part in
    ceph)
      if p=$(not_found "${programs[@]}"); then install "$part" "$p" "${packages[@]}" || return 1; fi
      cmp -s "$here/installers/ceph-parts.sh" "$ceph_dir/made-by.sh" ||
        timeout 900 "$here/installers/ceph-parts.sh" "$ceph_dir" "${DEBIAN_WITH_CEPH[$CEPH]:?UNDERSTUDY_CEPH is 16, 18 or 20}" >&2 ;;
    kernel)
      if p=$(not_found "${kernel_programs[@]}"); then install "$part" "$p" "${kernel_packages[@]}" || return 1; fi
      timeout 900 "$here/installers/guest-parts.sh" "$kernel_dir" "${DEBIAN_WITH_LINUX[$LINUX]:?UNDERSTUDY_LINUX is 6.1 or 6.12}" >&2 ;;
    routes) p=$(not_found "${routes_programs[@]}") || return 0; install "$part" "$p" "${routes_packages[@]}" || return 1 ;;
    alerts) p=$(not_found "${alerts_programs[@]}") || return 0; install "$part" "$p" "${alerts_packages[@]}" || return 1 ;;
    lab) p=$(not_found "${lab_programs[@]}") || return 0; install "$part" "$p" "${lab_packages[@]}" || return 1 ;;
    disk) p=$(not_found xfs_io mkfs.ext4) || return 0; install "$part" "$p" xfsprogs e2fsprogs || return 1 ;;
    browser) p=$(not_found "${browser_programs[@]}") || return 0; install "$part" "$p" "${browser_packages[@]}" || return 1 ;;
    systemd) p=$(not_found systemd-analyze) || return 0; install "$part" "$p" systemd || return 1 ;;
    debootstrap) p=$(not_found debootstrap jq) || return 0; install "$part" "$p" debootstrap jq || return 1 ;;
    k8s)
      # conda-forge does not have every version for every processor.
      if command -v micromamba >/dev/null && timeout 600 micromamba create -y -p "$k8s_dir" -c conda-forge \
        kubernetes-{server,node,client}="${K8S#v}" etcd >"$cache/k8s.log" 2>&1
      then echo "kubernetes $K8S" >"$k8s_dir/versions.txt"
      else has_go && timeout 2700 "$here/installers/k8s-parts.sh" "$k8s_dir" "$K8S" >&2; fi ;;
    rook)
      has_go && timeout 2700 "$here/installers/rook-parts.sh" "$rook_dir" "$ROOK_OPERATOR" >&2 &&
        timeout 1800 "$here/installers/rook-image.sh" "$rook_dir" >&2 ;;
    kwok) has_go && timeout 2700 "$here/installers/go-parts.sh" "$kwok_dir" "sigs.k8s.io/kwok@$KWOK" kwok kustomize/stage >&2 ;;
    node)
      if p=$(not_found "${node_programs[@]}"); then install "$part" "$p" "${node_packages[@]}" || return 1; fi
      [[ $(why_not node) != "not built"* ]] || {
        has_go && timeout 2700 "$here/installers/go-parts.sh" "$node_dir" "github.com/operator-framework/operator-sdk@$OPERATOR_SDK" helm-operator &&
          timeout 2700 "$here/installers/go-parts.sh" "$node_dir" "github.com/cloudnativelabs/kube-router/v2@$KUBE_ROUTER" kube-router
      } >&2 ;;
    csi)
      if p=$(not_found socat nsenter ip curl); then install "$part" "$p" socat util-linux iproute2 curl || return 1; fi
      has_go && timeout 2700 "$here/installers/csi-parts.sh" "$csi_dir" "$CSI_ADDONS" "$PROVISIONER" "$ROOK" >&2 ;;
    nexus)
      java_home >/dev/null 2>&1 || install "$part" "Java 17" openjdk-17-jdk-headless || return 1
      if p=$(not_found mvn); then install "$part" "$p" maven || return 1; fi
      timeout 900 "$here/machinery/nexus-lab.sh" install "$nexus_dir" >&2 || return 1
      timeout 400 "$here/machinery/nexus-lab.sh" seed "$nexus_dir" >&2 ;;
    providers)
      if p=$(not_found curl jq); then install "$part" "$p" curl jq || return 1; fi
      if [ ! -x "$external_dns_dir/webhook-server" ]; then
        # Inside the module's own source, so that its go.sum applies.
        has_go && p=$(go -C "$cache" mod download -json "sigs.k8s.io/external-dns@$EXTERNAL_DNS" | jq -er .Dir) &&
          CGO_ENABLED=0 timeout 2700 go -C "$p" build -mod=readonly -trimpath -ldflags "-s -w" -o "$external_dns_dir/webhook-server" \
            "$here/installers/external-dns/main.go" >&2 || return 1
      fi
      # The extra `server` would bring what every other service of moto needs.
      python3 -m venv "$moto_dir" && timeout 900 "$moto_dir/bin/pip" install -q "moto==$MOTO" flask flask-cors awscli >&2 &&
        touch "$moto_dir/installed" ;;
    deny) cargo_tool cargo-deny "$DENY" "$deny_dir" ;;
    nextest) cargo_tool cargo-nextest "$NEXTEST" "$nextest_dir" ;;
    traefik)
      timeout 300 micromamba create -y -p "$traefik_dir" -c conda-forge "traefik=$TRAEFIK" >"$cache/traefik.log" 2>&1 ||
        { tail -20 "$cache/traefik.log" >&2; return 1; } ;;
    helm)
      if command -v micromamba >/dev/null; then
        timeout 300 micromamba create -y -p "$helm_dir" -c conda-forge "kubernetes-helm=$HELM" >"$cache/helm.log" 2>&1 || { tail -20 "$cache/helm.log" >&2; return 1; }
      else has_go && CGO_ENABLED=0 GOBIN=$helm_dir/bin timeout 2700 go install -trimpath "helm.sh/helm/v4/cmd/helm@v$HELM" >&2; fi ;;
  esac
  [ -z "$(why_not "$part")" ] || { say "$part: $(why_not "$part")"; return 1; }
  say "$part: there after $((SECONDS - began)) s"
}

versions() {
  [ -n "$(why_not ceph)" ] || cat "$ceph_dir/version.txt"
  [ -n "$(why_not kernel)" ] || cat "$kernel_dir/version.txt"
  [ -n "$(why_not routes)" ] || {
    named -v; unbound -V | sed -n '1s/^/unbound /p'
    # It exits with a status of its own.
    { pdns_server --version 2>&1 || true; } | grep -o 'PowerDNS Authoritative Server [0-9.]*'
    knotd --version; haproxy -v | sed -n 1p; nginx -v 2>&1
  }
  if [ -z "$(why_not k8s)" ]; then
    "$k8s_dir/bin/kube-apiserver" --version
    "$k8s_dir/bin/etcd" --version | sed -n 1p
  fi
  [ -n "$(why_not alerts)" ] || { prometheus --version 2>&1 | sed -n 1p; prometheus-alertmanager --version 2>&1 | sed -n 1p; }
  [ -n "$(why_not node)" ] || { containerd --version; echo "kube-router $KUBE_ROUTER, helm-operator $OPERATOR_SDK"; }
  [ -n "$(why_not rook)" ] || echo "Rook $ROOK_OPERATOR"
  [ -n "$(why_not kwok)" ] || echo "kwok $KWOK"
  [ -n "$(why_not helm)" ] || echo "helm $HELM"
  [ -n "$(why_not browser)" ] || chromedriver --version
  [ -n "$(why_not csi)" ] || echo "csi-addons $CSI_ADDONS, external-provisioner $PROVISIONER, the types of Rook $ROOK"
  [ -n "$(why_not nexus)" ] || { echo "Sonatype Nexus $NEXUS"; "$(java_home)/bin/java" -version 2>&1 | head -1; }
}

mkdir -p "$cache"
verb=${1:-}; [ $# -eq 0 ] || shift
case $verb in
  get)
    [ $# -gt 0 ] || set -- ceph routes alerts nexus k8s node csi deny
    # Two runs on one machine get a part once.
    exec 9>"$cache/parts.lock"; flock 9
    # Twice, should a registry have hiccuped: what was built or fetched the first time is kept.
    bad=0; for part in "$@"; do get "$part" 9>&- || get "$part" 9>&- || { say "$part: could not be got"; bad=1; }; done; exit $bad ;;
  missing)
    [ $# -gt 0 ] || set -- ceph routes alerts nexus k8s node csi
    bad=0; for part in "$@"; do why=$(why_not "$part"); [ -z "$why" ] || { echo "$part: $why"; bad=1; }; done; exit $bad ;;
  versions) versions ;;
  env)
    printf 'export PATH=%q\n' "$ceph_dir/bin:$PATH"
    echo "export UNDERSTUDY_EXTERNAL_DNS=$external_dns_dir UNDERSTUDY_MOTO=$moto_dir UNDERSTUDY_KERNEL=$kernel_dir UNDERSTUDY_ROOK=$rook_dir"
    echo "export UNDERSTUDY_LAB=$here KUBE_BIN=$k8s_dir/bin UNDERSTUDY_NODE=$node_dir UNDERSTUDY_KWOK=$kwok_dir UNDERSTUDY_CSI=$csi_dir UNDERSTUDY_NEXUS=$nexus_dir CARGO_DENY=$deny_dir/bin/cargo-deny CARGO_NEXTEST=$nextest_dir/bin/cargo-nextest TRAEFIK=$traefik_dir/bin/traefik HELM=$helm_dir/bin/helm CHROMEDRIVER=$(command -v chromedriver)" ;;
  *) sed -n '2,13s/^# \{0,1\}//p' "$0" >&2; exit 2 ;;
esac
