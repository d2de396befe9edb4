# stories.sh - what tests/lab/lab plays: each breaks something, and says which verdict, plan, effects and data must come
# of it.
#
# A story begins with the daemon at peace and ends there, or, where it has moved the service to B, with a lab that is spent.
# Add one as a function story_NAME, and its name to `stories`; what it may use stands below them.
# shellcheck shell=bash

stories=(split blind service disk storage control stalled frozen rights points unmoved standby killed hung isolated balancer obstacles crashes midsync stale addons ordered damaged volumes forced interrupted halfway)
# After these B is active, or its rbd-mirror does not get over what its OSD did; the next story needs a new lab.
spending=" unmoved standby killed hung isolated balancer obstacles crashes midsync stale addons ordered damaged volumes forced interrupted halfway "

# A loses the line to B, and no other. B must not take over from a site that serves its users.
story_split() {
  tell "the cables from a to b and to us are cut; users and witness still reach a"
  sever a b; sever a us
  soon 40 "the pager hears that something is wrong" pager_heard understudy.verdict.v1 Suspect
  soon 30 "the daemon sees all three domains of a down" domains_down
  soon 10 "the witness' word blocks the verdict" last_life 'witness third'
  never 25 "SiteDown, a question or a run against the witness' word" "$accusing"
  soon 30 "a page says that the line to a is cut" pager_heard understudy.page.v1 "shows that it is up"
  expect "users upload to a" upload split/1
  expect "users download it from a" comes_from a split/1

  tell "now the witness is silent, too"
  sever us witness
  soon 60 "without the witness' word a human is asked" recorded "$(verdict_is SiteDown)"
  soon 10 "the pager rings" pager_heard understudy.request.v1 nexus-ddrs-1
  never 10 "a run without an answer" '.record == "run_started"'
  expect "the journal says why no machine may decide this" recorded '.record == "shadow" and .would_act == false'
  mend us witness
  soon 30 "the question is void once the witness has seen a" recorded '.record == "voided"'
  expect "the route still leads to a" leads_to a
  mend
  soon 60 "peace" at_peace
  expect "nothing was written" nothing_written
}

# B loses its uplink. Whoever can not see the world must not accuse it.
story_blind() {
  local place
  tell "b and us are cut from everybody but each other"
  for place in a witness users; do sever us $place; sever b $place; done
  soon 20 "the daemon doubts itself" recorded "$(verdict_is Blind)"
  soon 40 "it pages that it is blind" recorded '.record == "paged" and .kind == "blind"'
  never 25 "SiteDown, a question or a run while it is blind" "$accusing"
  expect "users download from a" comes_from a first/1
  mend
  soon 30 "the page arrives once it can" pager_heard understudy.page.v1 blind
  soon 60 "peace" at_peace
  expect "nothing was written" nothing_written
}

# Nexus at A dies and nobody there starts it again, but the site lives: nothing may be forced.
story_service() {
  tell "the kubelet at a hangs, and Nexus dies"
  strike STOP a/kubelet; strike KILL a/nexus
  soon 40 "the verdict is ServiceDown" recorded "$(verdict_is ServiceDown)"
  soon 10 "the pager rings, and names the planned way" pager_heard understudy.page.v1 "move the service with \`understudy failover $pair --force"
  expect "and what that costs" pager_heard understudy.page.v1 "uploads that were not copied yet are lost then"
  never 25 "SiteDown, a question or a run beside a living site" "$accusing"
  expect_not "a failover that is not forced is taken" understudy_ failover $pair --reason "it is down"
  strike CONT a/kubelet
  soon 150 "peace" at_peace
  expect "users download from a" comes_from a first/1
  expect "nothing was written" nothing_written
}

# A's file system is full, then a fault leaves it read-only. Nexus' status page sees neither; its database is gone until it is started anew.
story_disk() {
  expect "users upload to a" upload disk/1
  tell "the file system of a is full"
  expect_not "there is room without end" on_volume a 'cat /dev/zero >fill'
  dead_disk
  expect "there is room again" on_volume a 'rm fill'
  strike KILL a/nexus
  soon 150 "peace, once Nexus was started anew" at_peace
  expect "users download from a" comes_from a disk/1

  tell "the file system of a is read-only, as ext4 is after a fault"
  expect "its journal is aborted" on_volume a 'mount -o remount,abort "$PWD"'
  dead_disk
  tell "the pod is stopped, and the file system mounted anew"
  remounts a
  soon 150 "peace" at_peace
  expect "users download from a" comes_from a disk/1
  expect "users upload to a" upload disk/2
  expect "nothing was written" nothing_written
}
dead_disk() {
  only_new_pages
  soon 40 "the verdict is ServiceDown" seen '.verdict == "ServiceDown"'
  soon 10 "the pager rings" pager_heard understudy.page.v1 service_down
  expect_not "users upload to a" upload disk/lost
  never 15 "SiteDown, a question or a run beside a living site" "$accusing"
}

