# scenarios.sh - the scenarios of `lab scenario`. Each causes a fault, and checks the verdict, the steps, the effects and the data.
#
# A scenario begins and ends with a healthy pair, unless it has moved the service to b: then the next one needs a new lab.
# To add one, write a function scenario_NAME and add its name to `scenarios`. The helpers are in expect.sh.
# shellcheck shell=bash disable=SC2154,SC2034,SC2016 # the variables are those of tests/lab/lab; `eval` expands the quoted ones

scenarios=(split blind service disk storage control stalled frozen rights killed hung isolated crashes midsync volumes forced interrupted halfway)
# After these b is active, or its image is promoted.
need_new_lab=" killed hung isolated crashes midsync volumes forced interrupted halfway "

are_complete_at_b() { # IMAGE...
  local each
  for each; do rbd_at b snap ls --all "rbd/$each" --format json | jq -e '.[-1].namespace.complete' || return 1; done
}

# The link between a and b is cut, and no other. b must not take over from a site that serves its users.
scenario_split() {
  announce "the cables from a to b and to us are cut; users and witness still reach a"
  cut_cable a b; cut_cable a us
  soon 40 "the pager gets the verdict Suspect" pager_received understudy.verdict.v1 Suspect
  soon 30 "the daemon sees all three domains of a down" domains_down
  soon 10 "the witness prevents the verdict" last_life 'witness third'
  never 25 "SiteDown, a request or a run although the witness sees a" "$outage_records"
  soon 30 "an alert reports the network" pager_received understudy.page.v1 "shows that it is up"
  expect "users upload to a" upload split/1
  expect "users download it from a" comes_from a split/1

  announce "now the witness is silent, too"
  cut_cable us witness
  soon 60 "without the witness an approval is requested" recorded "$(verdict_is SiteDown)"
  soon 10 "the pager is notified" pager_received understudy.request.v1 "$pair"
  never 10 "a run without an answer" '.record == "run_started"'
  expect "the journal says why mode auto would not act" recorded '.record == "shadow" and .would_act == false'
  repair_cable us witness
  soon 30 "the request is void once the witness has seen a" recorded '.record == "voided"'
  expect "the route still points to a" routes_to a
  repair_cable
  soon 60 "the pair is healthy" is_healthy
  expect "nothing was written" nothing_written
}

# b loses its uplink. A daemon whose self-check fails must not report an outage.
scenario_blind() {
  local place
  announce "b and us are cut from everybody but each other"
  for place in a witness users; do cut_cable us $place; cut_cable b $place; done
  soon 20 "the self-check fails" recorded "$(verdict_is Blind)"
  soon 40 "an alert reports the self-check" recorded '.record == "paged" and .kind == "blind"'
  never 25 "SiteDown, a request or a run while the self-check fails" "$outage_records"
  expect "users download from a" comes_from a first/1
  repair_cable
  soon 90 "the alert is delivered when the network is back" pager_received understudy.page.v1 blind
  soon 60 "the pair is healthy" is_healthy
  expect "nothing was written" nothing_written
}

# Nexus at a is down and is not restarted, but the site is up: no failover starts.
scenario_service() {
  # In the first minute of a ready pod, the daemon advises waiting for its start.
  soon 90 "the pod at a has been ready for a minute" has_settled a
  announce "the kubelet at a hangs, and Nexus is killed"
  send_signal STOP a/kubelet; send_signal KILL a/nexus
  soon 40 "the verdict is ServiceDown" recorded "$(verdict_is ServiceDown)"
  soon 60 "an alert names the forced failover" pager_received understudy.page.v1 "To fail over anyway, run \`understudy failover $pair --force"
  expect "and what that costs" pager_received understudy.page.v1 "Uploads that were not copied yet are lost then"
  never 25 "SiteDown, a request or a run while the site is up" "$outage_records"
  expect_refusal "a failover that is not forced is refused" failover "$pair" --reason "it is down"
  send_signal CONT a/kubelet
  soon 150 "the pair is healthy" is_healthy
  expect "users download from a" comes_from a first/1
  expect "nothing was written" nothing_written
}
has_settled() { # SITE
  nexus_pod "$1" -o json | jq -e 'any(.status.conditions[]; .type == "Ready" and .status == "True" and now - (.lastTransitionTime | fromdate) > 60)'
}

