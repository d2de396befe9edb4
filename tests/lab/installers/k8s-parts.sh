#!/usr/bin/env bash
# k8s-parts.sh OUT KUBERNETES_VERSION - builds Kubernetes (kube-apiserver, kube-controller-manager, kube-scheduler, kubectl, kubelet,
# kube-proxy) and etcd from their Go modules into OUT/bin. parts.sh uses it where conda-forge has no build.
# Nothing is vendored: throw-away modules require them by version.
# OUT/versions.txt is written last, so that an interrupted build is taken up again (from Go's own build cache).
set -euo pipefail
out=${1:?usage: k8s-parts.sh OUT KUBERNETES_VERSION} ver=$2 etcd=v3.6.8
mkdir -p "$out/bin"; out=$(cd "$out" && pwd)
work=$(mktemp -d); trap 'rm -rf "$work"' EXIT

# Kubernetes publishes its staging modules (k8s.io/api, k8s.io/client-go, ...) as v0.MINOR.PATCH beside itself.
mkdir "$work/kubernetes"; cd "$work/kubernetes"
mod=$(go mod download -json "k8s.io/kubernetes@$ver" | sed -n 's/.*"GoMod": "\(.*\)",/\1/p')
staging=v0.${ver#v1.}
{ echo "module lab.invalid/kubernetes"; grep -E '^go ' "$mod"
  echo "require k8s.io/kubernetes $ver"
  sed -n 's#^\t*\(replace \)\{0,1\}\(k8s\.io/[a-z0-9-]*\) => \./staging.*#replace \2 => \2 '"$staging"'#p' "$mod"
} >go.mod
cat >tools.go <<'GO'
//go:build tools

package tools

import (
	_ "k8s.io/kubernetes/cmd/kube-apiserver"
	_ "k8s.io/kubernetes/cmd/kube-controller-manager"
	_ "k8s.io/kubernetes/cmd/kube-proxy"
	_ "k8s.io/kubernetes/cmd/kube-scheduler"
	_ "k8s.io/kubernetes/cmd/kubectl"
	_ "k8s.io/kubernetes/cmd/kubelet"
)
GO
go mod tidy >/dev/null 2>"$work/tidy.log" || { tail -20 "$work/tidy.log" >&2; exit 1; }
for p in kube-apiserver kube-controller-manager kube-scheduler kubectl kubelet kube-proxy; do
  t0=$SECONDS
  echo "k8s-parts: building $p $ver"
  # as upstream's own build does: the version is stamped at link time
  v="-X k8s.io/component-base/version.gitVersion=$ver -X k8s.io/component-base/version.gitMajor=1 -X k8s.io/component-base/version.gitMinor=$(echo "$ver" | cut -d. -f2)"
  CGO_ENABLED=0 go build -mod=mod -trimpath -ldflags "-s -w $v" -o "$out/bin/$p" "k8s.io/kubernetes/cmd/$p"
  echo "k8s-parts: $p $ver in $((SECONDS - t0)) s"
done

mkdir "$work/etcd"; cd "$work/etcd"; t0=$SECONDS
printf 'module lab.invalid/etcd\n\ngo 1.27\n' >go.mod
cat >main.go <<'GO'
// The etcd server's documented entry point: its own main lives in a module that is not published as a library.
package main

import (
	"os"

	"go.etcd.io/etcd/server/v3/etcdmain"
)

func main() { etcdmain.Main(os.Args) }
GO
go get "go.etcd.io/etcd/server/v3@$etcd" >/dev/null 2>"$work/etcd.log" && go mod tidy >/dev/null 2>>"$work/etcd.log" || { tail -20 "$work/etcd.log" >&2; exit 1; }
CGO_ENABLED=0 go build -mod=mod -trimpath -ldflags "-s -w" -o "$out/bin/etcd" .
echo "k8s-parts: etcd $etcd in $((SECONDS - t0)) s"

echo "kubernetes $ver" >"$out/versions.txt"
