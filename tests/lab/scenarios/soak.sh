#!/usr/bin/env bash
# soak.sh UNDERSTUDY [MINUTES] - two replicas on a real API server, with the shortest periods and a token that is renewed each minute.
# Each token is valid for ten minutes. It fails if memory, open files, threads or child processes grow, or if a token was refused.
set -euo pipefail

program=$(realpath "${1:?usage: soak.sh UNDERSTUDY [MINUTES]}") minutes=${2:-60}
here=$(cd "$(dirname "$0")/.." && pwd)
eval "$("$here/parts.sh" env)"
work=$(mktemp -d "${TMPDIR:-/tmp}/ulab-XXXXXX"); echo $$ >"$work/owner"
export LAB_DIR=$work/k8s LAB_PARTS="etcd apiserver" LAB_HOST=127.0.0.77
pids=()
trap 'kill "${pids[@]}" 2>/dev/null; "$here/machinery/k8s-lab.sh" clean >/dev/null; rm -rf "$work"' EXIT
cd "$work"
umask 077

"$here/machinery/k8s-lab.sh" start site-b >/dev/null
admin=$("$here/machinery/k8s-lab.sh" kubeconfig site-b)
k() { kubectl --kubeconfig "$admin" "$@"; }
k create namespace understudy >/dev/null
k -n understudy create serviceaccount soak >/dev/null
k create clusterrolebinding soak --clusterrole cluster-admin --serviceaccount understudy:soak >/dev/null
k -n understudy create ingress shop --rule 'localhost/*=shop-gz:80' >/dev/null
renew() {
  k config view --raw --flatten --minify -o json |
    jq --arg token "$(k -n understudy create token soak --duration 10m)" '.users[0].user = { $token } | .contexts[0].context.namespace = "understudy"' >new.kubeconfig
  mv new.kubeconfig sh.kubeconfig
}
renew
head -c 32 /dev/urandom | base64 >key
mkdir www
for address in 127.0.0.78 127.0.0.79; do
  python3 -m http.server 18080 --bind $address --directory www >/dev/null 2>&1 & pids+=($!)
done

timers='period: 200ms, timeout: 190ms'
for replica in one two; do
  cat >$replica.yaml <<YAML
state: { file: $work/$replica }
here: sh
high_availability: { encryption_key: file:key }
sites:
  gz: { nexus: 127.0.0.78 }
  sh: { nexus: 127.0.0.79, cluster: { kubeconfig: sh.kubeconfig } }
self_checks: [{ name: own-api, kubernetes: standby, $timers }]
pairs:
  - name: shop
    url: http://localhost:18080/
    probes:
      - { name: web, http: { url: 'http://127.0.0.78:18080/' }, $timers }
      - { name: program, domain: service, exec: { command: [/bin/true] }, $timers }
    route:
      - switch:
          kind: kubernetes
          with: { kind: Ingress, object: understudy/shop, pointer: /spec/rules/0/http/paths/0/backend/service/name }
          from: shop-gz
          to: shop-sh
notify: [{ command: [/bin/true] }]
YAML
  "$program" check $replica.yaml >check.log || { cat check.log; exit 1; }
  UNDERSTUDY_REPLICA_NAME=$replica "$program" run --config $replica.yaml 2>$replica.log & pids+=($!)
done

# The least of five readings, because a probe under way has a socket or a child.
least() { for _ in 1 2 3 4 5; do "$@"; done | sort -n | head -1; }
count() { find "$1" -mindepth 1 -maxdepth 1 | wc -l; }
children() { pgrep -c -P "$1" || true; }
echo "minute replica anonymous-KiB files threads children state-KiB" | tee figures
for minute in $(seq "$minutes"); do
  sleep 60
  renew
  for n in 2 3; do
    pid=${pids[n]} replica=$([ "$n" = 2 ] && echo one || echo two)
    echo "$minute $replica $(awk '/^RssAnon/ { print $2 }' "/proc/$pid/status") $(least count "/proc/$pid/fd") $(least count "/proc/$pid/task")" \
      "$(least children "$pid") $(du -sk "$replica" | cut -f1)" | tee -a figures
  done
done

for replica in one two; do "$program" status --config $replica.yaml; done
if grep -il 'unauthorized' one.log two.log; then echo "a token was refused"; exit 1; fi
# The last third is compared with the middle third: in the first one, buffers reach their size.
awk -v minutes="$minutes" 'NR > 1 && $1 > minutes / 3 {
    third = $1 > 2 * minutes / 3
    for (column = 3; column <= 6; column++) if (!(($2, column, third) in least) || $column < least[$2, column, third]) least[$2, column, third] = $column
    replicas[$2]
  }
  END {
    for (replica in replicas) for (column = 3; column <= 6; column++) {
      before = least[replica, column, 0]; after = least[replica, column, 1]
      if (after > (column == 3 ? before * 1.05 : before + 1)) { print "column " column " of " replica " grew from " before " to " after; grew = 1 }
    }
    exit grew
  }' figures
echo "nothing grew"