# The file system at a is full, then read-only after a fault. The status page of Nexus shows neither, and Nexus needs a restart.
scenario_disk() {
  expect "users upload to a" upload disk/1
  announce "the file system of a is full"
  expect "the file system is filled" on_volume a 'cat /dev/zero 2>&1 >fill | grep "No space left"'
  disk_fault_is_reported
  expect "there is room again" on_volume a 'rm fill'
  send_signal KILL a/nexus
  soon 150 "the pair is healthy after the restart of Nexus" is_healthy
  expect "users download from a" comes_from a disk/1

  announce "the file system of a is read-only, as ext4 is after a fault"
  expect "its journal is aborted" on_volume a 'mount -o remount,abort "$PWD"'
  disk_fault_is_reported
  announce "the pod is stopped, and the file system mounted again"
  remounts a
  soon 150 "the pair is healthy" is_healthy
  expect "users download from a" comes_from a disk/1
  expect "users upload to a" upload disk/2
  expect "nothing was written" nothing_written
}
disk_fault_is_reported() {
  only_new_pages
  soon 40 "the verdict is ServiceDown" seen '.verdict == "ServiceDown"'
  soon 60 "the pager is notified after the hold-down" pager_received understudy.page.v1 service_down
  expect "users cannot upload to a" is_not_served upload disk/lost
  never 15 "SiteDown, a request or a run while the site is up" "$outage_records"
}

# The OSD at a goes down while Nexus runs, then all of Ceph hangs. Nexus still serves what it has in memory.
scenario_storage() {
  local part ceph=(mon mgr osd rbd-mirror)
  announce "the OSD at a is killed"
  send_signal KILL a/osd
  storage_fault_is_reported
  restart a/osd
  soon 90 "the pair is healthy" is_healthy
  announce "Ceph at a hangs, and nothing else"
  for part in "${ceph[@]}"; do send_signal STOP "a/$part"; done
  storage_fault_is_reported
  for part in "${ceph[@]}"; do send_signal CONT "a/$part"; done
  soon 90 "the pair is healthy" is_healthy
  expect "users download from a" comes_from a first/1
  expect "nothing was written" nothing_written
}
storage_fault_is_reported() {
  only_new_pages
  soon 60 "the verdict is StorageDown" seen '.verdict == "StorageDown"'
  soon 10 "the pager is notified" pager_received understudy.page.v1 storage_down
  never 25 "SiteDown, a request or a run while the API server is up" "$outage_records"
}

# The API server at a hangs, then its etcd. Users notice neither.
scenario_control() {
  local part
  for part in apiserver etcd; do
    announce "$part at a hangs, and nothing else"
    send_signal STOP "a/$part"
    soon 40 "the daemon sees the control plane down" domain_is control_plane down
    never 30 "SiteDown, a request or a run over one domain of three" "$outage_records"
    expect "the verdict is Suspect" seen '.verdict == "Suspect"'
    expect "users upload to a" upload "control/$part"
    expect "users download it from a" comes_from a "control/$part"
    send_signal CONT "a/$part"
    soon 90 "the pair is healthy" is_healthy
  done
  expect "nothing was written" nothing_written
}

# The daemon hangs for ten seconds. That time must not count for the hold-down.
scenario_stalled() {
  local thawed
  announce "the daemon hangs for 10 s, while all is well"
  stall 10
  soon 5 "its self-check fails" recorded '.record == "doubt" and .why != null'
  never 20 "SiteDown, a request or a run afterwards" "$outage_records"
  soon 60 "the pair is healthy" is_healthy

  announce "a is cut from everybody, and the daemon hangs in the middle of the hold-down"
  cut_cable a
  soon 60 "the hold-down has begun" recorded '.record == "hold_down_began"'
  stall 10; thawed=$EPOCHSECONDS
  soon 10 "the hold-down is broken" recorded '.record == "hold_down_broken"'
  soon 80 "the verdict is SiteDown" recorded "$(verdict_is SiteDown)"
  expect "the hold-down of 15 s was repeated after the stall: $((EPOCHSECONDS - thawed)) s" test $((EPOCHSECONDS - thawed)) -ge 15
  repair_cable a
  soon 90 "the pair is healthy" is_healthy
  expect "nothing was written" nothing_written
}
stall() { send_signal STOP us/understudy; sleep "$1"; send_signal CONT us/understudy; } # SECONDS

