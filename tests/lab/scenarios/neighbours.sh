# neighbours.sh - the daemon beside a healthy production: its canaries stay within their bound, a finished Job on the PVC stops no move,
# and what an administrator has removed is reported and restored.
# shellcheck shell=bash disable=SC2154,SC2034 # the variables are those of tests/lab/lab

neighbours() { # [FOLDER] with the `understudy` of release 0.4.0, which then sets up the pair
  [ $# -eq 0 ] || [ -x "$1/understudy" ] || die "no program understudy in $1"
  LAB_VOLUME=1Gi LAB_GRACE=15 LAB_TAKEOVER=clone up_sites
  scenario=neighbours
  touch "$LAB/spent"
  noted play_neighbours "${1:+$(realpath "$1")}"
}

play_neighbours() { # FOLDER, or nothing
  delete_blobs_at_once
  if [ -n "$1" ]; then programs=$1 set_up_neighbours; else set_up_neighbours; fi
  start_daemon
  slowly 300 "a point is pinned" understudy_ pin now --reason "before the canaries"
  older_point=understudy-point-$(seen '[.history.points[] | select(.pinned)][-1].point')
  [ -z "$1" ] || move_old_canaries
  canaries_stop_growing
  removals_are_restored
  restore_beside_a_job
  store_loses_its_permissions
  return_without_the_repository
  journal_verifies
  uninstall_leaves_nothing
  announce "a new installation on the same sites"
  rm -rf "$LAB/newcomer"
  set_up_neighbours
  canaries_stop_growing
}

set_up_neighbours() {
  run_init --no-drill
  sed -i 's/^    clone:.*/&\n      every: 20s/; s/drill_on_change: true/drill_on_change: false/' "$LAB/newcomer/sh/understudy.yaml"
}

# Nexus marks a replaced blob as deleted only when it is an hour old.
delete_blobs_at_once() {
  on_volume a 'echo nexus.assetBlobCleanupTask.blobCreatedDelayMinute=0 >>etc/nexus.properties; chown 200:200 etc/nexus.properties'
  kubectl_at a -n "$namespace" delete pod "$pair-nxrm-ha-0" --grace-period 10 >/dev/null
  slowly 300 "Nexus runs again, and deletes replaced blobs without delay" nexus_at a status/writable
}

# A second daemon that only watches, and uploads a canary five times a second.
start_fast_canaries() {
  cat >"$LAB/newcomer/sh/fast.yaml" <<YAML
site: sh
state: { file: $LAB/newcomer/fast-state }
pairs:
  - name: $pair
    nexus:
      primary: { url: "http://a:$port" }
      standby: { url: "http://b:$port" }
      public: { url: "http://a:$port" }
      credentials: { user: understudy, password: "file:$LAB/newcomer/sh/secrets/nexus" }
    probes: [{ name: fast, nexus: canary, period: 200ms, timeout: 190ms }]
    notify: [{ webhook: { url: "http://${address[users]}:8080/" } }]
YAML
  spawn us2 fast "$programs/understudy" run --config "$LAB/newcomer/sh/fast.yaml"
}
end_fast_canaries() { kill "$(live_pid "$LAB/run/us2/fast.pid")"; wait_until 20 gone "$LAB/run/us2/fast.pid"; }
canary_files() { on_volume a "find blobs/$1/content -type f | wc -l"; } # STORE
has_files() { [ "$(canary_files "$1")" -ge "$2" ]; } # STORE COUNT
task_state() { nexus_at a tasks | jq -ec --arg type "$1" '[.items[] | select(.type == $type and (.name | test("raw|understudy")))][0] // empty'; } # TYPE
has_run_after() { task_state "$1" | jq -e --arg before "$2" '.lastRun != $before and .currentState == "WAITING" and .lastRunResult == "OK"'; } # TYPE LAST-RUN
run_nexus_task() { # TYPE
  local task; task=$(task_state "$1") || failed "Nexus has no task $1"
  nexus_at a "tasks/$(jq -r .id <<<"$task")/run" -X POST
  pause=0.3 wait_until 120 silent has_run_after "$1" "$(jq -r .lastRun <<<"$task")" || failed "the task $1 has not succeeded"
}
renew_accounts() { # ACTIVE STANDBY: gz or sh
  local -A place=([gz]=a [sh]=b)
  at us "$programs/understudy" init "$LAB/newcomer/sh" --renew --active "$1=$LAB/k8s/site-${place[$1]}/admin.kubeconfig" \
    --standby "$2=$LAB/k8s/site-${place[$2]}/admin.kubeconfig" --ceph "gz=$LAB/ceph/a/ceph.conf" --ceph "sh=$LAB/ceph/b/ceph.conf" \
    >"$LAB/run/printed" 2>&1 || { cat "$LAB/run/printed"; return 1; }
  grep -E '^(Nexus|made|freed|WARNING|not checked) ' "$LAB/run/printed" >>"$LAB/run/renewals"
}
alert_says() { seen "any(.alerts[]?; .cause | contains(\"$1\"))"; } # WORDS
has_no_alert_of_account() { seen 'all(.alerts[]?; .subject | IN("canaries", "login", "repository") | not)'; }

move_old_canaries() {
  local before
  announce "the canaries of the earlier release lie in the users' blob store"
  expect "a user deletes a file" eval "upload undeleted/1 && at users curl -fsS -u admin:admin123 -X DELETE $(url undeleted/1)"
  expect "a run has left its nonce" at a curl -fsS -u admin:admin123 -T "$LAB/takeover" "http://a:$port/repository/dr-canary/understudy/$pair/nonce-1"
  start_fast_canaries
  slowly 240 "it has 600 files" has_files default 600
  end_fast_canaries
  run_nexus_task assetBlob.cleanup
  soon 90 "status warns, with the command" seen 'any(.alerts[]?; .subject == "canaries" and (.advice | contains("init --renew")))'
  shows "preflight warns" 'fill the volume of Nexus' preflight
  before=$(canary_files default)
  expect "init --renew moves them" renew_accounts gz sh
  say "  files in the users' blob store: $before before, $(canary_files default) afterwards; $(paste -sd';' "$LAB/run/renewals" | tr -s ' ')"
  expect "most files are gone" test "$(canary_files default)" -lt $((before / 2))
  expect "the user's deleted file is still there" on_volume a 'grep -rq "blob-name=/undeleted/1" blobs/default/content'
  expect "the nonce is in the new repository" eval "at a curl -fsS -u admin:admin123 http://a:$port/repository/dr-canary/understudy/$pair/nonce-1 | cmp - $LAB/takeover"
  soon 90 "the warning ends" has_no_alert_of_account
  slowly 180 "the pair has a new recovery point" seen ".verdict == \"Up\" and .point > $(now_ms)"
  expect "a drill passes" understudy_ drill "$pair" --wait
}

# A period is 15 s: about 75 canaries, and then the two tasks that Nexus otherwise runs each half hour and each hour.
canaries_stop_growing() {
  local period began_at users_files first first_inodes peak after inodes store=understudy-canaries
  announce "ten periods of the compaction"
  expect "its next run is within an hour" eval "task_state blobstore.compact | jq -e '(.nextRun[:19] + \"Z\" | fromdate) - now < 3600'"
  # Nexus puts each blob into one of 43 times 47 directories, and never removes those. After two days of canaries nearly all exist.
  on_volume a "cd blobs/$store/content; for v in \$(seq -w 43); do seq -f vol-\$v/chap-%02g 47; done | xargs mkdir -p; chown -R 200:200 vol-*"
  start_fast_canaries
  slowly 120 "the new blob store has a canary in each slot" has_files $store 128
  users_files=$(canary_files default)
  say "  period, files before the compaction, files and directories after it, inodes of the volume, files of the users' store"
  for period in {1..10}; do
    began_at=$SECONDS
    wait_until 20 eval "[ \$SECONDS -ge $((began_at + 12)) ]"
    run_nexus_task assetBlob.cleanup
    peak=$(canary_files $store)
    run_nexus_task blobstore.compact
    # shellcheck disable=SC2016 # for the shell on the volume
    after=$(canary_files $store) inodes=$(on_volume a 'echo $(($(stat -f -c "%c - %d" .)))')
    say "  $period $peak $after $(on_volume a "find blobs/$store/content -type d | wc -l") $inodes $(canary_files default)"
    first=${first:-$after} first_inodes=${first_inodes:-$inodes}
    # The daemon of the pair fills its own 64 slots meanwhile.
    ((after < peak && after <= first + 128)) || failed "the files of the canaries grow"
    [ "$inodes" -le $((first_inodes + 192)) ] || failed "the inodes of the volume grow"
  done
  end_fast_canaries
  expect "the users' blob store has not changed" test "$(canary_files default)" = "$users_files"
}

removals_are_restored() {
  local id
  announce "an administrator removes the task, the repository and the user"
  id=$(task_state blobstore.compact | jq .id)
  at a curl -fsS -o /dev/null -u admin:admin123 -H 'content-type: application/json' "http://a:$port/service/extdirect" \
    -d '{ "action": "coreui_Task", "method": "remove", "type": "rpc", "tid": 1, "data": ['"$id"'] }'
  soon 90 "status names the task" alert_says "understudy: free old canaries"
  nexus_at a repositories/dr-canary -X DELETE
  soon 90 "status names the repository" alert_says "The repository dr-canary"
  nexus_at a security/users/understudy -X DELETE
  soon 120 "status names the user" alert_says "refuses the daemon's user understudy"
  understudy_ status >&2
  expect "no outage is reported" seen 'all(.alerts[]?; .kind != "outage") and .protection.action.act.name == "renew_account"'
  expect "init --renew restores them" renew_accounts gz sh
  soon 120 "the alerts end" has_no_alert_of_account
  soon 120 "the probes are Up" seen '.verdict == "Up"'
}

finish_job_at() { # SITE
  kubectl_at "$1" -n "$namespace" create -f - >/dev/null <<YAML
apiVersion: batch/v1
kind: Job
metadata: { name: nightly-backup-$SECONDS }
spec:
  template:
    spec:
      restartPolicy: Never
      containers:
        - { name: backup, image: "lab/nexus:1", imagePullPolicy: Never, command: [ls, /data], volumeMounts: [{ name: data, mountPath: /data }] }
      volumes: [{ name: data, persistentVolumeClaim: { claimName: $claim } }]
YAML
  expect "a backup Job has run on the PVC at $1" kubectl_at "$1" -n "$namespace" wait --for=condition=Complete --timeout=120s job --all
}

restore_beside_a_job() {
  announce "a restore to the point from before all that, beside a finished Job"
  finish_job_at a
  slowly 180 "the pair has a new recovery point" seen ".verdict == \"Up\" and .point > $(now_ms)"
  expect "users upload a file" upload undone/1
  from_record=$(newest)
  expect "the restore succeeds" understudy_ restore "$pair" "$older_point" --accept-loss 2h --wait
  say "  $(durations)"
  soon 60 "users download what is older than the point" comes_from a first/1
  expect_not "the later upload is still there" comes_from a undone/1
  expect "the Job's pod is still there" eval "kubectl_at a -n $namespace get pods | grep -q 'nightly-backup.*Completed'"
  expect "init --renew sets up the older data, too" renew_accounts gz sh
}

store_loses_its_permissions() {
  announce "the users' blob store loses its permissions, and that of the canaries does not"
  on_volume a 'chown 0:0 blobs/default/content blobs/default/content/tmp; chmod 755 blobs/default/content blobs/default/content/tmp'
  expect_not "users can upload" eval 'upload refused/1 || false'
  soon 180 "status names the directory" alert_says "cannot write to its blob store in /nexus-data/blobs/default"
  on_volume a 'chown 200:200 blobs/default/content blobs/default/content/tmp'
  slowly 300 "the outage ends" seen '.verdict == "Up" and all(.alerts[]?; .kind != "outage")'
}

return_without_the_repository() {
  local pod snapshots
  announce "the service moves to b, where an administrator removes the repository"
  slowly 300 "the pair has a new recovery point" seen ".verdict == \"Up\" and .point > $(now_ms)"
  expect "the switchover succeeds" understudy_ switchover "$pair" --reason "maintenance" --wait
  soon 60 "users upload to b" eval 'upload at-b/1 && comes_from b at-b/1'
  finish_job_at b
  nexus_at b repositories/dr-canary -X DELETE
  soon 120 "status names the repository at sh" alert_says "is missing in Nexus at sh"
  pod=$(pod_identity a) snapshots=$(rbd_at a snap ls "$pool/$image" --format json | jq -c '[.[].name | select(contains("kept"))]')
  expect_not "the return succeeds" eval 'returns || false'
  cat "$LAB/run/silent" >&2; understudy_ status >&2
  expect "Nexus at a is as it was" test "$(pod_identity a)" = "$pod"
  expect "and so is its image" test "$(rbd_at a snap ls "$pool/$image" --format json | jq -c '[.[].name | select(contains("kept"))]')" = "$snapshots"
  expect "init --renew restores it, although --active names the other site" renew_accounts gz sh
  soon 120 "the alert ends" has_no_alert_of_account
  from_record=$(newest)
  expect "the service returns beside the finished Jobs" returns
  say "  $(durations)"
  soon 60 "users download at a what they have uploaded to b" comes_from a at-b/1
}

uninstall_leaves_nothing() {
  local consents command=(at us "$programs/understudy" uninstall --config "$LAB/newcomer/sh/understudy.yaml"
    --active "gz=$LAB/k8s/site-a/admin.kubeconfig" --standby "sh=$LAB/k8s/site-b/admin.kubeconfig"
    --ceph "gz=$LAB/ceph/a/ceph.conf" --ceph "sh=$LAB/ceph/b/ceph.conf")
  announce "uninstall"
  slowly 300 "no run is open" seen '.run.phase.phase == "ended"'
  stop_daemon
  "${command[@]}" --apply >"$LAB/run/printed" 2>&1 || true
  read -ra consents < <(sed -n 's/^To give that data up, add: //p' "$LAB/run/printed"; echo)
  expect "the pair is removed" "${command[@]}" --apply "${consents[@]}"
  cat "$LAB/run/silent" >&2
  expect_not "Nexus has anything of ours" eval "{ nexus_at a repositories; nexus_at a blobstores; nexus_at a tasks; nexus_at a security/users; } | grep -E 'understudy|dr-canary'"
  expect_not "the directory of the blob store is left" on_volume a 'test -e blobs/understudy-canaries'
  expect "users still work" eval 'upload removed/1 && comes_from a removed/1 && comes_from a first/1'
}
