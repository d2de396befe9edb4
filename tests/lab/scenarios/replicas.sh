# replicas.sh - two replicas of the daemon, at the places us and us2, with the settings that `init` writes.
#
#   idle       the leader is killed, frozen and cut off while the pair is healthy
#   takeover   a is killed. In each step of the takeover the leader is killed, and restarted with an empty state directory
#   return     the same in each step of the return; it needs the lab that `takeover` or `stalls` has left
#   stalls     a takeover in which the leader is frozen or cut off, and comes back after the other one has taken its place
#   alone      a is killed, and both replicas with it. A single daemon starts with an empty directory, and takes over
#   chart      the Helm chart runs the replicas on the node of b (chart.sh)
#
# Each change of leader adds a row to tests/bench/results/leaders.jsonl. Start reading at `replicas_takeover` and `fail_in`.
# shellcheck shell=bash disable=SC2154,SC2034 # the variables are those of tests/lab/lab

leader_rows=$root/tests/bench/results/leaders.jsonl
new_leader_within_ms=15000

replicas() { # [PART...]
  local part
  [ $# -gt 0 ] || set -- idle takeover return stalls alone chart
  for part in "$@"; do declare -F "replicas_$part" >/dev/null || die "no part $part: idle takeover return stalls alone chart"; done
  for part in "$@"; do
    scenario="replicas $part"
    if [ "$part" = chart ] || [[ $part != return && ! -e $LAB/replicas-unused ]]; then
      up_by_init
      separate_state_directories
    fi
    rm -f "$LAB/replicas-unused"
    announce "$scenario"
    noted "replicas_$part"
  done
}
# Both places have the same settings, so each mounts its own directory at the same path.
separate_state_directories() {
  local place
  for place in us us2; do
    install -d -m 700 "$LAB/newcomer/state" "$LAB/state-$place"
    at $place mount --bind "$LAB/state-$place" "$LAB/newcomer/state"
  done
  touch "$LAB/replicas" "$LAB/replicas-unused"
}

replicas_idle() {
  local fault
  start_replicas
  for fault in killed frozen cut; do
    replace_leader $fault idle
    rejoin $fault
    slowly 120 "the pair is protected" is_protected
    find_leader
  done
  expect "the follower pauses the pair" at_follower understudy_ pause "$pair" --reason "maintenance"
  expect "the leader knows it" seen .pause
  replace_leader killed idle; rejoin killed
  soon 30 "so does the next leader" seen .pause
  find_leader
  expect "the follower resumes it" at_follower understudy_ resume "$pair"
  expect_not "a change of leader has sent an alert" pager_received understudy.page.v1 '"site_down"'
  journals_verify
  touch "$LAB/replicas-unused"
}

replicas_takeover() {
  start_replicas
  begin_outage
  fail_in killed clone start check
  approve_at_follower
  fail_in killed recheck fence release verify route-0 route-check report
  has_taken_over
}

replicas_stalls() {
  start_replicas
  begin_outage
  fail_in frozen clone
  fail_in cut start
  approve_at_follower
  fail_in frozen release
  fail_in cut route-0
  has_taken_over
}

replicas_return() {
  [ -e "$LAB/replicas" ] || die "run the part takeover first"
  find_leader
  expect "users upload to b" upload replicas/at-b
  old_site_is_back
  only_new_pages; run_began=$(now_ms)
  expect "the follower starts the return" at_follower understudy_ return "$pair" --reason "a is back"
  fail_in killed survey carry preserve copy-back hand-over home verify route-0 route-check discard report
  run_succeeds survey carry preserve copy-back hand-over home replicate verify route-0 route-check discard
  soon 20 "users download from a what they had uploaded to b" comes_from a replicas/at-b
  expect "and what a had before" comes_from a first/1
  expect "users upload to a" upload replicas/returned
  expect "no clone is left at b" test "$(images_at b)" = "$image"
}

replicas_alone() {
  local place
  start_replicas
  begin_outage
  for place in us us2; do send_signal KILL $place; delete_state $place; done
  leader=us2 daemon_place=us2
  start_daemon us2
  slowly 600 "the new daemon requests a takeover, and Nexus is ready at b" is_ready_to_approve
  expect "the request names the possible loss" seen '.request.bound.at_most? > 0'
  expect "an operator approves" understudy_ approve "$(seen .request.id | jq -r .)" --accept-unfenced "power is off" --accept-loss 30m
  has_taken_over
}

# --- Replicas

other_than() { case $1 in us) echo us2 ;; us2) echo us ;; understudy-*) echo "understudy-$((1 - ${1#*-}))" ;; esac; } # PLACE or POD
at_follower() { local daemon_place; daemon_place=$(other_than "$leader"); "$@"; } # COMMAND...
replica() { understudy_ status --json | jq -er ".replica | $1"; } # FILTER
follows() { replica ".role == \"follower\" and .leader == \"$leader\""; }
# Sets `leader`, and directs `understudy_` to it.
find_leader() {
  soon 60 "there is a leader" replica .leader
  leader=$(replica .leader); daemon_place=$leader
  soon 60 "$leader leads, and the other replica follows" at_follower follows
}
start_replicas() {
  start_daemon us; start_daemon us2
  find_leader
  # shellcheck disable=SC2016 # for the inner shell
  spawn b holders bash -c '"$@" | while read -r holder; do echo "$((${EPOCHREALTIME/[.,]/} / 1000)) $holder"; done' - \
    "$KUBE_BIN/kubectl" --kubeconfig "$LAB/k8s/site-b/admin.kubeconfig" -n understudy get lease "understudy.leader.$pair" --watch \
    -o 'jsonpath={.spec.holderIdentity}{"\n"}'
  soon 30 "the Lease is watched" test -s "$LAB/run/b/holders.log"
  slowly 240 "the pair is protected" is_protected
}
lease_holder() { awk 'NF == 2 { holder = $2 } END { print holder }' "$LAB/run/b/holders.log"; }
holder_is_not() { [ "$(lease_holder)" != "$1" ]; } # HOLDER
# Its journal is kept for whoever examines a failure.
delete_state() { # PLACE
  local kept; kept=$LAB/run/$1/deleted-$(now_ms)
  mkdir -p "$kept"; cp "$LAB/state-$1"/journal-*.jsonl "$kept"
  find "$LAB/state-$1" -mindepth 1 -delete
}

