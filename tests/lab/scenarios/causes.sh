# causes.sh - Nexus at a fails while its site is up. An operator does only what `status` says, until users download an old artifact and
# upload a new one. The daemon has the settings that `init` writes. The faults, in the order in which they are named:
#
#   full       the volume fills up
#   memory     the memory limit is too small
#   image      the image cannot be pulled
#   node       no node fits the pod
#   read-only  an administrator sets the read-only mode
#   ingress    the Service leads to no pod
#   empty      the claim is deleted with its volume, and Nexus is installed again. It ends at b, so name it last
# shellcheck shell=bash disable=SC2154,SC2034 # the variables are those of tests/lab/lab

causes() { # FAULT...
  local fault
  for fault in "$@"; do declare -F "break_by_${fault//-/_}" >/dev/null || die "no fault $fault: full memory image node read-only ingress empty"; done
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
  for fault in "$@"; do
    slowly 240 "a is up" seen '.verdict == "Up"'
    from_record=$(newest)
    announce "fault: $fault"
    "break_by_${fault//-/_}"
    slowly 300 "users upload to $serving" uploads_at "$serving" "causes/$fault"
    expect "they get the old artifact" comes_from "$serving" first/1
    slowly 180 "the outage has ended" seen 'all(.alerts[]?; .kind != "outage")'
    expect "it has ended only once" test "$(records '.record == "alert_resolved" and .kind == "outage"' | grep -c .)" = 1
  done
  journal_verifies
}

advises() { # WORDS-OF-THE-CAUSE ACT
  slowly 300 "status says \"$1\", and advises $2" seen ".protection | (.outage.cause // \"\" | contains(\"$1\")) and .action.act.name == \"$2\""
  understudy_ status >&2 || true
}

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
  if ! silent kubectl_at a -n "$namespace" wait --for=jsonpath='{.status.capacity.storage}'=2Gi --timeout=90s "pvc/$claim"; then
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