# a hangs until an approval is requested, and recovers before anybody has answered.
scenario_frozen() {
  announce "SIGSTOP to everything at a"
  send_signal STOP a
  soon 80 "the verdict is SiteDown" recorded "$(verdict_is SiteDown)"
  soon 10 "the pager is notified" pager_received understudy.request.v1 "$pair"
  send_signal CONT a
  soon 20 "the request is void" recorded '.record == "voided"'
  expect_refusal "a late approval is refused" approve "$(asked)" --accept-unfenced "it was frozen"
  soon 90 "the pair is healthy" is_healthy
  expect "users upload to a" upload frozen/1
  expect "nothing was written" nothing_written
}

# The daemon's Ceph user at b may not list the mirror daemons, and a goes down. It must not blocklist a client that it cannot identify.
scenario_rights() {
  announce "the daemon's user at b has the profile rbd and nothing else"
  user_may "profile rbd"
  # A client keeps the rights of its login, and the daemon logs in again each minute.
  soon 90 "status says which right is missing" status_shows "give it mon 'profile rbd, allow r'"
  cut_cable a
  soon 80 "the pager is notified" pager_received understudy.request.v1 "$pair"
  approved
  soon 120 "the run is stuck before the promote, and the pager says why" pager_received understudy.page.v1 "our Ceph user may not see it"
  abandon_run
  user_may 'profile rbd, allow r, allow command "osd blocklist" with blocklistop=rm'
  repair_cable
  soon 90 "the pair is healthy" is_healthy
}
user_may() { # MON-CAPS
  silent at b ceph -c "$LAB/ceph/b/ceph.conf" auth caps client.understudy mon "$1" osd 'profile rbd' mgr 'profile rbd'
}

# A stuck run is abandoned, and has changed neither the image nor the route.
abandon_run() {
  local run; run=$(running)
  never 10 "a promote" '.record == "intent" and .step == "promote"'
  expect "the route still points to a" routes_to a
  expect_not "b is primary" primary_at b
  soon 40 "$run is abandoned, or has ended by itself" eval 'has_stopped || understudy_ abandon "$run" --reason "repair first"'
  soon 60 "the mirror runs again, and a is active" has_stopped
}
has_stopped() { recorded '.record == "run_ended" and .ending.ending == "stopped"'; }

# All of a is killed. After the approval b serves everything that the last snapshot contained.
scenario_killed() {
  users_write
  expect "users upload to a" upload killed/1
  on_disk_at_b
  outage send_signal KILL a
  soon 60 "the verdict is SiteDown" recorded "$(verdict_is SiteDown)"
  soon 10 "the pager is notified" pager_received understudy.request.v1 "$pair"
  never 5 "a run without an answer" '.record == "run_started"'
  expect "the route still points to a" routes_to a
  approved
  moved_to_b
  expect "users download from b what they had uploaded to a" comes_from b killed/1
  expect "and what was there from the beginning" comes_from b first/1
  expect "users upload to b" upload killed/2
  loss_is_bounded

  announce "a comes back"
  restart a >/dev/null
  soon 120 "an alert reports two writers" recorded '.record == "paged" and .kind == "old_primary_returned"'
  never 10 "the daemon starts a run by itself" '.record == "intent"'
  expect "the route still points to b" routes_to b
  expect "users still download from b" comes_from b killed/2
}

# All of a hangs, and b takes over. Then a continues, and so does a client that uploads to it.
scenario_hung() {
  users_write
  writes a "http://a:$port"
  expect "users upload to a" upload hung/1
  on_disk_at_b
  outage send_signal STOP a
  soon 80 "the verdict is SiteDown" recorded "$(verdict_is SiteDown)"
  soon 10 "the pager is notified" pager_received understudy.request.v1 "$pair"
  approved
  moved_to_b
  expect "users download from b what they had uploaded to a" comes_from b hung/1
  loss_is_bounded

  announce "a works again"
  send_signal CONT a
  two_sites
}

# a is cut off but keeps running: connections time out instead of being refused.
scenario_isolated() {
  users_write
  writes a "http://a:$port"
  expect "users upload to a" upload isolated/1
  on_disk_at_b
  outage cut_cable a
  soon 80 "the verdict is SiteDown" recorded "$(verdict_is SiteDown)"
  soon 10 "the pager is notified" pager_received understudy.request.v1 "$pair"
  expect "users do not reach a" is_not_served download isolated/1
  approved
  moved_to_b
  expect "the fence is not confirmed, and the report says so" report_shows 'fencing +NOT CONFIRMED'
  expect "users download from b what they had uploaded to a" comes_from b isolated/1
  loss_is_bounded
  expect "the image at a is still primary" primary_at a

  announce "the cables of a are repaired"
  repair_cable a
  two_sites
  expect "a had accepted uploads while it was cut off" test -s "$LAB/users/since-a"
}

