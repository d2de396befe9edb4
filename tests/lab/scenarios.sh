# scenarios.sh - the scenarios of `lab scenario`. Each causes a fault, and checks the verdict, the steps, the effects and the data.
#
# A scenario begins and ends with a healthy pair, unless it has moved the service to b: then the next one needs a new lab.
# To add one, write a function scenario_NAME and add its name to `scenarios`. The helpers are in expect.sh.
# shellcheck shell=bash disable=SC2154,SC2034,SC2016 # the variables are those of tests/lab/lab; `eval` expands the quoted ones

scenarios=(split blind service disk storage control stalled frozen rights points unmoved standby killed hung isolated balancer obstacles crashes midsync stale addons ordered damaged volumes forced interrupted halfway)
# After these b is active, or its rbd-mirror does not recover from the fault of its OSD.
need_new_lab=" unmoved standby killed hung isolated balancer obstacles crashes midsync stale addons ordered damaged volumes forced interrupted halfway "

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
  announce "the kubelet at a hangs, and Nexus is killed"
  send_signal STOP a/kubelet; send_signal KILL a/nexus
  soon 40 "the verdict is ServiceDown" recorded "$(verdict_is ServiceDown)"
  soon 10 "an alert names the forced failover" pager_received understudy.page.v1 "move the service with \`understudy failover $pair --force"
  expect "and what that costs" pager_received understudy.page.v1 "uploads that were not copied yet are lost then"
  never 25 "SiteDown, a request or a run while the site is up" "$outage_records"
  expect_not "a failover that is not forced is accepted" understudy_ failover "$pair" --reason "it is down"
  send_signal CONT a/kubelet
  soon 150 "the pair is healthy" is_healthy
  expect "users download from a" comes_from a first/1
  expect "nothing was written" nothing_written
}

# The file system at a is full, then read-only after a fault. The status page of Nexus shows neither, and Nexus needs a restart.
scenario_disk() {
  expect "users upload to a" upload disk/1
  announce "the file system of a is full"
  expect_not "the file system has unlimited space" on_volume a 'cat /dev/zero >fill'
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
  soon 10 "the pager is notified" pager_received understudy.page.v1 service_down
  expect_not "users upload to a" upload disk/lost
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
  expect_not "a late approval is accepted" understudy_ approve "$(asked)" --accept-unfenced "it was frozen"
  soon 90 "the pair is healthy" is_healthy
  expect "users upload to a" upload frozen/1
  expect "nothing was written" nothing_written
}