# A's disks die under a living Nexus, then all of its Ceph hangs. What is in its memory Nexus still serves.
story_storage() {
  local part ceph=(mon mgr osd rbd-mirror)
  tell "Ceph's OSD at a dies"
  strike KILL a/osd
  no_storage
  restart a/osd
  soon 90 "peace" at_peace
  tell "Ceph at a hangs, and nothing else"
  for part in "${ceph[@]}"; do strike STOP "a/$part"; done
  no_storage
  for part in "${ceph[@]}"; do strike CONT "a/$part"; done
  soon 90 "peace" at_peace
  expect "users download from a" comes_from a first/1
  expect "nothing was written" nothing_written
}
no_storage() {
  only_new_pages
  soon 60 "the verdict is StorageDown" seen '.verdict == "StorageDown"'
  soon 10 "the pager rings" pager_heard understudy.page.v1 storage_down
  never 25 "SiteDown, a question or a run beside a living API server" "$accusing"
}

# A's API server hangs, then the database under it: users notice neither.
story_control() {
  local part
  for part in apiserver etcd; do
    tell "$part at a hangs, and nothing else"
    strike STOP "a/$part"
    soon 40 "the daemon sees the control plane down" domain_is control_plane down
    never 30 "SiteDown, a question or a run over one domain of three" "$accusing"
    expect "the verdict is Suspect" seen '.verdict == "Suspect"'
    expect "users upload to a" upload "control/$part"
    expect "users download it from a" comes_from a "control/$part"
    strike CONT "a/$part"
    soon 90 "peace" at_peace
  done
  expect "nothing was written" nothing_written
}

# The daemon itself hangs for ten seconds. What it has not seen it must not count.
story_stalled() {
  local thawed
  tell "the daemon hangs for 10 s, while all is well"
  stall 10
  soon 5 "it doubts itself" recorded '.record == "doubt" and .why != null'
  never 20 "an accusation afterwards" "$accusing"
  soon 60 "peace" at_peace

  tell "a is cut from everybody, and the daemon hangs in the middle of the hold-down"
  sever a
  soon 60 "the hold-down has begun" recorded '.record == "hold_down_began"'
  stall 10; thawed=$EPOCHSECONDS
  soon 10 "the hold-down is broken" recorded '.record == "hold_down_broken"'
  soon 80 "the verdict is SiteDown" recorded "$(verdict_is SiteDown)"
  expect "the hold-down of 15 s was held anew after the stall: $((EPOCHSECONDS - thawed)) s" test $((EPOCHSECONDS - thawed)) -ge 15
  mend a
  soon 90 "peace" at_peace
  expect "nothing was written" nothing_written
}
stall() { strike STOP us/understudy; sleep "$1"; strike CONT us/understudy; } # SECONDS

# A hangs, for as long as a question stands, and works again before anybody has answered.
story_frozen() {
  tell "SIGSTOP to everything at a"
  strike STOP a
  soon 80 "the verdict is SiteDown" recorded "$(verdict_is SiteDown)"
  soon 10 "the pager rings" pager_heard understudy.request.v1 $pair
  strike CONT a
  soon 20 "the question is void" recorded '.record == "voided"'
  expect_not "a late yes is taken" understudy_ approve "$(asked)" --accept-unfenced "it was frozen"
  soon 90 "peace" at_peace
  expect "users upload to a" upload frozen/1
  expect "nothing was written" nothing_written
}

# The daemon's Ceph user at B may not see the mirror daemons, and A is lost: it must not cut off what it does not know.
story_rights() {
  tell "the daemon's user at b has the profile rbd and nothing else"
  user_may "profile rbd"
  soon 40 "status says which right is missing" says_status "give it mon 'profile rbd, allow r'"
  sever a
  soon 80 "the pager rings" pager_heard understudy.request.v1 $pair
  approved
  soon 120 "the run is stuck before the promote, and the pager says why" pager_heard understudy.page.v1 "our Ceph user may not see it"
  given_up
  user_may 'profile rbd, allow r, allow command "osd blocklist" with blocklistop=rm'
  mend
  soon 90 "peace" at_peace
}
user_may() { # MON-CAPS
  silent at b ceph -c "$LAB/ceph/b/ceph.conf" auth caps client.understudy mon "$1" osd 'profile rbd' mgr 'profile rbd'
}

# Each recovery point runs `sync` in the production pod, whose process 1 reaps no child. 10 s is the shortest period that the settings allow.
story_points() {
  local wanted=${LAB_POINTS:-30} processes
  processes=$(pod_processes a)
  told_anew eval "settings rbd | sed 's/takeover: promote/takeover: clone/'"
  slowly $((wanted * 20)) "the daemon has begun $wanted recovery points" has_begun_points "$wanted"
  expect "they were synced in the pod, and have arrived" seen '.point > now * 1000 - 34000'
  told_anew settings rbd
  soon 20 "the pod at a has $processes processes, as before" has_processes a "$processes"
  say "  $(records '.record == "point_begun"' | grep -c .) points were begun, $(records '.record == "point_arrived"' | grep -c .) were seen complete at b"
}
has_begun_points() { [ "$(records '.record == "point_begun"' | grep -c .)" -ge "$1" ]; } # COUNT

