# switchovers.sh - planned moves by promote, with a daemon at each site and somebody who uploads all the time: one that is abandoned and one
# that fails, both directions with the daemon killed in each step, so many in a row, and one that both daemons are asked for at once. All
# that was acknowledged is there in the end.
# shellcheck shell=bash

switchovers() { # [TIMES] [rbd|volume_replication]
  if [ ! -e "$LAB/ready" ]; then LAB_GRACE=15 up; fi
  ! takes_over_on_a_clone || die "the daemon of this lab clones: lab down, then again"
  scenario=switchovers moves=${1:-10} promoter=${2:-rbd}
  noted moved_by_promote
}

moved_by_promote() {
  local turn before; before=$(image_id)
  touch "$LAB/spent"
  # With csi-addons the user of the probe, who may only read, is all that the daemon has of Ceph at a.
  if [ "$promoter" != rbd ]; then restart_with eval "settings $promoter | grep -v '^    clone:'"; fi
  second_daemon
  start_writing
  is_abandoned
  rolls_back
  moves_through_crashes switchover restore catch-up stop demote clean-promote deploy verify route-0 route-check
  moves_through_crashes return catch-up stop demote clean-promote home verify route-0 route-check
  for ((turn = 1; turn < moves; turn++)); do
    if ((turn % 2)); then moves_to b switchover; else moves_to a return; fi
  done
  if ((moves % 2)); then moves_to b switchover; fi
  announce "the last move is requested from the daemon at a"
  daemon_at a
  soon 150 "it has followed the route" is_role at_a
  moves_to a switchover
  both_at_once
  end_writing
  expect "all $(grep -c . "$numbers") uploads are intact" test "$(lost_at b "$numbers")" = 0
  expect "the image at a was never copied again" test "$(image_id)" = "$before"
  expect "its journal verifies" understudy_ journal verify
  daemon_at b
  expect "that of the other daemon, too" understudy_ journal verify
}

moves_to() { # SITE ORDER
  local since
  soon 120 "the active site is up" seen '.verdict == "Up"'
  from_record=$(newest); since=$(now_ms)
  expect "the service moves to $1" understudy_ "$2" $pair --wait
  soon 60 "users upload to $1" uploads_to "$1" "$since"
  announce "no Nexus for $(gap "$since" "$1") ms: $(durations)"
}

moves_through_crashes() { # ORDER STEP...
  soon 120 "the active site is up" seen '.verdict == "Up"'
  from_record=$(newest)
  expect "a $1 is requested" understudy_ "$1" $pair
  crash_in "${@:2}"
  soon 200 "it has succeeded" ended_well
}

# A rollback at the last moment: b has promoted the image, and Nexus has run on it.
rolls_back() {
  local since good=$LAB/us/good.yaml
  cp "$LAB/us/understudy.yaml" "$good"
  # A missing repository would not do: verify expects none that the active site lacks too.
  restart_with sed "/^    verify:/s|within: 1m|within: 10s, http: { url: 'http://${address[b]}:$port/repository/releases/none-such' }|" "$good"
  from_record=$(newest)
  expect "a switchover is requested that cannot be verified" understudy_ switchover $pair
  soon 300 "it is rolled back" recorded '.record == "run_stopping" and (.why | startswith("verify failed"))'
  crash_in roll-back
  soon 300 "it has ended" recorded '.record == "run_ended"'
  since=$(now_ms)
  soon 60 "users upload to a" uploads_to a "$since"
  restart_with cat "$good"
}

# Both images are demoted then.
is_abandoned() {
  from_record=$(newest)
  expect "a switchover is requested" understudy_ switchover $pair
  soon 120 "the demotion begins" recorded '.record == "noted" and .step == "demote" and .key == "begun"'
  expect "it is paused" understudy_ pause $pair --reason "wait"
  soon 60 "the demotion is complete" recorded '.record == "outcome" and .step == "demote"'
  expect "it is abandoned" understudy_ abandon "$(seen .run.id | jq -r .)" --reason "not today"
  expect "and resumed" understudy_ resume $pair
  soon 300 "it has ended" recorded '.record == "run_ended"'
  soon 60 "users upload to a" uploads_to a "$(now_ms)"
}

both_at_once() {
  local since
  daemon_at b
  soon 180 "the daemon at b stands by" seen '.role.role == "at_a" and .verdict == "Up"'
  since=$(now_ms)
  expect "it is asked for a switchover" understudy_ switchover $pair
  daemon_at a
  expect "and that at a for a return" understudy_ return $pair
  soon 300 "users upload to b" uploads_to b "$since"
  soon 150 "the daemon at a knows it" is_role at_a
  daemon_at b
  soon 150 "that at b, too" is_role at_b
  expect_not "the image at a is primary" primary_at a
  daemon_at a
}

image_id() { rbd_at a info "rbd/$image" --format json | jq -r .id; }
