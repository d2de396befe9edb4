#!/usr/bin/env bash
# by-hand.sh - a failover in the lab as a script: the steps of the daemon with kubectl, rbd, nsupdate
# and curl, polling once a second. `lab measure` compares the daemon with it.
#
#   by-hand.sh blocklist|stop     how the local rbd-mirror is kept from the image: its client is refused by the OSDs, or the
#                                 daemon is stopped as an orchestrator does it, with SIGTERM, and SIGKILL after 30 s
#
# A line on stdout for each step that ended: its name, and when (milliseconds since 1970). `lab measure` runs it at `us` and gives it:
# LAB, NAMESPACE, PAIR, IMAGE, CLAIM, NAME, PORT, ADDRESS_B, NAMESERVER, MIRROR_PID.
set -euo pipefail

quiesce=$1 us=$LAB/us work=$(mktemp -d); trap 'rm -rf "$work"' EXIT
a() { kubectl --kubeconfig "$us/secrets/a.kubeconfig" --request-timeout=4s "$@"; }
b() { kubectl --kubeconfig "$us/secrets/b.kubeconfig" "$@"; }
ceph_b() { local program=$1; shift; "$program" -c "$LAB/ceph/b/ceph.conf" --name client.understudy --keyring "$us/secrets/understudy.keyring" "$@"; }
each_second() { until "$@"; do sleep 1; done; } # COMMAND...
over() { echo "$1 $((${EPOCHREALTIME/[.,]/} / 1000))"; } # STEP
# An object as another cluster takes it.
bare() { b create --dry-run=client --validate=false -o json -f "$1" | jq 'del(.status, .spec.claimRef.uid, .spec.claimRef.resourceVersion)
  | .metadata |= (del(.uid, .resourceVersion, .creationTimestamp, .managedFields, .finalizers, .generation, .ownerReferences)
    | if .annotations then .annotations |= with_entries(select(.key | startswith("pv.kubernetes.io/b") or startswith("kubectl") | not)) else . end)'; }
watchers() { ceph_b rbd status "rbd/$IMAGE" --format json | jq -r '.watchers[]?.address'; }
unwatched() { [ -z "$(watchers)" ]; }

a -n "$NAMESPACE" delete nexus "$PAIR" --wait=false >&2 || echo "a does not answer" >&2
over fence
ceph_b rbd snap ls --all "rbd/$IMAGE" >&2
over consistency-point
for object in secret pv pvc; do bare "$us/bundle/$object.yaml" | b apply -f - >&2; done
over restore
bound() { [ "$(b -n "$NAMESPACE" get pvc "$CLAIM" -o jsonpath='{.status.phase}')" = Bound ]; }
each_second bound
over bound
if [ "$quiesce" = blocklist ]; then
  for address in $(watchers); do ceph_b ceph osd blocklist add "$address" 3600 >&2; done
else
  kill "$MIRROR_PID"
  for _ in {1..30}; do kill -0 "$MIRROR_PID" 2>/dev/null || break; sleep 1; done
  kill -KILL "$MIRROR_PID" 2>/dev/null || true
fi
each_second unwatched
over quiesce
ceph_b rbd mirror image promote --force "rbd/$IMAGE" >&2
ceph_b rbd info "rbd/$IMAGE" --format json | jq -e .mirroring.primary >&2
over promote
ceph_b rbd snap create --no-progress "rbd/$IMAGE@by-hand" >&2
over undo-point
bare "$us/nexus.yaml" | b apply -f - >&2
running() { curl -s -f -m 2 "http://$ADDRESS_B:$PORT/service/rest/v1/status"; }
each_second running
over deploy
head -c 1000 /dev/urandom >"$work/nonce"
nonce=repository/dr-canary/by-hand/$RANDOM$RANDOM
curl -sS -f -m 10 -u admin:admin123 -T "$work/nonce" "http://$ADDRESS_B:$PORT/$nonce" >&2
comes() { curl -s -f -m 10 -u admin:admin123 -o "$work/came" "http://$1:$PORT/$nonce" && cmp -s "$work/nonce" "$work/came"; } # HOST
each_second comes "$ADDRESS_B"
over verify
nsupdate -y "hmac-sha256:understudy:$(cat "$us/secrets/tsig")" >&2 <<UPDATE
server $NAMESERVER
zone ${NAME#*.}
update delete $NAME. A
update add $NAME. 2 A $ADDRESS_B
send
UPDATE
over route-0
leads() { [ "$(dig +short +norecurse "@$NAMESERVER" "$NAME" A)" = "$ADDRESS_B" ]; }
each_second leads
each_second comes "$NAME"
over route-check
