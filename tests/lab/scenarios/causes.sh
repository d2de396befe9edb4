# causes.sh - Nexus at a fails while its site is up. An operator does only what `status` says, until users download an old artifact and
# upload a new one. The daemon has the settings that `init` writes. The faults, in the order in which they are named:
#
#   full       the volume fills up
#   memory     the memory limit is too small
#   image      the image cannot be pulled
#   node       no node fits the pod
#   read-only  an administrator sets the read-only mode
#   ingress    the Service leads to no pod
#   link       b and the daemon cannot reach Ceph at a. Users notice nothing, until a backup sets the read-only mode
#   liveness   the liveness probe ends Nexus before it has started
#   mount      the CSI driver on the node does not answer, so the volume cannot be mounted
#   blobs      the blob store of the users loses its permissions
#   jvm        the JVM hangs
#   empty      the claim is deleted with its volume, and Nexus is installed again. It ends at b, so name it last
# shellcheck shell=bash disable=SC2154,SC2034 # the variables are those of tests/lab/lab

causes() { # FAULT...
  local fault
  for fault in "$@"; do declare -F "break_by_${fault//-/_}" >/dev/null || die "no fault $fault: full memory image node read-only ingress link liveness mount blobs jvm empty"; done
  LAB_VOLUME=1Gi LAB_GRACE=15 LAB_TAKEOVER=clone up_sites
  scenario="causes $*"
  touch "$LAB/spent"
  noted faults_and_remedies "$@"
}

faults_and_remedies() { # FAULT...
  local fault serving=a
  run_init
  start_daemon
  soon 120 "the artifact of init is in the sample" is_sampled first/1
  for fault in "$@"; do play_fault "$fault"; done
  journal_verifies
}

play_fault() { # FAULT
  slowly 240 "a is up" seen '.verdict == "Up"'
  from_record=$(newest)
  announce "fault: $1"
  "break_by_${1//-/_}"
  slowly 300 "users upload to $serving" uploads_at "$serving" "causes/$1"
  expect "they get the old artifact" comes_from "$serving" first/1
  slowly 180 "the outage has ended" seen 'all(.alerts[]?; .kind != "outage")'
  expect "it has ended only once" test "$(records '.record == "alert_resolved" and .kind == "outage"' | grep -c .)" = 1
}

advises() { # WORDS-OF-THE-CAUSE ACT
  slowly 300 "status says \"$1\", and advises $2" seen ".protection | (.outage.cause // \"\" | contains(\"$1\")) and .action.act.name == \"$2\""
  is_alerted
  understudy_ status >&2 || true
}

# An outage has its alert only after the hold-down.
is_alerted() { slowly 120 "the outage has its alert" seen 'any(.alerts[]?; .kind == "outage")'; }

offers_no_failover() { expect "no failover is offered" seen '.protection.offers_force != true'; }

# Types the kubectl command of the advice.
type_kubectl() {
  local words
  words=$(understudy_ status --json | jq -r '.view.pairs[0].protection.advice | capture("`kubectl (?<words>[^`]*)`").words')
  expect "typed: kubectl $words" eval "kubectl_at a $words"
}

set_values() { # JSON
  expect "the resource is changed" kubectl_at a -n "$namespace" patch "$(kubectl_at a -n "$namespace" get nexus -o name)" --type merge \
    -p "{ \"spec\": { \"helmValues\": $1 } }"
}

# A StatefulSet replaces no pod that is not ready.
undo_values() { # JSON TEXT-OF-THE-FAULT
  set_values "$1"
  soon 60 "the operator has applied that" eval "kubectl_at a -n $namespace get statefulset -o json | jq -e '.items[0].spec | tojson | contains(\"$2\") | not'"
  type_kubectl
}

# A little space can become free on a full volume. Nexus then works for a while, and the outage rightly ends and begins again.
# Fails if the file system has not grown after 90 s.
stays_full_until_it_grows() {
  local end=$((SECONDS + 90))
  until silent kubectl_at a -n "$namespace" wait --for=jsonpath='{.status.capacity.storage}'=2Gi --timeout=2s "pvc/$claim"; do
    [ "$SECONDS" -lt "$end" ] || return 1
    # The limit keeps this from filling a file system that has just grown.
    on_volume a 'dd if=/dev/zero bs=1k count=16384 >>rest; sync -f .' 2>/dev/null || true
  done
}

break_by_full() {
  # shellcheck disable=SC2016 # it runs on the node
  expect "the volume is 95 % full" on_volume a 'fallocate -l $(($(stat -f -c "(%a - %b / 20) * %S" .))) ballast'
  slowly 120 "a warning has the command" pager_received page "patch pvc $claim"
  expect "users still upload" upload causes/nearly-full
  on_volume a 'dd if=/dev/zero of=rest bs=64k; sync -f .' 2>/dev/null || true
  advises "its volume is full" enlarge_volume
  offers_no_failover
  type_kubectl
  soon 120 "the volume has grown" eval "kubectl_at a get pv $(volume a) -o json | jq -e '.spec.capacity.storage != \"1Gi\"'"
  # Without CAP_SYS_RESOURCE a file system grows only when it is mounted again.
  if ! stays_full_until_it_grows; then
    expect "status says what to do then" status_shows "stop Nexus, and start it once its volume is detached"
    remounts a
  fi
  slowly 300 "Nexus has recovered, or a restart is advised" seen '.verdict == "Up" or .protection.action.act.name == "restart_nexus"'
  understudy_ status >&2 || true
  silent seen '.verdict == "Up"' || type_kubectl
}