# B's own disk dies when A is lost already and a human has said yes; when it is back it is full.
story_standby() {
  sever a
  soon 80 "the pager rings" pager_heard understudy.request.v1 $pair
  approved
  # Until then B's own trouble would end the run, not hold it up.
  soon 30 "the recheck is over" recorded '.record == "outcome" and .step == "recheck"'
  tell "Ceph's OSD at b dies"
  strike KILL b/osd
  soon 40 "the daemon doubts itself" recorded "$(verdict_is Blind)"
  soon 120 "the run is stuck before the promote, and the pager rings" pager_heard understudy.page.v1 '"stuck"'
  restart b/osd
  tell "it is back, but full"
  full_at_b 0.0001
  soon 60 "the daemon trusts itself again" recorded '.record == "doubt" and .why == null'
  # While all is well it looks once a minute, and two looks count.
  soon 90 "it knows that b is full" says_why "at standby-b is full"
  only_new_pages
  expect "a human says that the run may go on" eval 'understudy_ retry "$(running)"'
  # Stuck where a look at the images hangs, else stopped by the next recheck.
  soon 120 "it does not get to the promote, and the pager rings" eval 'pager_heard understudy.page.v1 "\"stuck\"" || pager_heard understudy.page.v1 "\"stopped\""'
  full_at_b 0.9
  given_up
  mend
  soon 90 "peace" at_peace
}
full_at_b() { # RATIO at which it is
  local kind
  for kind in nearfull backfillfull full; do expect "$kind at $1" at b ceph -c "$LAB/ceph/b/ceph.conf" osd "set-$kind-ratio" "$1"; done
}
# A run that can not go on is given up, and has changed nothing that counts.
given_up() {
  local run; run=$(running)
  never 10 "a promote" '.record == "intent" and .step == "promote"'
  expect "the route still leads to a" leads_to a
  expect "b is no primary" eval '! primary_at b'
  soon 40 "$run is abandoned, or has ended by itself" eval 'has_stopped || understudy_ abandon "$run" --reason "mended first"'
  soon 60 "the mirror was brought back, A is the active site" has_stopped
}
has_stopped() { recorded '.record == "run_ended" and .ending.ending == "stopped"'; }

# A is killed whole. A human says yes, B takes over with everything that a snapshot held.
story_killed() {
  users_write
  expect "users upload to a" upload killed/1
  on_disk_at_b
  hurt strike KILL a
  soon 60 "the verdict is SiteDown" recorded "$(verdict_is SiteDown)"
  soon 10 "the pager rings" pager_heard understudy.request.v1 nexus-ddrs
  never 5 "a run without an answer" '.record == "run_started"'
  expect "the route still leads to a" leads_to a
  approved
  moved_to_b
  expect "users download from b what they had uploaded to a" comes_from b killed/1
  expect "and what was there from the beginning" comes_from b first/1
  expect "users upload to b" upload killed/2
  loss_is_bounded

  tell "a comes back"
  restart a >/dev/null
  soon 120 "a human is told that two sites may serve" recorded '.record == "paged" and .kind == "old_primary_returned"'
  never 10 "the daemon does anything about it by itself" '.record == "intent"'
  expect "the route still leads to b" leads_to b
  expect "users still download from b" comes_from b killed/2
}

# A hangs whole, and B takes over. Then A goes on where it was, its Nexus and whoever writes to it.
story_hung() {
  users_write
  writes a "http://a:$port"
  expect "users upload to a" upload hung/1
  on_disk_at_b
  hurt strike STOP a
  soon 80 "the verdict is SiteDown" recorded "$(verdict_is SiteDown)"
  soon 10 "the pager rings" pager_heard understudy.request.v1 nexus-ddrs
  approved
  moved_to_b
  expect "users download from b what they had uploaded to a" comes_from b hung/1
  loss_is_bounded

  tell "a works again"
  strike CONT a
  two_sites
}

# A is cut from everybody, but lives: nobody refuses a connection, packets are simply gone, and A goes on for nobody.
story_isolated() {
  users_write
  writes a "http://a:$port"
  expect "users upload to a" upload isolated/1
  on_disk_at_b
  hurt sever a
  soon 80 "the verdict is SiteDown" recorded "$(verdict_is SiteDown)"
  soon 10 "the pager rings" pager_heard understudy.request.v1 nexus-ddrs
  expect_not "users reach a" download isolated/1
  approved
  moved_to_b
  expect "the fence is not confirmed, and the account says so" account_says 'fence +NOT CONFIRMED'
  expect "users download from b what they had uploaded to a" comes_from b isolated/1
  loss_is_bounded
  expect "a, alone, still takes itself for the primary" primary_at a

  tell "the cables of a are whole again"
  mend a
  two_sites
}
# A is back beside B. Whoever works there has gone on uploading to it: those uploads are whole there, and nowhere else.
two_sites() {
  local at
  soon 60 "a human is told that two sites may serve" recorded '.record == "paged" and .kind == "old_primary_returned"'
  say "  the pager: $(tail -n "+$((from_page + 1))" "$LAB/run/users/pager.log" | grep -F old_primary_returned | tail -n 1 | cut -c1-600)"
  never 10 "the daemon does anything about it by itself" '.record == "intent"'
  expect "the route still leads to b" leads_to b
  awk -v hurt="$hurt_ms" '$2 > hurt' "$LAB/users/by-a" >"$LAB/users/since"
  for at in a b; do
    at users "$here/numbers.py" read "http://$at:$port/repository/releases/by-a" "$LAB/users/since" >"$LAB/users/since-$at"
  done
  expect "uploads $(head -n 1 "$LAB/users/since" | cut -d' ' -f1) to $(tail -n 1 "$LAB/users/since" | cut -d' ' -f1) were taken by a since then; all are whole there" \
    eval '[ -s "$LAB/users/since-a" ] && ! grep -qv " whole$" "$LAB/users/since-a"'
  expect "and none of them is at b" eval '! grep -qv " missing$" "$LAB/users/since-b"'
}