# Causes a fault of the leader, and waits until the other replica holds the Lease.
replace_leader() { # killed|frozen|cut STEP
  local holder since took open
  holder=$(lease_holder) since=$(now_ms) last_fault=$1
  # The daemon first: finding all processes of a place takes longer than some steps.
  case $1 in
    killed) kill -KILL "$(live_pid "$LAB/run/$leader/understudy-newcomer.pid")"; send_signal KILL "$leader" ;;
    frozen) kill -STOP "$(live_pid "$LAB/run/$leader/understudy-newcomer.pid")"; send_signal STOP "$leader" ;;
    cut) cut_cable "$leader" ;;
  esac
  # A short step may have ended before the fault.
  open=$(open_steps "$leader" || true)
  [ "$1" != killed ] || delete_state "$leader"
  leader=$(other_than "$leader"); daemon_place=$leader
  pause=0.1 wait_until 90 holder_is_not "$holder" || failed "no new leader after the old one was $1"
  took=$(awk -v since="$since" -v old="$holder" '$1 > since && NF == 2 && $2 != old { print $1 - since; exit }' "$LAB/run/b/holders.log")
  say "  $2: the leader is $1${open:+ during $open}, and $leader leads after $took ms"
  jq -nc --arg fault "$1" --arg part "${scenario#* }" --arg open "$open" --argjson took "$took" --arg at "$(date -u +%FT%TZ)" \
    --arg commit "$(cat "$programs/commit" 2>/dev/null || commit)" --argjson load "$(cut -d' ' -f1 /proc/loadavg)" \
    '{ $fault, $part, $open, $took, $at, $commit, $load }' >>"$leader_rows"
  slowest_ms=$((took > slowest_ms ? took : slowest_ms))
}
slowest_ms=0 last_fault=none
# The former leader comes back.
rejoin() { # killed|frozen|cut
  local former; former=$(other_than "$leader")
  case $1 in
    killed) start_daemon "$former" ;;
    frozen) send_signal CONT "$former" ;;
    cut) repair_cable "$former" ;;
  esac
}