break_by_memory() {
  set_values '{ "statefulset": { "container": { "resources": { "requests": { "memory": "200Mi" }, "limits": { "memory": "200Mi" } } } } }'
  advises "lack of memory" raise_memory
  offers_no_failover
  undo_values '{ "statefulset": { "container": { "resources": null } } }' 200Mi
}

break_by_image() {
  set_values '{ "global": { "images": { "nexus": { "tag": "missing" } } }, "statefulset": { "container": { "pullPolicy": "Never" } } }'
  advises "cannot pull" repair_service
  offers_no_failover
  undo_values '{ "global": { "images": { "nexus": { "tag": "1" } } } }' :missing
}

break_by_node() {
  local node; node=$(kubectl_at a get node -o name)
  expect "the node is cordoned" kubectl_at a cordon "$node"
  expect "the pod is deleted" kubectl_at a -n "$namespace" delete pod --all
  advises "No node at gz" repair_service
  expect "the node is freed" kubectl_at a uncordon "$node"
}

break_by_read_only() {
  expect "the mode is set" nexus_at a read-only/freeze -X POST
  advises "read-only mode" end_read_only
  offers_no_failover
  expect "the mode is ended" nexus_at a read-only/release -X POST
}

break_by_ingress() {
  set_values '{ "service": { "nexus": { "targetPort": 8099 } } }'
  advises "works in its pod" repair_ingress
  set_values '{ "service": { "nexus": { "targetPort": 8081 } } }'
}

break_by_link() {
  # Ceph listens on 3300 and from 6800 on. Each side of the mirror connects to the other.
  expect "the packets of Ceph are dropped" at hub nft -f - <<'RULES'
table bridge storage {
  chain forward {
    type filter hook forward priority 1;
    tcp dport { 3300, 6800-7568 } oifname "a" drop
    tcp dport { 3300, 6800-7568 } iifname "a" drop
  }
}
RULES
  slowly 240 "an alert names the link" seen 'any(.alerts[]?; .kind == "stale_copy" and .subject == "link")'
  expect "its repair is advised" seen '.protection | .state == "at_risk" and .action.act.name == "repair_storage_link"'
  expect "users upload meanwhile" uploads_at a causes/link-cut
  expect "no outage was reported" test -z "$(records '.record == "alerted" and .alert.kind == "outage"')"
  understudy_ status >&2 || true
  understudy_ why >&2 || true
  break_by_read_only
  expect "the link is repaired" at hub nft delete table bridge storage
  slowly 240 "the alert of the link has ended" seen 'all(.alerts[]?; .subject != "link")'
}

break_by_liveness() {
  set_values '{ "statefulset": { "container": { "terminationGracePeriod": 5 }, "startupProbe": { "path": "" },
    "livenessProbe": { "periodSeconds": 2, "failureThreshold": 2 } } }'
  advises "fails its liveness probe" relax_probe
  offers_no_failover
  undo_values '{ "statefulset": { "container": { "terminationGracePeriod": 15 }, "startupProbe": { "path": "/" }, "livenessProbe": null } }' \
    'failureThreshold\":2,'
}

break_by_mount() {
  # The kubelet needs the driver to unmount, too.
  stop_nexus_and_detach a
  send_signal STOP a/driver
  start_stopped_nexus a
  advises "cannot mount a volume" repair_mount
  send_signal CONT a/driver
}

break_by_blobs() {
  expect "the directory loses its permissions" on_volume a 'chmod 0 blobs/default/content'
  expect "an upload fails" is_not_served upload causes/refused
  advises "blobs/default" repair_blob_store
  offers_no_failover
  expect "the error is shown with its time" seen '.protection.first_error | (.text | contains("blobs/default")) and .wall_ms > 0'
  expect "the permissions are given back" on_volume a 'chmod 2775 blobs/default/content'
}

break_by_jvm() {
  send_signal STOP a/nexus
  advises "hangs" restart_nexus
  expect "no error of an earlier outage is shown" seen '.protection | .first_error == null and .errors == null'
  type_kubectl
}

break_by_empty() {
  local resource=$LAB/run/resource.json
  expect "the volume gets the policy Delete" set_reclaim_policy Delete
  slowly 200 "b holds a recovery point" eval 'rbd_at b ls rbd | grep -E "^understudy-held-.*-[0-9]{13}"'
  kubectl_at a -n "$namespace" get nexus -o json | jq '.items[0] | { apiVersion, kind, spec, metadata: (.metadata | { name, namespace }) }' >"$resource"
  expect "Nexus is deleted" kubectl_at a delete -f "$resource"
  expect "and its claim" kubectl_at a -n "$namespace" delete volumereplication,pvc --all --timeout 200s
  expect "Nexus is installed again" kubectl_at a create -f "$resource"
  slowly 400 "status names the empty Nexus, and offers the failover" \
    seen '.protection | (.outage.cause // "" | contains("an empty Nexus")) and .order.order == "failover"'
  never 45 "an end of the outage" '.record == "alert_resolved" and .kind == "outage"'
  type_next
  serving=b
}
