#!/usr/bin/env bash
# csi-parts.sh OUT CSI_ADDONS_VERSION PROVISIONER_VERSION ROOK_VERSION - build into OUT, with the ordinary go client:
#   csi-addons-manager, csi-addons-sidecar   the real ones, and the manager's CRDs in crd/
#   csi-provisioner, csi-resizer             the real external-provisioner and external-resizer
#   csi-snapshotter, snapshot-controller     the real ones of external-snapshotter, and their CRDs in crd/
#   crd/rook.yaml                            Rook's types of a mirrored pool and of its daemon; who fills them in is the tests' business
#   csi-driver                               our own, of machinery/csi-driver, in ceph-csi's place
# Measured on 2 cores with a warm module proxy: 4 min, 330 MB. What is built already is kept; a changed csi-driver takes 2 s.
set -euo pipefail
here=$(cd "$(dirname "$0")/.." && pwd)
# Released with the provisioner and built with its dependencies, so that they share nearly all of its packages.
RESIZER=v1.14.0 SNAPSHOTTER=v8.3.0
sig=github.com/kubernetes-csi
driver() { cat "$here"/machinery/csi-driver/{*.go,go.mod,go.sum} - <<<"$RESIZER $SNAPSHOTTER" | sha256sum | cut -c1-16; }
[ "${1:-}" != driver ] || { driver; exit 0; } # for parts.sh
out=${1:?usage: csi-parts.sh OUT CSI_ADDONS_VERSION PROVISIONER_VERSION ROOK_VERSION} addons=$2 provisioner=$3 rook=$4
mkdir -p "$out"; out=$(cd "$out" && pwd)
work=$(mktemp -d); trap 'rm -rf "$work"' EXIT

# build MODULE VERSION MORE NAME=PACKAGE...: in a throw-away module that has MODULE's own requirements and replacements, and the lines MORE.
build() {
  local module=$1 version=$2 more=$3 p mod began; shift 3
  mkdir "$work/$version"; cd "$work/$version"
  go mod download -json "$module@$version" >"$work/download" || { cat "$work/download" >&2; return 1; }
  mod=$(sed -n 's/.*"GoMod": "\(.*\)",/\1/p' "$work/download")
  { echo "module understudy.invalid/parts"; grep -E '^(go|toolchain) ' "$mod"; echo "require $module $version"; echo "$more"
    sed -n '/^replace (/,/^)/p; /^replace [^(]/p' "$mod"; } >go.mod
  { printf '//go:build tools\n\npackage tools\n\nimport (\n'; for p in "$@"; do printf '\t_ "%s"\n' "${p#*=}"; done; echo ')'; } >tools.go
  # Upstream's own go.sum vouches for a dependency that the checksum database does not list.
  install -m 644 "$(sed -n 's/.*"Dir": "\(.*\)",/\1/p' "$work/download")/go.sum" go.sum
  go mod tidy >/dev/null 2>"$work/tidy.log" || { tail -20 "$work/tidy.log" >&2; return 1; }
  for p in "$@"; do
    began=$SECONDS
    CGO_ENABLED=0 go build -mod=mod -trimpath -ldflags "-s -w" -o "$out/${p%%=*}" "${p#*=}"
    echo "csi-parts: ${p%%=*} in $((SECONDS - began)) s"
  done
}

if [ "$(cat "$out/addons.txt" 2>/dev/null)" != "$addons" ]; then
  module=github.com/csi-addons/kubernetes-csi-addons
  build $module "$addons" "" csi-addons-manager=$module/cmd/manager csi-addons-sidecar=$module/sidecar
  rm -rf "$out/crd" "$out/rook.txt" "$out/provisioner.txt"; mkdir "$out/crd"
  install -m 644 "$(sed -n 's/.*"Dir": "\(.*\)",/\1/p' "$work/download")"/config/crd/bases/*.yaml "$out/crd/"
  echo "$addons" >"$out/addons.txt"
fi
if [ "$(cat "$out/provisioner.txt" 2>/dev/null)" != "$provisioner $RESIZER $SNAPSHOTTER" ]; then
  build $sig/external-provisioner/v5 "$provisioner" "require $sig/external-resizer $RESIZER
require $sig/external-snapshotter/v8 $SNAPSHOTTER" \
    csi-provisioner=$sig/external-provisioner/v5/cmd/csi-provisioner csi-resizer=$sig/external-resizer/cmd/csi-resizer \
    csi-snapshotter=$sig/external-snapshotter/v8/cmd/csi-snapshotter snapshot-controller=$sig/external-snapshotter/v8/cmd/snapshot-controller
  install -m 644 "$(go list -m -f '{{.Dir}}' $sig/external-snapshotter/client/v8)"/config/crd/snapshot.*.yaml "$out/crd/"
  echo "$provisioner $RESIZER $SNAPSHOTTER" >"$out/provisioner.txt"
fi
if [ "$(cat "$out/rook.txt" 2>/dev/null)" != "$rook" ]; then
  go mod download -json "github.com/rook/rook@$rook" >"$work/download" || { cat "$work/download" >&2; exit 1; }
  awk -v RS='---\n' '/\n  name: ceph(blockpools|rbdmirrors)\.ceph\.rook\.io\n/ { printf "---\n%s", $0 }' \
    "$(sed -n 's/.*"Dir": "\(.*\)",/\1/p' "$work/download")/deploy/examples/crds.yaml" >"$out/crd/rook.yaml"
  echo "$rook" >"$out/rook.txt"
fi
cd "$here/machinery/csi-driver"
CGO_ENABLED=0 go build -trimpath -ldflags "-s -w" -o "$work/csi-driver" .
# A lab may be running the old one.
mv "$work/csi-driver" "$out/csi-driver.new"; mv "$out/csi-driver.new" "$out/csi-driver"
echo "csi-addons $addons external-provisioner $provisioner rook $rook driver $(driver)" >"$out/versions.txt"
