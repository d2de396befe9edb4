#!/usr/bin/env bash
# rook-guards.sh - refuses unless Rook's privileged pods are kept from the machine that runs the lab.
#
#   rook-guards.sh image ARCHIVE      the image cannot enter the namespaces of process 1, which is the machine's
#   rook-guards.sh disks DEV DEVICE   DEVICE is the only disk in DEV, the /dev of containerd: Rook inspects each one there
set -euo pipefail
refuse() { echo "rook-guards: Rook is not started: $*" >&2; exit 1; }
in_layer() { tar -xOf "$1" layer.tar | tar -i "${@:2}"; } # ARCHIVE OPTIONS...

case ${1:-}:$# in
  image:2)
    files=$(in_layer "$2" -t) || refuse "$2 cannot be read"
    ! grep -q 'bin/nsenter$' <<<"$files" || refuse "$2 has nsenter"
    code=$(in_layer "$2" -xO ./usr/lib/python3/dist-packages/ceph_volume/util/system.py) || refuse "$2 has an unknown ceph-volume"
    grep -qxF 'run_host_cmd = []' <<<"$code" || refuse "ceph-volume in $2 runs commands on the host" ;;
  disks:3)
    disks=$(find "$2/" -type b -printf '/dev/%P\n') || refuse "$2 cannot be read"
    [[ $3 == /dev/loop* && $disks == "$3" ]] || refuse "containerd must see only the loop device of its site, and sees: ${disks//$'\n'/ }" ;;
  *) sed -n '4,5s/^# *//p' "$0" >&2; exit 2 ;;
esac
