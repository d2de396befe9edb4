# newcomer.sh - sets up a pair with `understudy init` and two administrators' kubeconfigs, then runs a drill, a takeover and a return.
# The daemon runs with the settings that `init` writes: no timer is shortened.
# shellcheck shell=bash

newcomer() { # [FILES]: how many files the volume holds beside Nexus' own
  local count=${1:-2000}
  [[ $count =~ ^[0-9]+$ ]] || die "not a number of files: $count"
  # ext4 has one inode for each 16 KiB.
  LAB_VOLUME=${LAB_VOLUME:-$((count / 60000 + 1))Gi} LAB_TAKEOVER=clone up_sites
  scenario=newcomer
  touch "$LAB/spent"
  noted first_day "$count"
}

first_day() { # FILES
  local processes before
  add_files "$1"
  processes=$(pod_processes a)
  follow_runbook
  start_manager
  lap
  admin_of_a=$LAB/manager/admin.kubeconfig run_init --drill
  lap init
  init_has_adapted
  before=$(objects_and_images b)
  start_daemon
  soon 240 "the pair is protected" is_protected
  lap "until the first recovery point"
  slowly 600 "the daemon has run the first drill by itself" recorded '.record == "run_ended"'
  expect "it succeeded" ended_well
  lap "drill $(durations)"
  soon 60 "it has left nothing at b" has_only b "$before"
  expect "it read the file system and a sample" report_shows 'all [0-9]+ files and directories can be read; [1-9][0-9]* of [0-9]+ blobs'
  expect "it has reached Nexus at the node port" report_shows "a request reached Nexus through Service with node port $port"
  expect "the copy is compared" seen '.copy.at_wall_ms != null and .copy.problem == null and .copy.state != "differs"'
  expect "preflight finds nothing broken" understudy_ preflight
  cat "$LAB/run/silent" >&2
  expect "a task frees the old canaries" eval "understudy_ preflight --json | grep -q 'a task compacts their blob store understudy-canaries'"
  lap preflight
  exports_follow_changes
  preflight_finds_obstacles
  accounts_are_renewed
  [ -z "${LAB_THROUGH_MANAGER:-}" ] || manager_fails_alone

  begin_writing
  soon 20 "recovery points left no process in the pod at a: it has $processes" has_processes a "$processes"
  first_outage "$1"
  first_return "$1"
  journal_verifies
  announce "with $1 files (steps in milliseconds):"; printf '%s\n' "${laps[@]}"
}

run_init() { # [ARGUMENTS...]
  local files=$LAB/newcomer
  expect "one command sets up the pair" at us "$programs/understudy" init "$files" --yes --apply \
    --active "gz=${admin_of_a:-$LAB/k8s/site-a/admin.kubeconfig}" --standby "sh=$LAB/k8s/site-b/admin.kubeconfig" \
    --ceph "gz=$LAB/ceph/a/ceph.conf" --ceph "sh=$LAB/ceph/b/ceph.conf" --address "sh=${address[b]}" \
    --tsig "$LAB/named/tsig" --notify "http://${address[users]}:8080/" "$@"
  cp "$LAB/run/silent" "$LAB/run/init.log"
  # As if it lay in /etc/understudy and /var/lib/understudy of a machine of its own.
  ln -sfn "$files/sh" "$LAB/us-newcomer"; daemon_dir=us-newcomer
  echo "state: { file: $files/state }" >>"$files/sh/understudy.yaml"
}

first_outage() { # FILES [COMMAND]: it runs before the approval
  local pod yes
  announce "a is killed"; lap; send_signal KILL a
  soon 240 "an approval is requested" recorded '.record == "requested"'
  lap "from the outage to the approval request"
  soon 600 "Nexus is ready at b" answered
  lap "from then until Nexus is ready at b"
  "${2:-true}"
  pod=$(pod_identity b) yes=$(now_ms)
  expect "an operator approves" approve_as_shown
  soon 120 "users upload to b" uploads_to b "$yes"
  lap "takeover $(durations)"
  laps+=("$(awk -v yes="$yes" -v b="${address[b]}" '$2 > yes && $3 == b { printf "%7.1f s", ($2 - yes) / 1000; exit }' "$numbers")  from the approval to the first upload at b")
  expect "users download from b what they had uploaded to a" comes_from b first/1
  expect "and what they upload now" eval 'upload newcomer/1 && comes_from b newcomer/1'
  expect "the volume at b has all $1 files" test "$(on_volume b "find $added -type f | wc -l")" = "$1"
  expect "the provisioner at b made it" is_provisioned b
  expect "it has the data pool of its class, if there is one" test \
    "$(rbd_at b info "$pool/$(image_of b)" --format json | jq -r '.data_pool // ""')" = "${LAB_DATA_POOL:-}"
  expect "the approval restarted no pod" test "$(pod_identity b)" = "$pod"
}

