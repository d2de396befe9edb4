# home.sh - a permanent move and the way back, with a daemon at each site: the service moves, the old site becomes the standby, the service
# moves back, and is taken over once more. A client uploads all the time, and every acknowledged upload must exist at the end.
# shellcheck shell=bash

home() {
  if [ ! -e "$LAB/ready" ]; then LAB_TAKEOVER=clone LAB_GRACE=15 up; fi
  takes_over_on_a_clone || die "the daemon of this lab promotes: lab down, then again"
  scenario=home
  noted there_and_back
}

second_daemon() {
  daemon_at a; write_settings 2>"$LAB/run/settings-a.log"; start_daemon
  soon 60 "a second daemon finds that its own site is active" is_role at_b
  daemon_at b
}

there_and_back() {
  second_daemon
  begin_writing
  local all=$numbers moves
  lose a b
  announce "a is back, and the service stays at b"; restart a >/dev/null
  stays_and_protects b a
  announce "the service moves home"; moves=$(now_ms)
  expect "it moves" understudy_ switchover $pair --reason "home" --wait
  soon 60 "users upload to a" uploads_to a "$moves"
  awk -v moves="$moves" -v a="${address[a]}" '$2 > moves && $3 == a { print "lab: nobody could upload for", ($2 - last) / 1000, "s"; exit } { last = $2 }' "$all" >&2
  stays_and_protects a b
  soon 60 "there is a recovery point" seen ".point > $(now_ms)"
  lose a b
  announce "a is back, and the service stays at b for good"; restart a >/dev/null
  stays_with_a_new_pod b
  is_ordinary_volume b
  end_writing
  expect "the journal verifies" understudy_ journal verify
  daemon_at a
  expect "those of the other daemon, too" understudy_ journal verify
  grep -vxFf "$all.late" "$all" >"$all.old"
  announce "$(grep -c . "$all.old") uploads, but for those that a site had taken in the last seconds before it was killed"
  expect "all of them are intact" test "$(lost_at b "$all.old")" = 0
}

is_role() { seen ".role.role == \"$1\""; }
uploads_to() { awk -v since="$2" -v there="${address[$1]}" '$2 > since && $3 == there { found = 1 } END { exit !found }' "$numbers"; } # SITE MS

# The active site is killed, and the daemon at the other one takes over.
lose() { # SITE OTHER
  daemon_at "$2"; from_record=$(newest)
  local yes point
  announce "$1 is killed"; send_signal KILL "$1"
  soon 90 "an approval is requested" recorded '.record == "requested"'
  soon 300 "Nexus is ready at $2" answered
  yes=$(now_ms)
  expect "an operator approves" approve_as_shown
  soon 60 "users upload to $2" uploads_to "$2" "$yes"
  # Uploads after the recovery point may be lost.
  point=$(records '.record == "outcome" and .step == "clone"' | tail -n 1 | jq '[.. | .source_time_ms? // empty] | min')
  awk -v from=$((point - 1000)) -v lost="${address[$1]}" '$2 >= from && $3 == lost' "$numbers" >>"$numbers.late"
}

# What runs at SITE stays there, and OTHER gets a copy of it. The daemon is killed in each step of both.
stays_and_protects() { # SITE OTHER
  local old
  daemon_at "$1"; from_record=$(newest)
  expect "the service stays at $1" understudy_ stay $pair
  crash_in flatten
  soon 300 "that has succeeded" ended_well
  daemon_at "$2"
  soon 150 "the daemon at $2 has followed the route" is_role at_a
  old=$(image_of "$2")
  expect_status 1 "nothing of $2 is set aside that nobody has named" understudy_ reprotect $pair --wait
  from_record=$(newest)
  expect "$2 is to stand by again" understudy_ reprotect $pair --set-aside "rbd/$old"
  crash_in survey carry clear copy
  soon 400 "it does" ended_well
  expect "what it had is kept" rbd_at "$2" info "rbd/$old"
  soon 120 "the pair is healthy" is_healthy
  soon 60 "there is a recovery point" seen '.point != null'
}
stays_with_a_new_pod() { # SITE
  from_record=$(newest)
  expect "the service stays at $1" understudy_ stay $pair
  crash_in flatten
  expect "the pod of Nexus is replaced meanwhile" kubectl_at "$1" -n $namespace delete pod "$pair-nxrm-ha-0" --grace-period 10
  soon 300 "the new pod is ready" pod_is_ready "$1"
  soon 300 "the service has stayed" ended_well
}
# The volume that was a clone can be snapshotted, replicated and expanded. The other site must be up.
is_ordinary_volume() { # SITE
  local in=(kubectl_at "$1" -n "$namespace") since
  expect "a snapshot of the claim is requested" "${in[@]}" apply -f - <<YAML
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshot
metadata: { name: backup }
spec: { volumeSnapshotClassName: csi-rbdplugin-snapclass, source: { persistentVolumeClaimName: $claim } }
YAML
  expect "it becomes ready" "${in[@]}" wait --for=jsonpath='{.status.readyToUse}'=true --timeout=120s volumesnapshot/backup
  expect "and is deleted" "${in[@]}" delete volumesnapshot/backup --timeout=120s
  expect "the claim is to be replicated" "${in[@]}" apply -f - < <(replication)
  expect "csi-addons has done so" "${in[@]}" wait --for=jsonpath='{.status.state}'=Primary --timeout=120s "volumereplication/$claim"
  expect "the claim is expanded" "${in[@]}" patch pvc "$claim" -p '{ "spec": { "resources": { "requests": { "storage": "2Gi" } } } }'
  expect "its volume grows" "${in[@]}" wait --for=jsonpath='{.spec.capacity.storage}'=2Gi --timeout=120s "pv/$(volume "$1")"
  # Without CAP_SYS_RESOURCE a file system grows only when it is mounted again.
  remounts "$1"; since=$(now_ms)
  expect "and so does its file system" test "$(on_volume "$1" 'df -m --output=size . | tail -n 1')" -gt 1500
  soon 60 "users upload to $1" uploads_to "$1" "$since"
}
image_of() { # SITE: that of Nexus' claim
  kubectl_at "$1" get pv "$(volume "$1")" -o json | jq -r '.spec.csi | .volumeAttributes.imageName // .volumeHandle'; }