# Users reach Nexus by a load balancer: the name stays where it is, and the balancer is switched by its hook.
story_balancer() {
  start_balancer; start_hook
  expect "the public name leads to a load balancer" at witness nsupdate -y "hmac-sha256:understudy:$(cat "$LAB/named/tsig")" <<UPDATE
server ${address[witness]}
zone ${name#*.}
update delete $name. A
update add $name. 2 A ${address[witness]}
send
UPDATE
  told_anew settings rbd balancer
  soon 10 "the cache has followed" eval 'upload balancer/1 && comes_from witness balancer/1'
  writes users "http://a:$port" # numbers.py tells a's uploads from b's by who answered
  on_disk_at_b
  hurt strike KILL a
  soon 80 "the pager rings" pager_heard understudy.request.v1 $pair
  expect "the balancer still leads to a" leads_to a
  approved
  moved_to_b
  expect "users download by the balancer what they had uploaded to a" comes_from witness balancer/1
  expect "users upload to b" upload balancer/2
  loss_is_bounded
}

# A is killed; the daemon's machine dies in the middle of the failover, Nexus at B takes minutes to start, and the name server is dead when
# the users are to be led to B.
story_obstacles() {
  local run
  users_write
  expect "users upload to a" upload obstacles/1
  on_disk_at_b
  hurt strike KILL a; strike KILL witness/named
  soon 80 "the pager rings" pager_heard understudy.request.v1 $pair
  approved
  soon 60 "Nexus is deployed at b" recorded '.record == "intent" and .step == "deploy"'
  tell "SIGKILL to everything at us"
  strike KILL us
  restart us
  tell "Nexus at b gets a thirtieth of the time"
  soon 60 "it starts" runs b nexus
  slowed 150 b/nexus
  expect "the run still waits for it" eval '! recorded ".record == \"outcome\" and .step == \"deploy\""'
  expect_not "somebody was woken for that" pager_heard understudy.page.v1 '"stuck"'
  soon 120 "the run goes on until the route" recorded '.record == "intent" and .step == "route-0"'
  soon 60 "it is stuck there, and the pager rings" pager_heard understudy.page.v1 '"stuck"'
  never 10 "a try that nobody ordered" '.record == "intent"'
  tell "the name server is back, and a human says so"
  restart witness/named
  soon 10 "the route still leads to a" leads_to a
  run=$(running)
  expect "retry $run" understudy_ retry "$run"
  moved_to_b
  expect "users download from b what they had uploaded to a" comes_from b obstacles/1
  loss_is_bounded
}

# csi-addons is to promote, and its manager at B is dead when A is lost: nobody is asked for what could not be done.
story_addons() {
  local restarted
  tell "the daemon is told that csi-addons promotes; csi-addons' manager at b dies"
  told_anew settings volume_replication
  strike KILL b/manager
  users_write
  expect "users upload to a" upload addons/1
  on_disk_at_b
  hurt strike KILL a
  soon 80 "the verdict is SiteDown" recorded "$(verdict_is SiteDown)"
  soon 10 "status says what is missing" says_status "csi-addons is down at standby-b"
  never 10 "a question or a run" '.record == "requested" or .record == "run_started"'
  expect "none came before either" eval '! recorded ".record == \"requested\""'
  restart b/manager; restarted=$EPOCHSECONDS
  soon 60 "the new manager leads" renewed_since $restarted
  soon 60 "now the pager rings" pager_heard understudy.request.v1 $pair
  approved
  moved_to_b
  expect "b is primary by the word of csi-addons, too" said_at_b Primary
  expect "users download from b what they had uploaded to a" comes_from b addons/1
  loss_is_bounded
}
said_at_b() { [ "$(kubectl_at b -n "$namespace" get volumereplication "$claim" -o jsonpath='{.status.state}')" = "$1" ]; } # STATE

renewed_since() { # EPOCH-SECONDS: the Lease of csi-addons' manager at b
  [ "$(date -d "$(kubectl_at b -n csi-addons-system get lease e8cd140a.openshift.io -o jsonpath='{.spec.renewTime}')" +%s)" -gt "$1" ]; }

# A lives, and somebody has the service moved all the same. Nothing that A has acknowledged may be lost, and A's image becomes the copy.
story_ordered() {
  local found=$LAB/users/found before
  users_write
  tell "the daemon is told that csi-addons promotes at b, and demotes at a"
  told_anew moving_settings
  before=$(image_id)
  expect "a human orders the move" understudy_ failover $pair --force --reason "a is to be switched off"
  moved_to_b
  expect "csi-addons at a has said that b has all of it" account_says 'csi-addons at the active site has demoted its volumes, and standby-b has all of their data'
  at users "$here/numbers.py" read "http://b:$port/repository/releases/by-users" "$LAB/users/by-users" "${address[a]}" >"$found"
  expect "all $(grep -c . "$found") uploads that a had acknowledged are whole at b" eval '[ -s "$found" ] && ! grep -qv " whole$" "$found"'
  soon 90 "a's image follows b's" eval 'rbd_at a mirror image status "rbd/$image" --format json | jq -e ".state == \"up+replaying\""'
  expect "and was not copied anew for that" test "$(image_id)" = "$before"
}
image_id() { rbd_at a info "rbd/$image" --format json | jq -r .id; }
moving_settings() {
  settings volume_replication | sed 's/fence: .*/fence: { workload: true, replication: true, within: 100s, polite: 30s }/'; }

# csi-addons at A is down, so that nothing is demoted there. Users must not be left without a Nexus for that.
story_unmoved() {
  expect "users upload to a" upload unmoved/1
  tell "the manager of csi-addons at a dies"; strike KILL a/manager
  expect_not "a switchover succeeds" understudy_ switchover $pair --wait
  expect "it was taken back" recorded '.record == "run_ended" and (.ending.why | startswith("demote failed"))'
  expect "users download from a" comes_from a unmoved/1
  restart a/manager
  soon 90 "csi-addons has seen that a stays primary" eval 'kubectl_at a -n $namespace get volumereplication $claim -o json |
    jq -e ".status.observedGeneration == .metadata.generation and .status.state == \"Primary\""'
  expect "users upload to a" upload unmoved/2
}

# The file of Nexus' database is damaged, and the damage is copied: nobody is led to what can not serve.
story_damaged() {
  tell "Nexus at a hangs, and the file of its database is overwritten"
  strike STOP a/nexus
  expect "its head is gone" on_volume a 'dd if=/dev/urandom of=db/nexus.mv.db bs=4096 count=2 conv=notrunc,fsync'
  soon 90 "that is copied to b" snapshot_since "$EPOCHSECONDS"
  tell "strike KILL a"
  strike KILL a
  soon 80 "the pager rings" pager_heard understudy.request.v1 $pair
  approved
  soon 180 "the run is stuck, and the pager says why" pager_heard understudy.page.v1 "Nexus at standby-b: the database is damaged"
  never 10 "a step behind deploy" '.record == "intent"'
  expect "the route still leads to a" leads_to a
}

# The daemon dies five times in one failover, each time when it has just written down what it is about to do.
story_crashes() {
  local step
  users_write
  on_disk_at_b
  hurt strike KILL a
  soon 80 "the pager rings" pager_heard understudy.request.v1 $pair
  approved
  for step in fence quiesce promote deploy route-check; do
    soon 120 "it is about to do: $step" recorded ".record == \"intent\" and .step == \"$step\""
    strike KILL us/understudy; restart us/understudy
  done
  moved_to_b resumed
  expect "the daemon was started five times anew" test "$(records '.record == "started"' | grep -c .)" = 5
  expect "and promoted once" test "$(find "$LAB/us/state/runs" -path '*/promote-*/ended' | grep -c .)" = 1
  loss_is_bounded
}

# A dies while a copy is under way: of that copy nothing counts, and neither does the one before it.
story_midsync() {
  users_write
  on_disk_at_b
  # The copy that counts is older than in other stories, and some uploads must be older still.
  written_for 140
  begin_slow_copy
  hurt strike KILL a
  expect "the copy was not over" copy_under_way
  soon 80 "the pager rings" pager_heard understudy.request.v1 $pair
  expect "the question knows of the broken copy" recorded '.record == "requested" and .request.evidence.points[0].mid_sync'
  approved
  moved_to_b
  expect "the volume at b has nothing of the broken copy" on_volume b 'test ! -e changes'
  loss_is_bounded
}
begin_slow_copy() {
  tell "64 MB change at a, and the line on which b copies them is bad"
  # The only snapshot is the one below: neither ours nor those of the VolumeReplication's schedule come between.
  strike KILL a/snapshots; strike STOP a/manager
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

# rbd-mirror at B is dead, so that the copy grows old, and then A is lost: a yes must name the loss.
story_stale() {
  users_write
  on_disk_at_b
  written_for 90
  tell "a loss of 90 s is the limit, and rbd-mirror at b dies"
  sed -i 's/rpo_max: .*/rpo_max: 90s/; s/approval_ttl: .*/approval_ttl: 1m/' "$LAB/us/understudy.yaml"
  strike HUP us/understudy
  strike KILL b/rbd-mirror
  soon 120 "the copy is older than that, and why says so" says_why 'CLOSED +rpo +possible loss .*, limit 90'
  hurt strike KILL a
  soon 80 "the pager rings" pager_heard understudy.request.v1 $pair
  expect_not "a yes that does not name the loss is taken" understudy_ approve "$(asked)" --accept-unfenced "it burns"
  expect_not "one that names less than may be lost" understudy_ approve "$(asked)" --accept-unfenced "it burns" --accept-loss 100s
  approved --accept-loss 10m
  restart b/rbd-mirror
  moved_to_b
  expect "the journal has who accepted which loss" recorded '.record == "answered" and .answer.accept_loss_ms == 600000'
  loss_is_bounded
}
says_why() { understudy_ why $pair | grep -Eq "$1"; } # PATTERN

# A pair of three images is promoted together, and each has its own content.
story_volumes() {
  local each more=(more-1 more-2)
  for each in "${more[@]}"; do
    head -c 1M /dev/urandom >"$LAB/users/$each"
    expect "a has the image $each" rbd_at a import "$LAB/users/$each" "rbd/$each"
    expect "it is mirrored" rbd_at a mirror image enable "rbd/$each" snapshot
  done
  soon 90 "both are complete at b" are_whole_at_b "${more[@]}"
  told_anew eval "settings rbd | sed 's|images: \[|&rbd/more-1, rbd/more-2, |; s/^    rpo_max: .*/&\n    skew_max: 10m/'"
  on_disk_at_b
  tell "a is killed"; strike KILL a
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
story_forced() {
  told_anew eval "settings rbd | sed 's/^mode: .*/mode: auto/; s/fence: .*/fence: { workload: true, within: 40s, polite: 5s }/'"
  on_disk_at_b
  tell "the kubelet at a hangs, and Nexus is killed"
  strike STOP a/kubelet; strike KILL a/nexus
  soon 60 "the verdict is ServiceDown" recorded "$(verdict_is ServiceDown)"
  never 25 "a request or a run while the API server answers" "$accusing"
  expect_not "a failover that is not forced is accepted" understudy_ failover $pair --reason "it is down"
  expect "a forced one is" understudy_ failover $pair --force --reason "Nexus is lost"
  soon 300 "the run is cancelled" has_stopped
  expect_not "it tried to promote" recorded '.record == "intent" and .step == "promote"'
  expect "the route still leads to a" leads_to a
  tell "the kubelet works again"; strike CONT a/kubelet
  soon 200 "the volume at a is detached" is_detached a
  from_record=$(newest)
  expect "the failover is forced again" understudy_ failover $pair --force --reason "Nexus is lost"
  moved_to_b
  expect_not "the fence is unconfirmed" account_says 'fence +NOT CONFIRMED'
  expect "users download from b" comes_from b first/1
}

# The daemon and its promote are killed together. The run resumes by itself, or an operator finishes it.
story_interrupted() {
  local turn since=$from_record
  users_write
  on_disk_at_b
  hurt strike KILL a
  kill_the_promote 1
  for turn in 1 2 3; do
    soon 300 "the run ends or is stuck" eval '[ -n "$(records ".record == \"run_ended\" or .record == \"stuck\"" "$since")" ]'
    ! silent ended_well || break
    expect_not "it is stuck after the promote" has_promoted
    [ $turn != 2 ] || silent rbd_at b mirror image promote --force "rbd/$image" || true
    since=$(newest)
    expect "an operator retries" understudy_ retry "$(running)"
  done
  moved_to_b resumed
  loss_is_bounded
}

# The same while the promote rolls an unfinished copy back. Half a promote must not pass for a complete one.
story_halfway() {
  on_disk_at_b
  begin_slow_copy
  tell "a hangs"; strike STOP a
  expect "the copy was not over" copy_under_way
  kill_the_promote 2.5
  soon 300 "the run is stuck at the promote" recorded '.record == "stuck" and .step == "promote"'
  expect_not "the promote counts as done" has_promoted
  never 15 "another promote, or a deploy" '.record == "intent" and (.step == "promote" or .step == "deploy")'
  expect "the route still leads to a" leads_to a
  journal_is_sound
}
kill_the_promote() { # SECONDS after its start
  soon 120 "the pager rings" pager_heard understudy.request.v1 $pair
  approved --accept-loss 10m
  wait_until 300 silent compgen -G "$LAB/us/state/runs/*/promote-*/running" || failed "no promote started"
  sleep "$1"
  tell "SIGKILL to the daemon and its promote"; restart us
  soon 20 "the daemon answers again" understudy_ status
}
has_promoted() { recorded '.record == "outcome" and .step == "promote" and .result.done != null'; }

# --- What a story may use

story='' from_record=0 from_page=0
accusing='(.record == "verdict" and .to == "SiteDown") or .record == "requested" or .record == "run_started"'

tell() { printf '\n'; say "$*"; }
sever() { set_cables cut "$@"; }
mend() { if [ $# -gt 0 ]; then set_cables "" "$@"; else rm -f "$LAB"/cables/*; lay_cables; fi; }
silent() { "$@" >"$LAB/run/silent" 2>&1; }
expect() { local what=$1; shift; silent "$@" || failed "not so: $what"; say "  so it is: $what"; }
expect_not() { local what=$1; shift; ! silent "$@" || failed "$what"; say "  not so: $what"; }
soon() { # SECONDS WHAT COMMAND...
  local limit=$1 what=$2 since=$SECONDS; shift 2
  pause=0.5 wait_until "$limit" silent "$@" || failed "not within $limit s: $what"
  say "  after $((SECONDS - since)) s: $what"
}
never() { # SECONDS WHAT RECORDS: watches for so long that no record like these comes
  local from end=$((SECONDS + $1)); from=$(newest)
  while [ $SECONDS -lt $end ]; do
    [ -z "$(records "$3" "$from")" ] || failed "came: $2: $(records "$3" "$from" | head -1)"
    sleep 0.5
  done
  say "  for $1 s never: $2"
}
failed() {
  {
    printf '\nlab: FAILED in story %s: %s\n' "$story" "$1"
    echo "what was run last said: $(tail -3 "$LAB/run/silent" | head -c 2000)"
    understudy_ status; understudy_ why $pair; tail -3 "$LAB/run/users/pager.log" | head -c 2000
    echo "the last records:"; records true "$from_record" | tail -15 | head -c 4000
  } >&2 2>&1 || true
  exit 1
}

newest() { understudy_ journal show --json | tail -n 1 | jq .seq; }
records() { # FILTER [NUMBER]: records newer than that, or of this story, one a line
  understudy_ journal show --json --after "${2:-$from_record}" | jq -c ".record | select($1)"; }
recorded() { [ -n "$(records "$1")" ]; } # FILTER
verdict_is() { echo ".record == \"verdict\" and .to == \"$1\""; }
only_new_pages() { from_page=$(grep -c . "$LAB/run/users/pager.log" || true); }
pager_heard() { tail -n "+$((from_page + 1))" "$LAB/run/users/pager.log" | grep -F "$1" | grep -qF "$2"; } # TYPE WORD
seen() { understudy_ status --json | jq -e ".view.pairs[0] | $1"; } # FILTER
domain_is() { seen "[.domains[] | select(.[0] == \"$1\")][0][1] | . == \"$2\" or .state? == \"$2\""; } # DOMAIN STATE
domains_down() { seen '[.domains[][1]] | length == 3 and all(. == "down" or .state? == "down")'; }
says_status() { understudy_ status | grep -qF "$1"; } # WORDS
last_life() { understudy_ status | grep -q "last sign of life  *$1"; }
at_peace() { is_ready && seen '.verdict == "Up"'; }
nothing_written() { ! recorded '.record == "intent" or .record == "role_changed"'; }
leads_to() { # PLACE
  if [ -d "$LAB/balancer" ]; then [[ $(balancer_leads_to) == *-$1 ]]
  else [ "$(at users getent ahostsv4 $name | awk 'NR == 1 { print $1 }')" = "${address[$1]}" ]; fi; }
comes_from() { [ "$(download "$2")" = "downloaded $2 from ${address[$1]}: whole" ]; } # PLACE NAME
primary_at() { rbd_at "$1" info "rbd/$image" --format json | jq -e .mirroring.primary; } # SITE
account_says() { understudy_ report | grep -Eq "$1"; } # PATTERN

told_anew() { # COMMAND...: the daemon is started anew with the settings that it prints
  strike KILL us/understudy
  "$@" >"$LAB/us/understudy.yaml"
  restart us/understudy
  soon 60 "peace" at_peace
  soon 60 "the daemon knows how old the copy is" knows_the_loss
}
# Waits until what was acknowledged so far is in a snapshot that is whole at B, so that a failover must keep it.
on_disk_at_b() { # rbd-mirror tells the time of a snapshot up to half a minute late
  # The database of Nexus tells its file within half a second; what the kernel has of it is written by force.
  soon 90 "a snapshot later than the upload" snapshot_since "$EPOCHSECONDS"
  on_volume a 'sync -f .'
  soon 90 "a snapshot later than the sync, whole at b" snapshot_since "$EPOCHSECONDS"
}
# Users upload numbered artifacts all the time, to wherever the public name leads.
users_write() { writes users "http://$name:$port"; }
writes() { # PLACE URL: from there, to that Nexus
  mkdir -p "$LAB/users"
  spawn "$1" writer "$here/numbers.py" write "$2/repository/releases/by-$1" "$LAB/users/by-$1"
  soon 10 "somebody at $1 uploads numbered artifacts all the time" test -s "$LAB/users/by-$1"
}
written_for() { # SECONDS: longer than any loss that will be named
  local first; read -r _ first _ <"$LAB/users/by-users"
  soon "$1" "users have uploaded for more than $1 s" eval "[ \$EPOCHSECONDS -gt $((first / 1000 + $1)) ]"
}
runs() { local file; read -r file _ <<<"$(part_of "$1" "$2")"; living "$file"; } # PLACE PART
slowed() { # SECONDS PLACE/PART
  local end=$((SECONDS + $1))
  while [ $SECONDS -lt $end ]; do strike STOP "$2"; sleep 2.9; strike CONT "$2"; sleep 0.1; done
}
hurt() { # COMMAND...
  written_for 100
  tell "$*"
  hurt_ms=$((${EPOCHREALTIME/[.,]/} / 1000))
  "$@"
}
# Of what users had from a, nothing is lost that is older than the question had named.
loss_is_bounded() {
  local found=$LAB/users/found bound
  bound=$(records '.record == "requested"' | tail -n 1 | jq .request.bound.at_most)
  at users "$here/numbers.py" read "http://b:$port/repository/releases/by-users" "$LAB/users/by-users" "${address[a]}" >"$found"
  expect "$(account_of_loss "$found" "$bound")" test "$(lost_beyond "$found" "$bound")" = "none"
}
account_of_loss() { # FILE BOUND
  awk -v bound="$2" -v hurt="$hurt_ms" '{ count[$4]++ } $4 == "whole" { newest = $1; at = $2 } $4 != "whole" && !lost { lost = $2 }
    END { printf "of %d uploads to a %d are whole at b, %d missing, %d damaged; the newest that survived is number %d, %.1f s " \
      "before the end of a; all are whole that are older than %.1f s; the question had named %.1f s", NR, count["whole"], count["missing"],
      count["damaged"], newest, (hurt - at) / 1000, lost ? (hurt - lost) / 1000 : 0, bound / 1000 }' "$1"
}
# "none", if at least ten uploads were older than the bound.
lost_beyond() { # FILE BOUND
  awk -v safe=$((hurt_ms - $2)) '$2 < safe { old++; if ($4 != "whole") lost++ }
    END { print lost ? lost : old < 10 ? "nothing is shown: " old + 0 " were older" : "none" }' "$1"
}
snapshot_since() { recorded ".record == \"source_time\" and .image == \"rbd/$image\" and .time_ms > $1 * 1000"; } # EPOCH-SECONDS
asked() { records '.record == "requested"' | tail -n 1 | jq -r .request.id; } # the newest question
running() { records '.record == "run_started"' | tail -n 1 | jq -r .run.id; } # the newest run
approved() { # [ARGUMENTS...]
  local request word="the data centre says that the power is off"; request=$(asked)
  expect "a human says yes to $request" understudy_ approve "$request" --accept-unfenced "$word" "$@"
}
# The plan came to its end, step by step, and left what it should.
moved_to_b() { # [resumed]: after that a step may have begun a second time behind others
  local backbone once=uniq
  [ "${1:-}" != resumed ] || once="awk !begun[\$0]++"
  soon 400 "the run has ended" recorded '.record == "run_ended"'
  expect "it succeeded" recorded '.record == "run_ended" and .ending.ending == "succeeded"'
  # restore, bound, undo-point and mirror-back run beside these.
  backbone=$(records '.record == "intent"' | jq -r .step | grep -vxE 'restore|bound|undo-point|mirror-back' |
    $once | paste -sd' ')
  expect "its steps: $backbone" test "$backbone" = \
    "recheck fence consistency-point quiesce promote-recheck promote deploy verify route-0 route-check report"
  expect "it was one run" test "$(records '.record == "run_started"' | grep -c .)" = 1
  expect "b is primary" primary_at b
  soon 10 "the route leads to b" leads_to b
  journal_is_sound
}
# The counts of the rules that were checked are kept for `tests/run invariants`.
journal_is_sound() {
  expect "the journal keeps every rule" understudy_ journal verify --json
  [ ! -x "$programs/invariants" ] || "$programs/invariants" "${story// /-}" <"$LAB/run/silent"
}
# Nexus is stopped until its volume is detached, and started again.
remounts() { # SITE
  local set=statefulset/$pair-nxrm-ha
  # It would scale the StatefulSet back.
  strike STOP "$1/operator"
  # First: a kubelet keeps the grace period with which it began to stop a pod.
  expect "the pod is deleted" kubectl_at "$1" -n $namespace delete pod "$pair-nxrm-ha-0" --grace-period 10 --wait=false
  expect "Nexus is scaled to zero" kubectl_at "$1" -n $namespace scale "$set" --replicas 0
  soon 120 "its volume is detached" is_detached "$1"
  expect "it is scaled to one" kubectl_at "$1" -n $namespace scale "$set" --replicas 1
  strike CONT "$1/operator"
  soon 300 "its pod is ready" pod_is_ready "$1"
}
is_detached() { [ -z "$(kubectl_at "$1" get volumeattachments -o name)" ]; } # SITE
pod_is_ready() { nexus_pod "$1" -o json | jq -e '.metadata.deletionTimestamp == null and any(.status.conditions[]; .type == "Ready" and .status == "True")'; } # SITE