first_return() { # FILES
  expect "the helper lists the changes of the clone as rbd does" lists_changes
  announce "a is back"; lap
  old_site_is_back
  lap "until a is seen again"
  soon 240 "the report has the final loss" report_shows 'gz was read afterwards'
  lap "until the loss is final"
  returns_all "$1"
}
# A return falls back to slower ways in silence, so its success does not show that these work.
lists_changes() {
  local clone since op expected
  clone=rbd/$(image_of b)
  since=$(rbd_at b snap ls "$clone" --format json | jq -er '.[0].name') && rbd_at b snap create "$clone@listed" || return
  expected=$(rbd_at b diff --format json --rbd-concurrent-management-ops=128 --from-snap "$since" "$clone@listed" |
    jq -ec 'map({ offset, length }) | sort_by(.offset) | select(. != [])') || return
  for op in changes scan; do
    [ "$(at b python3 -B "$root/agent/clients/src/rbd/helper/operations.py" </dev/null -c "$LAB/ceph/b/ceph.conf" "$(rbd_at b info "$clone" --format json |
      jq -c --arg op $op --arg since "$since" '{ $op, $since, at: "listed", pool: "rbd", namespace: "", data_pool, id, prefix: .block_name_prefix,
        object_bytes: .object_size, from: 0, seconds: 600, timeout: 60 }')" | jq -c '.extents? // .')" = "$expected" ] || return
  done
  rbd_at b snap rm "$clone@listed"
}
returns_all() { # FILES; sets refused_ms
  local clone since; clone=$(image_of b)
  from_record=$(newest); since=$(now_ms)
  expect "the service returns" returns
  soon 60 "users upload to a" uploads_to a "$since"
  end_writing
  lap "return $(durations)"
  refused_ms=$(gap "$since" a)
  laps+=("$(awk -v ms="$refused_ms" 'BEGIN { printf "%7.1f s", ms / 1000 }')  of that without uploads")
  awk -v b="${address[b]}" '$3 == b' "$numbers" >"$numbers.at-b"
  expect "a has all $(grep -c . "$numbers.at-b") uploads that b has acknowledged" test "$(lost_at a "$numbers.at-b")" = 0
  expect "and all $1 files" test "$(on_volume a "find $added -type f | wc -l")" = "$1"
  expect_not "the clone is left" has_image b "$clone"
}

# The daemon's account at a is deleted. It is renewed in place, and the daemon uses the new token without a reload.
accounts_are_renewed() {
  local files=$LAB/newcomer/sh kept
  kept=$(cat "$files/understudy.yaml" "$files"/secrets/* | sha256sum)
  kubectl_at a -n "$namespace" delete serviceaccount understudy-fence >/dev/null
  soon 90 "the probe of the API server at a is refused" seen 'any(.signals[]; .state.reason == "unauthorized")'
  expect "init renews the accounts" at us "$programs/understudy" init "$files" --renew \
    --active "gz=$LAB/k8s/site-a/admin.kubeconfig" --standby "sh=$LAB/k8s/site-b/admin.kubeconfig" \
    --ceph "gz=$LAB/ceph/a/ceph.conf" --ceph "sh=$LAB/ceph/b/ceph.conf"
  expect "the settings and keys are the same" test "$(cat "$files/understudy.yaml" "$files"/secrets/* | sha256sum)" = "$kept"
  soon 90 "the probe works again" seen '.verdict == "Up" and all(.signals[]; .state.reason != "unauthorized")'
}

exports_follow_changes() {
  local lock
  soon 60 "the objects are exported" understudy_ capture
  # The daemon exports by itself, too. With the writers' lock held, it cannot store the change below.
  exec {lock}<"$LAB/newcomer/state/exports/$pair"
  expect "no other export is under way" flock --wait 60 "$lock"
  expect "nothing has changed since the export" understudy_ capture --dry-run
  kubectl_at a -n $namespace patch nexus $pair --type merge -p '{ "spec": { "helmValues": { "unused": "new" } } }' >/dev/null
  expect_status 5 "a change at a is seen" understudy_ capture --dry-run
  kubectl_at a -n $namespace patch nexus $pair --type merge -p '{ "spec": { "helmValues": { "unused": null } } }' >/dev/null
  expect "it is no change once it is taken back" understudy_ capture --dry-run
  exec {lock}<&-
}

objects_and_images() { kubectl_at "$1" get nexus,sts,pv,pvc,svc,ingress,networkpolicy -A -o name && images_at "$1"; } # SITE
has_only() { diff <(echo "$2") <(objects_and_images "$1"); } # SITE LIST
is_provisioned() { # SITE
  kubectl_at "$1" get pv "$(volume "$1")" -o json |
    jq -e '(.metadata.name | startswith("pvc-")) and .metadata.annotations["pv.kubernetes.io/provisioned-by"] and .spec.csi.volumeAttributes.staticVolume == null'
}
# Objects at b that would block the pods of a takeover, or defeat their isolation.
preflight_finds_obstacles() {
  local b=(kubectl_at b -n "$namespace")
  "${b[@]}" create quota none --hard pods=0 >/dev/null
  soon 60 "preflight names a quota of no pods" preflight_fails_with "exceeded quota"
  "${b[@]}" delete quota none >/dev/null
  "${b[@]}" label namespace "$namespace" pod-security.kubernetes.io/enforce=restricted >/dev/null
  soon 60 "preflight names restricted pod security" preflight_fails_with "violates PodSecurity"
  "${b[@]}" label namespace "$namespace" pod-security.kubernetes.io/enforce- >/dev/null
  "${b[@]}" create -f - >/dev/null <<<'{ "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
    "metadata": { "name": "allow-all" }, "spec": { "podSelector": {}, "ingress": [{}] } }'
  soon 60 "preflight names a policy that allows everything" preflight_fails_with "NetworkPolicy allow-all"
  "${b[@]}" delete networkpolicy allow-all >/dev/null
  "${b[@]}" taint nodes --all storage=only:NoSchedule >/dev/null
  soon 60 "preflight names a taint on every node" preflight_fails_with "has the taint storage"
  "${b[@]}" taint nodes --all storage- >/dev/null
  jq -n --arg url "https://${address[a]}:9443/" '{ apiVersion: "admissionregistration.k8s.io/v1", kind: "ValidatingWebhookConfiguration",
    metadata: { name: "at-a" }, webhooks: [{ name: "policy.example.net", clientConfig: { $url }, sideEffects: "None", admissionReviewVersions: ["v1"],
    rules: [{ apiGroups: ["apps"], apiVersions: ["v1"], operations: ["CREATE"], resources: ["statefulsets"] }] }] }' | "${b[@]}" create -f - >/dev/null
  soon 60 "preflight names a webhook at a" preflight_fails_with "policy.example.net at sh calls"
  "${b[@]}" delete validatingwebhookconfiguration at-a >/dev/null
}
preflight_fails_with() { local said; ! said=$(understudy_ preflight --json) && [[ $said == *"$1"* ]]; } # WORDS

is_protected() { seen '.verdict == "Up" and .point != null'; }
pod_processes() { kubectl_at "$1" -n $namespace exec "$pair-nxrm-ha-0" -c nxrm-app -- sh -c 'set -- /proc/[0-9]*; echo $#'; } # SITE
has_processes() { [ "$(pod_processes "$1")" = "$2" ]; } # SITE COUNT
# It changes when the pod is replaced or is about to be, and when a container restarts.
pod_identity() { # SITE
  nexus_pod "$1" -o jsonpath='{.metadata.uid} {.metadata.deletionTimestamp} {.status.containerStatuses[*].containerID} '
  kubectl_at "$1" -n $namespace get "$controller" -o jsonpath='{.spec.template}'
}

# Empty files of yesterday in the blob store, 500 in a folder.
added=blobs/default/content/added
add_files() { # COUNT
  expect "the volume gets $1 files" on_volume a "mkdir -p $added; cd $added
    seq 0 500 $1 | awk '{ print int(\$1 / 500) }' | xargs mkdir -p
    seq $1 | awk '{ print int(\$1 / 500) \"/\" \$1 \".bytes\" }' | xargs -r touch -d yesterday
    chown -R 200:200 .; sync -f ."
}

laps=()
lap() { # [WHAT]: notes how long it took since the last call
  [ $# -eq 0 ] || laps+=("$(awk -v ms=$(($(now_ms) - lap_began)) 'BEGIN { printf "%7.1f s", ms / 1000 }')  $1")
  lap_began=$(now_ms)
}
