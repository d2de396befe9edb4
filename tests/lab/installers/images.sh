#!/usr/bin/env bash
# images.sh OUT NEXUS - builds the lab's container images from this machine's programs, as archives that containerd imports:
#   OUT/pause.tar   lab/pause:1, the sandbox of every pod
#   OUT/nexus.tar   lab/nexus:1, with the Nexus in the folder NEXUS. Like Alauda's image it has BusyBox and curl, but no bash and no nc.
#                   Java is process 1 and runs as user 200; the data is in /nexus-data. `admin` has the password admin123.
# They are built again only when this script or Nexus has changed.
set -euo pipefail
out=${1:?usage: images.sh OUT NEXUS} nexus=$2
made_from=$({ echo "$nexus"; cat "$0" "$(dirname "$0")/../machinery/nexus-lab.sh"; } | sha256sum)
[ "$(cat "$out/made-from" 2>/dev/null)" != "$made_from" ] || exit 0
rm -f "$out/made-from"; mkdir -p "$out"
work=$(mktemp -d "$out/work.XXXXXX"); trap 'rm -rf "$work"' EXIT
root=$work/root

archive() { # NAME CONFIG: $root as an image of one layer
  tar -C "$root" -cf "$work/layer.tar" .
  printf '{"architecture":"%s","os":"linux","config":%s,"rootfs":{"type":"layers","diff_ids":["sha256:%s"]}}' \
    "$(dpkg --print-architecture)" "$2" "$(openssl sha256 -r "$work/layer.tar" | cut -c1-64)" >"$work/config.json"
  printf '[{"Config":"config.json","RepoTags":["lab/%s:1"],"Layers":["layer.tar"]}]' "$1" >"$work/manifest.json"
  tar -C "$work" -cf "$out/$1.tar" manifest.json config.json layer.tar
}
libraries() { # PROGRAM...
  local library
  while read -r library; do
    case $library in
      "${java:-/nowhere}"/*) ;;
      /lib*/* | /usr/lib*/*) cp -L --parents "$library" "$root" ;;
      # Such as the libstdc++ of a newer GCC. The image has no ld.so.conf that would name its folder.
      /*) install -D -t "$root/usr/lib" "$library" ;;
    esac
  done < <({ ldd "$@" 2>/dev/null || true; } | awk '$NF ~ /^\(0x/ { print $(NF - 1) }' | sort -u)
}

umask 022
mkdir -p "$root"/{bin,etc,tmp}; chmod 1777 "$root/tmp"
# Debian's BusyBox runs its applets without a link, so nc is renamed in its table of applets.
LC_ALL=C sed 's/\x00nc\x00netstat\x00/\x00nd\x00netstat\x00/' "$(command -v busybox)" >"$root/bin/busybox"; chmod 755 "$root/bin/busybox"
libraries "$root/bin/busybox"
for applet in $("$root/bin/busybox" --list | grep -vx busybox); do ln -s busybox "$root/bin/$applet"; done
[ ! -L "$root/bin/nc" ] || { echo "images: this BusyBox still has nc" >&2; exit 1; }
archive pause '{"Entrypoint":["/bin/sleep","2147483647"]}'

java=$("$(dirname "$0")/../machinery/nexus-lab.sh" java-home)
mkdir -p "$root"/{opt/java,usr/bin,nexus-data}
tar -C "$java" -ch --ignore-failed-read --exclude=src.zip --exclude=ct.sym bin/java lib conf 2>/dev/null | tar -C "$root/opt/java" -x
cp -r "$nexus" "$root/opt/nexus"; cp -r "$nexus-seed" "$root/opt/seed"; chmod -R a+rX "$root/opt"
cp /usr/bin/curl "$root/usr/bin/"
libraries /usr/bin/curl "$java"/lib/{server/libjvm,libzip,libnet}.so
chown 200:200 "$root/nexus-data"
echo 'nexus:x:200:200::/nexus-data:/bin/sh' >"$root/etc/passwd"
cat >"$root/opt/start" <<START
#!/bin/sh
cd /opt/nexus
[ -e /nexus-data/db ] || cp -r /opt/seed/. /nexus-data/
mkdir -p /nexus-data/log /nexus-data/tmp
exec /opt/java/bin/java $("$(dirname "$0")/../machinery/nexus-lab.sh" arguments "$nexus" /nexus-data | sed "s|$nexus|/opt/nexus|g" | paste -sd' ')
START
chmod 755 "$root/opt/start"
archive nexus '{"User":"200:200","Env":["PATH=/usr/bin:/bin"],"Cmd":["/opt/start"]}'
echo "$made_from" >"$out/made-from"
