#!/usr/bin/env bash
# kernel.sh - the daemon beside the kernel's RBD client: a guest under QEMU, on two real Ceph clusters and two API servers.
#
#   kernel.sh PROGRAM [CASE[:plain|:locked]...]   the cases of kernel/suite.py; all of them by default
#
# PROGRAM is understudy. Needs root, and `parts.sh get ceph k8s kernel`, but no KVM. After a failure the logs and the daemon's state are kept.
set -euo pipefail
here=$(cd "$(dirname "$0")/.." && pwd)
[ $# -ge 1 ] || { sed -n '2,6s/^# \{0,1\}//p' "$0" >&2; exit 2; }
# Every process of the lab ends with the first one of the namespace. It has no way out: the guest's shell asks for no password.
[ $$ = 1 ] || exec unshare --net --pid --fork --kill-child --mount-proc "$0" "$@"

eval "$("$here/parts.sh" env)"
work=$(mktemp -d "${TMPDIR:-/tmp}/kernel-XXXXXX")
export LAB=$work/ceph LAB_DIR=$work/k8s LAB_PARTS="etcd apiserver" IP_A=198.19.7.2 IP_B=198.19.7.3
export PYTHONPATH=$here/scenarios/copy PYTHONDONTWRITEBYTECODE=1
trap '"$here/machinery/ceph-lab.sh" kill-all; "$here/machinery/k8s-lab.sh" kill gz; "$here/machinery/k8s-lab.sh" kill sh; rm -rf "$LAB" "$LAB_DIR"' EXIT
ip link set lo up
ip link add guests address 52:54:00:00:01:00 up type bridge
for address in "$IP_A" "$IP_B"; do ip address add "$address/24" dev guests; done
"$here/machinery/ceph-lab.sh" version
"$here/machinery/ceph-lab.sh" up & ceph=$!
"$here/machinery/k8s-lab.sh" start gz sh >/dev/null
wait $ceph
python3 -u "$here/scenarios/kernel/suite.py" "$(realpath "$1")" "$work/cases" "${@:2}" || { echo "kernel: see $work/cases" >&2; exit 1; }
rm -rf "$work/cases"
