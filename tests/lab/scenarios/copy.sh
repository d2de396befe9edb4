#!/usr/bin/env bash
# copy.sh - the daemon on two real Ceph clusters in a network namespace of their own.
#
#   copy.sh PROGRAM soak [POINTS [IMAGES]]   damages the copies of IMAGES (6) in each known way, until POINTS (200) proven points were checked
#   copy.sh PROGRAM cost                     the seconds, bytes and memory of a comparison, at two sizes
#   copy.sh PROGRAM idle [OTHER]             what an idle pair costs, beside the release OTHER
#   copy.sh PROGRAM monitors                 replaces every monitor of the active site
#
# PROGRAM is understudy. Needs root, and `parts.sh get ceph k8s lab`. After a failure the daemon's log and state are kept.
set -euo pipefail
here=$(cd "$(dirname "$0")/.." && pwd)
case ${2:-} in soak | cost | idle | monitors) ;; *) sed -n '2,9s/^# \{0,1\}//p' "$0" >&2; exit 2 ;; esac
# Every process of the lab ends with the first one of the namespace.
[ $$ = 1 ] || exec unshare --net --pid --fork --kill-child --mount-proc "$0" "$@"

eval "$("$here/parts.sh" env)"
ip link set lo up
work=$(mktemp -d "${TMPDIR:-/tmp}/copy-XXXXXX")
export LAB=$work/ceph LAB_DIR=$work/k8s LAB_PARTS="etcd apiserver" PYTHONDONTWRITEBYTECODE=1
trap '"$here/machinery/ceph-lab.sh" kill-all; "$here/machinery/k8s-lab.sh" kill gz; "$here/machinery/k8s-lab.sh" kill sh; rm -rf "$LAB" "$LAB_DIR"' EXIT
"$here/machinery/ceph-lab.sh" version
"$here/machinery/ceph-lab.sh" up & ceph=$!
"$here/machinery/k8s-lab.sh" start gz sh >/dev/null
wait $ceph
python3 -u "$here/scenarios/copy/$2.py" "$(realpath "$1")" "$work/daemon" "${@:3}" || { echo "copy: see $work/daemon" >&2; exit 1; }
rm -rf "$work/daemon"