# The daemon's Ceph user at b may not list the mirror daemons, and a goes down. It must not blocklist a client that it cannot identify.
scenario_rights() {
  announce "the daemon's user at b has the profile rbd and nothing else"
  user_may "profile rbd"
  soon 40 "status says which right is missing" status_shows "give it mon 'profile rbd, allow r'"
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

# Each recovery point runs `sync` in the production pod, whose process 1 reaps no child. A pair takes at most one point in 10 s, so a second
# daemon has six pairs, each with a small image of its own and the same Nexus.
scenario_points() {
  local wanted=${LAB_POINTS:-60} processes pod each images=(points-{1..6}) log=$LAB/run/us2/points.log
  processes=$(pod_processes a) pod=$(pod_identity a)
  for each in "${images[@]}"; do
    expect "a has the image $each" rbd_at a create "rbd/$each" --size 4M
    expect "it is mirrored" rbd_at a mirror image enable "rbd/$each" snapshot
    mkdir -p "$LAB/us/$each"; cp "$LAB"/us/bundle/* "$LAB/us/$each"; sed -i "s/$image/$each/" "$LAB/us/$each/pv.yaml"
  done
  soon 180 "they are complete at b" are_complete_at_b "${images[@]}"
  settings_of_pairs "${images[@]}" >"$LAB/us/points.yaml"
  expect "the settings are valid" "$programs/understudy" check "$LAB/us/points.yaml"
  spawn us2 points "$programs/understudy" run --config "$LAB/us/points.yaml"
  slowly $((60 + wanted * 5)) "$wanted recovery points have arrived at b" eval '[ "$(arrived_points)" -ge "$wanted" ]'
  send_signal KILL us2
  expect_not "a point was taken without a sync" grep "without a sync" "$log"
  expect "the pod at a is the same" test "$(pod_identity a)" = "$pod"
  soon 20 "after $(arrived_points) points it has $processes processes, as before" has_processes a "$processes"
  for each in "${images[@]}"; do
    expect "$each is removed" eval "rbd_at a mirror image disable rbd/$each && rbd_at a snap purge rbd/$each && rbd_at a rm rbd/$each"
  done
  rm -r "$LAB/us/points-state" "$log"
}
settings_of_pairs() { # IMAGE...
  local each all
  all=$(settings rbd | sed 's|us/state|us/points-state|; s/takeover: promote/takeover: clone/; s/every: 10s/&, prepare: false/
    /^    notify:/,+1d; /name: disk/d; /name: peer/s/period: 4s/period: 8s/; s/period: 4s/period: 20s/; s/hold_down: .*/hold_down: 1m/')
  sed '/^pairs:/q' <<<"$all"
  for each in "$@"; do
    sed "1,/^pairs:/d; s/- name: $pair/- name: $each/; s|rbd/$image|rbd/$each|; s|us/bundle|us/$each|" <<<"$all"
  done
}
arrived_points() { cat "$LAB"/us/points-state/journal-*.jsonl | grep -c '"record":"point_arrived"'; }

# The OSD at b goes down after the approval, and is full when it is back.
scenario_standby() {
  cut_cable a
  soon 80 "the pager is notified" pager_received understudy.request.v1 "$pair"
  approved
  # Until then a fault at b would cancel the run.
  soon 30 "the recheck is over" recorded '.record == "outcome" and .step == "recheck"'
  announce "the OSD at b is killed"
  send_signal KILL b/osd
  soon 40 "the self-check fails" recorded "$(verdict_is Blind)"
  soon 120 "the run is stuck before the promote, and the pager is notified" pager_received understudy.page.v1 '"stuck"'
  restart b/osd
  announce "it is back, but full"
  full_at_b 0.0001
  soon 60 "the self-check succeeds again" recorded '.record == "doubt" and .why == null'
  # A healthy pair is checked once a minute, and two readings are needed.
  soon 90 "it knows that b is full" why_shows "at standby-b is full"
  only_new_pages
  expect "an operator retries the run" eval 'understudy_ retry "$(running)"'
  # It is stuck if reading the images hangs; otherwise the next recheck cancels it.
  soon 120 "it does not get to the promote, and the pager is notified" eval 'pager_received understudy.page.v1 "\"stuck\"" || pager_received understudy.page.v1 "\"stopped\""'
  full_at_b 0.9
  abandon_run
  repair_cable
  soon 90 "the pair is healthy" is_healthy
}
full_at_b() { # RATIO at which it is
  local kind
  for kind in nearfull backfillfull full; do expect "$kind at $1" at b ceph -c "$LAB/ceph/b/ceph.conf" osd "set-$kind-ratio" "$1"; done
}
# A stuck run is abandoned, and has changed neither the image nor the route.
abandon_run() {
  local run; run=$(running)
  never 10 "a promote" '.record == "intent" and .step == "promote"'
  expect "the route still points to a" routes_to a
  expect "b is no primary" eval '! primary_at b'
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
  expect_not "users reach a" download isolated/1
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
  expect_not "a accepts an upload" at users curl -sS -f -m 20 -u admin:admin123 -T "$LAB/users/by-a" "http://a:$port/repository/releases/fenced"
  expect "the route still points to b" routes_to b
  awk -v outage="$outage_ms" '$2 > outage' "$LAB/users/by-a" >"$LAB/users/since"
  for at in a b; do
    at users "$here/numbers.py" read "http://$at:$port/repository/releases/by-a" "$LAB/users/since" >"$LAB/users/since-$at"
  done
  say "  a has accepted $(wc -l <"$LAB/users/since") uploads since the outage"
  expect_not "one of them is not intact at a" grep -v ' intact$' "$LAB/users/since-a"
  expect_not "one of them is at b" grep -v ' missing$' "$LAB/users/since-b"
}

# Users reach Nexus through a load balancer, which is switched by its hook. The name does not change.
scenario_balancer() {
  start_balancer; start_hook
  expect "the public name points to a load balancer" at witness nsupdate -y "hmac-sha256:understudy:$(cat "$LAB/named/tsig")" <<UPDATE
server ${address[witness]}
zone ${name#*.}
update delete $name. A
update add $name. 2 A ${address[witness]}
send
UPDATE
  restart_with settings rbd balancer
  soon 10 "the cache has followed" eval 'upload balancer/1 && comes_from witness balancer/1'
  writes users "http://a:$port" # numbers.py tells a's uploads from b's by who answered
  on_disk_at_b
  outage send_signal KILL a
  soon 80 "the pager is notified" pager_received understudy.request.v1 "$pair"
  expect "the balancer still points to a" routes_to a
  approved
  moved_to_b
  expect "users download by the balancer what they had uploaded to a" comes_from witness balancer/1
  expect "users upload to b" upload balancer/2
  loss_is_bounded
}

# a is killed. The daemon's machine crashes during the failover, Nexus at b takes minutes to start, and the name server is down when
# the route is to be switched.
scenario_obstacles() {
  local run
  users_write
  expect "users upload to a" upload obstacles/1
  on_disk_at_b
  outage send_signal KILL a; send_signal KILL witness/named
  soon 80 "the pager is notified" pager_received understudy.request.v1 "$pair"
  approved
  soon 60 "Nexus is deployed at b" recorded '.record == "intent" and .step == "deploy"'
  announce "SIGKILL to everything at us"
  send_signal KILL us
  restart us
  announce "Nexus at b gets a thirtieth of the time"
  soon 60 "it starts" runs b nexus
  slowed 150 b/nexus
  expect "the run still waits for it" eval '! recorded ".record == \"outcome\" and .step == \"deploy\""'
  expect_not "an alert was sent for that" pager_received understudy.page.v1 '"stuck"'
  soon 120 "the run goes on until the route" recorded '.record == "intent" and .step == "route-0"'
  soon 60 "it is stuck there, and the pager is notified" pager_received understudy.page.v1 '"stuck"'
  never 10 "an attempt without a retry" '.record == "intent"'
  announce "the name server is back, and an operator retries"
  restart witness/named
  soon 10 "the route still points to a" routes_to a
  run=$(running)
  expect "retry $run" understudy_ retry "$run"
  moved_to_b
  expect "users download from b what they had uploaded to a" comes_from b obstacles/1
  loss_is_bounded
}

# csi-addons promotes, and its manager at b is down during the outage: no approval is requested until it runs again.
scenario_addons() {
  local restarted
  announce "csi-addons is set to promote, and its manager at b is killed"
  restart_with settings volume_replication
  send_signal KILL b/manager
  users_write
  expect "users upload to a" upload addons/1
  on_disk_at_b
  outage send_signal KILL a
  soon 80 "the verdict is SiteDown" recorded "$(verdict_is SiteDown)"
  soon 10 "status says what is missing" status_shows "csi-addons is down at standby-b"
  never 10 "a request or a run" '.record == "requested" or .record == "run_started"'
  expect "none came before either" eval '! recorded ".record == \"requested\""'
  restart b/manager; restarted=$EPOCHSECONDS
  soon 60 "the new manager leads" renewed_since $restarted
  soon 60 "now the pager is notified" pager_received understudy.request.v1 "$pair"
  approved
  moved_to_b
  expect "b is primary according to csi-addons, too" said_at_b Primary
  expect "users download from b what they had uploaded to a" comes_from b addons/1
  loss_is_bounded
}
said_at_b() { [ "$(kubectl_at b -n "$namespace" get volumereplication "$claim" -o jsonpath='{.status.state}')" = "$1" ]; } # STATE

renewed_since() { # EPOCH-SECONDS: the Lease of csi-addons' manager at b
  [ "$(date -d "$(kubectl_at b -n csi-addons-system get lease e8cd140a.openshift.io -o jsonpath='{.spec.renewTime}')" +%s)" -gt "$1" ]; }

# a is up, and an operator forces a failover. No acknowledged upload may be lost, and the image at a becomes the copy.
scenario_ordered() {
  local found=$LAB/users/found before
  users_write
  announce "csi-addons is set to promote at b and to demote at a"
  restart_with moving_settings
  before=$(image_id)
  expect "an operator forces a failover" understudy_ failover "$pair" --force --reason "a is to be switched off"
  moved_to_b
  expect "csi-addons at a has said that b has all of it" report_shows 'csi-addons at the active site has demoted its volumes, and standby-b has all of their data'
  at users "$here/numbers.py" read "http://b:$port/repository/releases/by-users" "$LAB/users/by-users" "${address[a]}" >"$found"
  expect "all $(grep -c . "$found") uploads that a had acknowledged are intact at b" eval '[ -s "$found" ] && ! grep -qv " intact$" "$found"'
  soon 90 "a's image follows b's" eval 'rbd_at a mirror image status "rbd/$image" --format json | jq -e ".state == \"up+replaying\""'
  expect "and was not copied again for that" test "$(image_id)" = "$before"
}
image_id() { rbd_at a info "rbd/$image" --format json | jq -r .id; }
moving_settings() {
  settings volume_replication | sed 's/fence: .*/fence: { workload: true, replication: true, within: 100s, polite: 30s }/'; }

# csi-addons at A is down, so that nothing is demoted there. Users must not be left without a Nexus for that.
scenario_unmoved() {
  expect "users upload to a" upload unmoved/1
  announce "the manager of csi-addons at a is killed"; send_signal KILL a/manager
  expect_not "a switchover succeeds" understudy_ switchover "$pair" --wait
  expect "it was rolled back" recorded '.record == "run_ended" and (.ending.why | startswith("demote failed"))'
  expect "users download from a" comes_from a unmoved/1
  restart a/manager
  soon 90 "csi-addons has seen that a stays primary" eval 'kubectl_at a -n $namespace get volumereplication $claim -o json |
    jq -e ".status.observedGeneration == .metadata.generation and .status.state == \"Primary\""'
  expect "users upload to a" upload unmoved/2
}

# The database file of Nexus is damaged, and the damage is mirrored: the route must not be switched.
scenario_damaged() {
  announce "Nexus at a hangs, and the file of its database is overwritten"
  send_signal STOP a/nexus
  expect "its header is destroyed" on_volume a 'dd if=/dev/urandom of=db/nexus.mv.db bs=4096 count=2 conv=notrunc,fsync'
  soon 90 "that is copied to b" snapshot_since "$EPOCHSECONDS"
  announce "a is killed"
  send_signal KILL a
  soon 80 "the pager is notified" pager_received understudy.request.v1 "$pair"
  approved
  soon 180 "the run is stuck, and the pager says why" pager_received understudy.page.v1 "Nexus at standby-b: the database is damaged"
  never 10 "a step after deploy" '.record == "intent"'
  expect "the route still points to a" routes_to a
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

# rbd-mirror at b is down until the copy is too old, and then a goes down: the approval must accept the loss.
scenario_stale() {
  users_write
  on_disk_at_b
  written_for 90
  announce "a loss of 90 s is the limit, and rbd-mirror at b is killed"
  sed -i 's/rpo_max: .*/rpo_max: 90s/; s/approval_ttl: .*/approval_ttl: 1m/' "$LAB/us/understudy.yaml"
  send_signal HUP us/understudy
  send_signal KILL b/rbd-mirror
  soon 120 "the copy is older than that, and why says so" why_shows 'CLOSED +rpo +possible loss .*, limit 90'
  outage send_signal KILL a
  soon 80 "the pager is notified" pager_received understudy.request.v1 "$pair"
  expect_not "an approval without the loss is accepted" understudy_ approve "$(asked)" --accept-unfenced "it burns"
  expect_not "one that names less than may be lost" understudy_ approve "$(asked)" --accept-unfenced "it burns" --accept-loss 100s
  approved --accept-loss 10m
  restart b/rbd-mirror
  moved_to_b
  expect "the journal has who accepted which loss" recorded '.record == "answered" and .answer.accept_loss_ms == 600000'
  loss_is_bounded
}
why_shows() { understudy_ why "$pair" --verbose | grep -Eq "$1"; } # PATTERN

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
  expect_not "a failover that is not forced is accepted" understudy_ failover "$pair" --reason "it is down"
  expect "a forced one is" understudy_ failover "$pair" --force --reason "Nexus is lost"
  soon 300 "the run is cancelled" has_stopped
  expect_not "it tried to promote" recorded '.record == "intent" and .step == "promote"'
  expect "the route still points to a" routes_to a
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
