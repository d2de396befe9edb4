#!/usr/bin/env bash
# go-parts.sh OUT MODULE@VERSION PROGRAM [FOLDER] - builds cmd/PROGRAM of a Go module into OUT, and copies the module's FOLDER beside it.
# It builds in the module's own source, so that its replacements and its go.sum apply. A program that is already built is kept.
set -euo pipefail
out=${1:?usage: go-parts.sh OUT MODULE@VERSION PROGRAM [FOLDER]} module=$2 program=$3 folder=${4:-}
[ ! -x "$out/$program" ] || exit 0
mkdir -p "$out"; out=$(cd "$out" && pwd)

found=$(go -C "$out" mod download -json "$module") || { echo "$found" >&2; exit 1; }
source=$(sed -n 's/.*"Dir": "\(.*\)",/\1/p' <<<"$found")
[ -z "$folder" ] || cp -r --no-preserve=mode "$source/$folder" "$out/"
CGO_ENABLED=0 go -C "$source" build -mod=readonly -trimpath -ldflags "-s -w" -o "$out/$program.new" "./cmd/$program"
mv "$out/$program.new" "$out/$program"
echo "go-parts: $program of $module in $SECONDS s"
