#!/usr/bin/env bash
# ceph-parts.sh DIR SUITE - unpacks the Ceph of a Debian release into DIR, with its libraries and its Python. DIR/bin has the programs.
#
# Nothing is installed, so two releases can lie side by side. Each program is patched to use the loader and the libraries in DIR:
# unlike a chroot, that works in every namespace of the lab. Needs apt and patchelf.
set -euo pipefail

dir=${1:?usage: ceph-parts.sh DIR SUITE} suite=${2:?usage: ceph-parts.sh DIR SUITE}
root=$dir/root apt=$dir/apt
rm -rf "$dir"; mkdir -p "$root" "$dir/bin" "$apt"/{lists,archives}/partial

echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] ${DEBIAN_MIRROR:-http://deb.debian.org/debian} $suite main" >"$apt/sources"
: >"$apt/status"
private_apt() {
  apt-get -qq -o Dir::Etc::SourceList="$apt/sources" -o Dir::Etc::SourceParts=- -o Dir::State="$apt" -o Dir::State::status="$apt/status" \
    -o Dir::Cache="$apt" -o APT::Sandbox::User=root -o Acquire::Retries=3 -o Acquire::Languages=none "$@"
}
private_apt update
private_apt install -y --download-only --no-install-recommends ceph-mon ceph-mgr ceph-osd ceph-common rbd-mirror rbd-fuse python3-rbd
printf '%s\0' "$apt"/archives/*.deb | xargs -0 -I '{}' dpkg-deb -x '{}' "$root"
rm -rf "$apt" "$root"/usr/share/{doc,man,locale}

arch=$(uname -m)-linux-gnu
lib=$root/usr/lib/$arch
loader=$(find "$root" -type f -path "*/$arch/ld-linux*")
python=$(readlink -f "$root/usr/bin/python3")
# A program's RPATH holds for all that it loads, unless a library has a path of its own.
while read -r file; do
  [ -z "$(patchelf --print-rpath "$file" 2>/dev/null)" ] || patchelf --remove-rpath "$file"
done < <(find "$lib" "$root/usr/lib/python3" -type f -name '*.so*' -exec grep -lF "/usr/lib/$arch/ceph" {} +)
for file in "$python" "$root"/usr/bin/{ceph-{mon,mgr,osd,authtool},monmaptool,rados,rbd,rbd-mirror,rbd-fuse}; do
  patchelf --set-interpreter "$loader" "$file"
  patchelf --force-rpath --set-rpath "$lib/ceph:$lib:$root/lib/$arch" "$file"
done
sed -i "1s|.*|#!$python|" "$root/usr/bin/ceph"
# ceph-mgr cannot load the bcrypt of Debian 13, and then loads no module at all. Only the dashboard needs it.
sed -i '/^import bcrypt$/d' "$root/usr/share/ceph/mgr/mgr_util.py"
# With Python 3.13, ceph-mgr crashes when librbd reports the progress of an `rbd task`, such as the removal of an image from the trash.
sed -i 's/on_progress=partial(self.progress_callback, task)/on_progress=None/' "$root/usr/share/ceph/mgr/rbd_support/task.py"
# At its start ceph-mgr loads every module that it finds, used or not.
rm -rf "$root"/usr/share/ceph/mgr/{alerts,influx,insights,localpool,mirroring,osd_perf_query,osd_support,prometheus,restful,selftest} \
  "$root"/usr/share/ceph/mgr/{snap_schedule,stats,telegraf,test_orchestrator,zabbix}
# Debian does this when it installs. Without it each start of `ceph`, and of each module of ceph-mgr, compiles all that it imports.
"$python" -m compileall -q "$root"/usr/lib/python3* "$root/usr/share/ceph/mgr"

ln -s "$root"/usr/bin/{python3,ceph,ceph-authtool,monmaptool,rados,rbd,rbd-mirror,rbd-fuse} "$dir/bin"
for daemon in ceph-mon ceph-mgr ceph-osd; do
  cat >"$dir/bin/$daemon" <<WRAPPER
#!/bin/sh
PYTHONHOME='$root/usr' exec '$root/usr/bin/$daemon' --plugin-dir '$lib/ceph' --erasure-code-dir '$lib/ceph/erasure-code' \\
  --osd-class-dir '$lib/rados-classes' --mgr-module-path '$root/usr/share/ceph/mgr' "\$@"
WRAPPER
  chmod +x "$dir/bin/$daemon"
done
"$dir/bin/ceph" --version >"$dir/version.txt"
# Marks the directory as complete, and as outdated when this script changes.
cp "$0" "$dir/made-by.sh"
