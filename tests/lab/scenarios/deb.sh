#!/usr/bin/env bash
# deb.sh PROGRAM - makes the Debian package of deploy/build-deb with PROGRAM, and installs, upgrades and purges it in a folder that
# debootstrap fills. A stand-in for systemctl notes what it is asked. Needs root and debootstrap; four minutes. Leaves nothing behind.
set -euo pipefail

here=$(cd "$(dirname "$0")/.." && pwd)
program=${1:?usage: deb.sh PROGRAM}
mirror=${DEBIAN_MIRROR:-http://deb.debian.org/debian}

say() { echo "deb: $*"; }
die() { echo "deb: $*" >&2; exit 1; }

folder=$(mktemp -d "${TMPDIR:-/tmp}/deb-XXXXXX"); chmod 755 "$folder"; trap 'rm -rf --one-file-system "$folder"' EXIT
debootstrap --variant=minbase --include=ca-certificates bookworm "$folder" "$mirror" >"$folder.log" 2>&1 || { tail -5 "$folder.log" >&2; die "debootstrap failed"; }
rm -f "$folder.log"
mkdir -p "$folder/run/systemd/system"
cat >"$folder/usr/bin/systemctl" <<'STANDIN'
#!/bin/sh
echo "$*" >>/asked
case "$*" in *is-active*) test -e /active ;; esac
STANDIN
chmod 755 "$folder/usr/bin/systemctl"

within() { chroot "$folder" "$@" </dev/null; }
# What systemctl was asked since the last time.
asked() { cat "$folder/asked" 2>/dev/null || true; rm -f "$folder/asked"; }
installs() { within dpkg -i /understudy.deb >"$folder/log" 2>&1 || { cat "$folder/log" >&2; die "it does not install"; }; }
expect() { # WHAT IS SHOULD-BE
  [ "$2" = "$3" ] || die "$1: $2 instead of $3"; say "$1: ${2//$'\n'/, }"; }

mv "$("$here/../../deploy/build-deb" "$program" "$folder")" "$folder/understudy.deb"
installs
expect "after the installation" "$(asked)" $'daemon-reload\n--quiet is-active understudy'
expect "the directory of the settings" "$(within stat -c %U:%G:%a /etc/understudy)" root:understudy:750
within runuser -u understudy -- understudy --version
# It needs /proc to find itself, and gets a network of its own.
# shellcheck disable=SC2016 # for the inner shell
unshare --net --pid --fork --mount-proc="$folder/proc" sh -c 'ip link set lo up && chroot "$0" runuser -u nobody -- rehearse' "$folder" </dev/null ||
  die "the practice program fails"

within install -d -o understudy -g understudy -m 750 /var/lib/understudy
cat >"$folder/etc/understudy/understudy.yaml" <<'SETTINGS'
site: sh
mode: observe
state: { file: /var/lib/understudy }
self_checks: [{ name: page, http: { url: 'http://192.0.2.1/' } }]
pairs:
  - name: nexus-ddrs
    probes: [{ name: web, http: { url: 'http://192.0.2.2/' } }]
    site_down_when: { at_least: 1, of: [service] }
    rpo_max: 15m
    storage: { hooks: { status: { command: { command: [/bin/true] } }, promote: { command: { command: [/bin/true] } } } }
    verify: { http: { url: 'http://192.0.2.3/' } }
    route: [{ webhook: { url: 'https://lb.example.org/switch' } }]
SETTINGS
touch "$folder/active"
installs
expect "an upgrade of a running daemon" "$(asked | tail -1)" "restart understudy"
sed -i s/observe/obsreve/ "$folder/etc/understudy/understudy.yaml"
installs
expect "an upgrade that does not accept the settings" "$(asked | tail -1)" "--quiet is-active understudy"
grep 'old version continues' "$folder/log" || die "it does not say so"

touch "$folder/var/lib/understudy/journal"
within dpkg --purge understudy >"$folder/log" 2>&1 || die "it can not be purged"
grep 'hold secrets' "$folder/log" || die "it does not say what it keeps"
expect "after the removal" "$(asked)" $'disable --now understudy\ndaemon-reload'
[ ! -e "$folder/usr/bin/understudy" ] || die "the program is still there"
[ -e "$folder/var/lib/understudy/journal" ] && [ -e "$folder/etc/understudy/understudy.yaml" ] || die "the state or the settings are gone"