# a is reachable again, and a local client keeps uploading to it until it is fenced. What a has accepted meanwhile exists only there.
two_sites() {
  local at
  soon 60 "an alert reports two writers" recorded '.record == "paged" and .kind == "old_primary_returned"'
  say "  the pager: $(tail -n "+$((from_page + 1))" "$LAB/run/users/pager.log" | grep -F old_primary_returned | tail -n 1 | cut -c1-600)"
  soon 60 "a is fenced" recorded '.record == "refence_ended" and .outcome.confirmed != null'
  never 10 "the daemon starts a run by itself" '.record == "intent"'
  expect "a accepts no upload" is_not_served at users curl -sS -f -m 20 -u admin:admin123 -T "$LAB/users/by-a" "http://a:$port/repository/releases/fenced"
  expect "the route still points to b" routes_to b
  awk -v outage="$outage_ms" '$2 > outage' "$LAB/users/by-a" >"$LAB/users/since"
  for at in a b; do
    at users "$here/machinery/numbers.py" read "http://$at:$port/repository/releases/by-a" "$LAB/users/since" >"$LAB/users/since-$at"
  done
  say "  a has accepted $(wc -l <"$LAB/users/since") uploads since the outage"
  expect "each was read at both sites" test "$(cat "$LAB"/users/since-[ab] | wc -l)" = $((2 * $(wc -l <"$LAB/users/since")))
  expect_not "one of them is not intact at a" grep -v ' intact$' "$LAB/users/since-a"
  expect_not "one of them is at b" grep -v ' missing$' "$LAB/users/since-b"
}

# The daemon is killed five times in one failover, each time right after it has journaled the start of a step.
scenario_crashes() {
  local step
  users_write
  on_disk_at_b
  outage send_signal KILL a
  soon 80 "the pager is notified" pager_received understudy.request.v1 "$pair"
  approved
  for step in fence quiesce promote deploy route-check; do
    soon 120 "the step $step begins" recorded ".record == \"intent\" and .step == \"$step\""
    send_signal KILL us/understudy; restart us/understudy
  done
  moved_to_b resumed
  expect "the daemon was restarted five times" test "$(records '.record == "started"' | grep -c .)" = 5
  expect "and promoted once" test "$(find "$LAB/us/state/runs" -path '*/promote-*/ended' | grep -c .)" = 1
  loss_is_bounded
}

# a goes down during a copy. Neither that copy nor the one before it counts.
scenario_midsync() {
  users_write
  on_disk_at_b
  # The copy that counts is older than in other scenarios, and some uploads must be older still.
  written_for 140
  begin_slow_copy
  outage send_signal KILL a
  expect "the copy was not over" copy_under_way
  soon 80 "the pager is notified" pager_received understudy.request.v1 "$pair"
  expect "the request knows of the broken copy" recorded '.record == "requested" and .request.evidence.points[0].mid_sync'
  approved
  moved_to_b
  expect "the volume at b has nothing of the broken copy" on_volume b 'test ! -e changes'
  loss_is_bounded
}
begin_slow_copy() {
  announce "64 MB change at a, and the link to b loses packets"
  # The only snapshot is the one below: neither ours nor those of the VolumeReplication's schedule come between.
  send_signal KILL a/snapshots; send_signal STOP a/manager
  expect "a has no schedule" rbd_at a mirror snapshot schedule remove --pool rbd --image "$image"
  on_volume a 'head -c 64M /dev/urandom >changes; sync -f .'
  set_cables "loss 20" a b
  expect "a takes a snapshot" rbd_at a mirror image snapshot "rbd/$image"
  soon 60 "a part of it is at b" copy_under_way
}
copy_under_way() {
  rbd_at b snap ls --all "rbd/$image" --format json |
    jq -e '.[-1].namespace | .complete == false and .last_copied_object_number > 0'
}