# Whether a step of this run has begun. The files are read directly: a command would take longer than some steps.
has_begun() { # PLACE STEP
  step_records "$1" | awk -v since="$run_began" -v step="$2" '$1 >= since && $2 == "intent" && $3 == step { found = 1 } END { exit !found }'
}
# Prints time, kind and step of each start and end of a step, also of those that were copied from the other replica.
step_records() { # PLACE
  grep -hsoE '"wall_ms":[0-9]+,"boot_id":[0-9]+\},("prev":"[0-9a-f]+",)?"record":\{"record":"(intent|outcome)","pair":"[^"]+","run":"[^"]+","step":"[^"]+' \
    "$LAB/state-$1"/journal-*.jsonl | sed -E 's/^"wall_ms":([0-9]+).*"(intent|outcome)".*"/\1 \2 /'
}
open_steps() { # PLACE
  step_records "$1" | awk '{ last[$3] = $2 } END { for (step in last) if (last[step] == "intent") print step }' | sort | paste -sd' '
}
fail_in() { # killed|frozen|cut STEP...
  local fault=$1 step; shift
  for step in "$@"; do
    pause=0.02 wait_until 600 has_begun "$leader" "$step" || failed "$leader has not begun the step $step"
    replace_leader "$fault" "$step"
    rejoin "$fault"
    [ "$fault" = killed ] || soon 60 "the former leader follows" at_follower follows
  done
}

# --- Runs

# A takeover prefers the newest proven point to a newer one.
upload_is_proven() {
  expect "users upload to a" upload replicas/at-a
  slowly 240 "a recovery point with that upload is proven" seen ".copy.proven > $(($(now_ms) + 2000))"
}
begin_outage() {
  upload_is_proven
  find_leader
  only_new_pages; run_began=$(now_ms)
  announce "a is killed"; send_signal KILL a
}
is_ready_to_approve() { seen '.request.kind == "takeover" and any(.run.steps[]?; .step == "check" and .status.state == "done")'; }
approve_at_follower() {
  slowly 600 "a takeover is requested, and Nexus is ready at b" is_ready_to_approve
  soon 60 "the other replica follows" at_follower follows
  expect "an operator approves at the follower" \
    at_follower understudy_ approve "$(seen .request.id | jq -r .)" --accept-unfenced "power is off" --accept-loss 30m
}
has_taken_over() {
  run_succeeds clone start check recheck fence release verify route-0 route-check
  soon 20 "users download from b what they had uploaded to a" comes_from b replicas/at-a
  expect "users upload to b" upload replicas/taken-over
  expect "b has one clone" test "$(images_at b | grep -cvx "$image")" = 1
  expect_not "the mirrored image at b was promoted" primary_at b
}
run_succeeds() { # STEP...: those that the report must show
  local step report=$LAB/run/report-${scenario#* }
  slowly 600 "the run has succeeded" ended_well
  understudy_ report >"$report" || failed "there is no report"
  for step in "$@"; do grep -qF "  $step started" "$report" || failed "$report does not show the start of $step"; done
  say "  ok: the report at $leader shows all steps"
  journals_verify
  soon 30 "the pager is notified of the end" pager_received understudy.run-ended.v1 '"succeeded": true'
  local repeated; repeated=$(repeated_notices)
  expect "it has received no notice twice: $repeated" test -z "$repeated"
}
# A leader that is cut off in the last step may report the end of the run. Its successor then repeats that, with the same id.
repeated_notices() {
  tail -n "+$((from_page + 1))" "$LAB/run/users/pager.log" |
    awk -v fault="$last_fault" '!(fault == "cut" && $3 == "understudy.run-ended.v1" && ++seen[$2] == 2)' |
    cut -d' ' -f3- | grep -v '^understudy.verdict' | sort | uniq -d
}
journals_verify() {
  journal_verifies
  if live_pid "$LAB/run/$(other_than "$leader")/understudy-newcomer.pid" >/dev/null; then at_follower journal_verifies; fi
  # Last, so that a slow machine does not hide the other results.
  expect "each new leader came within $new_leader_within_ms ms: at most $slowest_ms" test "$slowest_ms" -le $new_leader_within_ms
}
