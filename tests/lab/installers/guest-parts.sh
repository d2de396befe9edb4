#!/usr/bin/env bash
# guest-parts.sh DIR SUITE - the kernel of a Debian release as DIR/vmlinuz, and DIR/initrd with its RBD client and BusyBox.
#
# Packages are unpacked, not installed. Needs apt, cpio and kmod.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
dir=${1:?usage: guest-parts.sh DIR SUITE} suite=${2:?usage: guest-parts.sh DIR SUITE}
work=$dir/work all=$dir/work/all ram=$dir/work/ram
rm -rf "$dir"; mkdir -p "$work"/{lists,archives}/partial "$ram"/{bin,modules}; : >"$work/status"

echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] ${DEBIAN_MIRROR:-http://deb.debian.org/debian} $suite main" >"$work/sources"
options=(-o Dir::Etc::SourceList="$work/sources" -o Dir::Etc::SourceParts=- -o Dir::State="$work" -o Dir::State::status="$work/status"
  -o Dir::Cache="$work" -o APT::Sandbox::User=root -o Acquire::Retries=3 -o Acquire::Languages=none)
apt-get -qq "${options[@]}" update
package=$(apt-cache "${options[@]}" depends linux-image-cloud-amd64 | awk '$1 == "Depends:" && $2 ~ /^linux-image-/ { print $2 }')
(cd "$work" && apt-get -qq "${options[@]}" download "$package" busybox-static)
for deb in "$work"/*.deb; do dpkg-deb -x "$deb" "$all"; done
[ -e "$all/lib/modules" ] || { rm -rf "${all:?}/lib"; ln -s usr/lib "$all/lib"; }

version=$(ls "$all/lib/modules")
depmod -b "$all" "$version"
# In the order in which they must be loaded. What is built in has no line.
modprobe -d "$all" -S "$version" -aD virtio_pci virtio_net crc32c_generic rbd | awk '$1 == "insmod" && !seen[$2]++ { print $2 }' |
  while read -r file; do
    xz -dcf "$file" >"$ram/modules/$(basename "$file" .xz)"
    basename "$file" .xz
  done >"$ram/modules/order"
find "$all" -type f -path '*/bin/busybox' -exec cp {} "$ram/bin" \;
install "$here/guest-init.sh" "$ram/init"
(cd "$ram" && find . | cpio --quiet -o -H newc) >"$dir/initrd"
cp "$all/boot/vmlinuz-$version" "$dir/vmlinuz"
rm -rf "$work"
echo "Linux $version" >"$dir/version.txt"
# Marks the directory as complete, and as outdated when these scripts change.
cat "$0" "$here/guest-init.sh" >"$dir/made-by.sh"