# A pair of three images is promoted together, and each has its own content.
scenario_volumes() {
  local each more=(more-1 more-2)
  for each in "${more[@]}"; do
    head -c 1M /dev/urandom >"$LAB/users/$each"
    expect "a has the image $each" rbd_at a import "$LAB/users/$each" "rbd/$each"
    expect "it is mirrored" rbd_at a mirror image enable "rbd/$each" snapshot
  done
  soon 90 "both are complete at b" are_complete_at_b "${more[@]}"
  restart_with eval "settings rbd | sed 's|images: \[|&rbd/more-1, rbd/more-2, |; s/^    rpo_max: .*/&\n    skew_max: 10m/'"
  on_disk_at_b
  announce "a is killed"; send_signal KILL a
  soon 80 "the request names three images" recorded '.record == "requested" and (.request.evidence.points | length == 3)'
  approved --accept-loss 10m
  moved_to_b
  for each in "${more[@]}"; do
    expect "$each is primary at b" eval "image=$each primary_at b"
    expect "and has its content" eval "rbd_at b export rbd/$each - | cmp - $LAB/users/$each"
  done
  expect "users download from b" comes_from b first/1
}

# Nexus at a is down and its kubelet hangs, but the API server answers. Only a forced failover starts, and only a confirmed fence lets it promote.
scenario_forced() {
  restart_with eval "settings rbd | sed 's/^mode: .*/mode: auto/; s/fence: .*/fence: { workload: true, within: 40s, polite: 5s }/'"
  on_disk_at_b
  announce "the kubelet at a hangs, and Nexus is killed"
  send_signal STOP a/kubelet; send_signal KILL a/nexus
  soon 60 "the verdict is ServiceDown" recorded "$(verdict_is ServiceDown)"
  never 25 "a request or a run while the API server answers" "$outage_records"
  expect_refusal "a failover that is not forced is refused" failover "$pair" --reason "it is down"
  expect "a forced one is" understudy_ failover "$pair" --force --reason "Nexus is lost"
  soon 300 "the run is cancelled" has_stopped
  expect_not "it tried to promote" recorded '.record == "intent" and .step == "promote"'
  expect "the route still points to a" routes_to a
  soon 120 "the daemon starts Nexus at a again" recorded '.record == "run_started" and .run.kind == "restart"'
  soon 180 "that run succeeds" ended_well
  # Its new pod would keep the volume, and take longer to stop than the fence waits.
  expect "an operator deletes that Nexus" kubectl_at a -n "$namespace" delete nexus "$pair" --timeout=120s
  announce "the kubelet works again"; send_signal CONT a/kubelet
  soon 200 "the volume at a is detached" is_detached a
  from_record=$(newest)
  expect "the failover is forced again" understudy_ failover "$pair" --force --reason "Nexus is lost"
  moved_to_b
  expect_not "the fence is unconfirmed" report_shows 'fencing +NOT CONFIRMED'
  expect "users download from b" comes_from b first/1
}

# The daemon and its promote are killed together. The run resumes by itself, or an operator finishes it.
scenario_interrupted() {
  local turn
  users_write
  on_disk_at_b
  outage send_signal KILL a
  kill_the_promote 1
  for turn in 1 2 3; do
    soon 300 "the run ends or is stuck" seen '.run | .phase.phase == "ended" or any(.steps[]; .status.state == "stuck")'
    ! silent ended_well || break
    expect_not "it is stuck after the promote" has_promoted
    [ $turn != 2 ] || silent rbd_at b mirror image promote --force "rbd/$image" || true
    expect "an operator retries" understudy_ retry "$(running)"
  done
  moved_to_b resumed
  loss_is_bounded
}

# The same while the promote rolls an unfinished copy back. Half a promote must not pass for a complete one.
scenario_halfway() {
  on_disk_at_b
  begin_slow_copy
  announce "a hangs"; send_signal STOP a
  expect "the copy was not over" copy_under_way
  kill_the_promote 2.5
  soon 300 "the run is stuck at the promote" seen 'any(.run.steps[]; .step == "promote" and .status.state == "stuck")'
  expect_not "the promote counts as done" has_promoted
  never 15 "another promote, or a deploy" '.record == "intent" and (.step == "promote" or .step == "deploy")'
  expect "the route still points to a" routes_to a
  journal_verifies
}
kill_the_promote() { # SECONDS after its start
  soon 120 "the pager is notified" pager_received understudy.request.v1 "$pair"
  approved --accept-loss 10m
  wait_until 300 silent compgen -G "$LAB/us/state/runs/*/promote-*/running" || failed "no promote started"
  sleep "$1"
  announce "SIGKILL to the daemon and its promote"; restart us
  soon 20 "the daemon answers again" understudy_ status
}
has_promoted() { recorded '.record == "outcome" and .step == "promote" and .result.done != null'; }
