# failback.sh - `understudy return` by blocks: is the old site exactly what the clone was, and what does it cost?
#
#   exact        changes at both sites, a return, and an outage right behind it
#   interrupted  a return with the daemon killed in each step and the link cut during the copy; then the kept snapshot is opened
#   unknown      a return that is abandoned, then one with a new state directory from a clone as earlier releases made it
#   cost         the same changes on a volume with 1 x and with 10 x the data
# shellcheck shell=bash disable=SC2154,SC2034 # the variables are those of tests/lab/lab

failback() { # [PART...]: they build on each other, in this order
  local part parts=("$@")
  [ $# -gt 0 ] || parts=(exact interrupted unknown cost)
  # The recovery points, kept snapshots and clones of all parts can fill the usual 4 GiB at b.
  if [ ! -e "$LAB/ready" ]; then OSD_BYTES=$((8 << 30)) LAB_TAKEOVER=clone LAB_GRACE=15 LAB_VOLUME=${LAB_VOLUME:-3Gi} up; fi
  takes_over_on_a_clone || die "the daemon of this lab promotes: lab down, then again"
  for part in "${parts[@]}"; do scenario="failback $part"; noted "failback_$part"; done
}

contents() { at users "$here/machinery/contents.py" "$1" "http://${address[$2]}:$port" "${@:3}"; } # COMMAND SITE ARGUMENTS...
holds() { contents list "$1" >"$LAB/users/now" || return $could_not_check; diff "$2" "$LAB/users/now"; } # SITE LIST
has_new_point() { soon 180 "a recovery point of now is complete at b" seen ".point > $(($(now_ms) + ${1:-0}))"; } # [MS LATER]
returns() { understudy_ return "$pair" --reason "a is back" --wait; }
detail() { records ".record == \"outcome\" and .step == \"$1\"" | tail -n 1 | jq -r .result.done.detail; } # STEP

takes_over() {
  soon 180 "an approval is requested" recorded '.record == "requested"'
  soon 400 "Nexus is ready at b" answered
  expect "an operator approves" approve_as_shown
}
old_site_is_back() {
  restart a >/dev/null
  soon 300 "a is seen again" old_site_is_up
}
# The probes have other names in the settings of `init` than in those of the lab.
old_site_is_up() { seen '[.signals[] | select(.name | test("^(web|api|gz-nexus|gz-api)$")) | .state.state] == ["up", "up"]'; }

failback_exact() {
  local lists=$LAB/users/lists own='^file (files/late/|packages/pool/l/late/)'
  mkdir -p "$lists"
  soon 120 "the pair is healthy" is_healthy
  expect "users work at a" contents first a "$lists"
  # What is uploaded in the last seconds before a recovery point counts as late.
  has_new_point 10000
  from_record=$(newest)
  expect "no more recovery points are taken" understudy_ pause "$pair"
  # One that is under way ends first.
  soon 60 "the last one is old" seen ".point < (now * 1000 - 20000)"
  expect "a takes uploads that b does not get" contents late a "$lists"
  contents list a | grep -E "$own" >"$lists/only-at-a"
  soon 30 "they are on its disk" on_volume a 'sleep 1; sync -f .'
  announce "a is killed"; send_signal KILL a
  expect "the daemon goes on" understudy_ resume "$pair"
  takes_over
  [ -z "${LAB_OLD_KERNEL:-}" ] || expect "the driver has flattened the clone" eval "rbd_at b info rbd/$(image_of b) --format json | jq -e '.parent == null'"
  expect "users work at b" contents work b "$lists" 0
  { contents list b | grep -Ev "$own"; cat "$lists/only-at-a"; } | LC_ALL=C sort >"$lists/expected"
  expect_not "b has the late uploads" holds b "$lists/expected"
  old_site_is_back
  understudy_ return "$pair" --dry-run
  expect "the service returns" returns
  announce "steps in milliseconds: $(durations)"
  expect "a has all that b had, and its own late uploads" holds a "$lists/expected"
  expect "Maven's metadata has the versions of both sites" test "$(contents versions a)" = "1 2 3"
  expect "only the file that both have changed is listed" test \
    "$(cat "$LAB/$daemon_dir"/state/runs/*/only-at-the-old-site.txt)" = "files/both: it was changed at both sites"
  from_record=$(newest)
  announce "a is killed again"; send_signal KILL a
  takes_over
  expect "b has all of it" holds b "$lists/expected"
}

failback_interrupted() {
  local lists=$LAB/users/lists digest kept
  expect "users work at b" contents work b "$lists" 1
  digest=$(on_volume b 'head -c 300M /dev/urandom | tee large | md5sum')
  contents list b >"$lists/expected"
  old_site_is_back
  from_record=$(newest)
  expect "the return begins" understudy_ return "$pair"
  crash_in survey carry preserve copy-back
  pause=0.2 soon 200 "a part is copied" has_copied
  send_signal KILL us/understudy; restart us/understudy
  soon 20 "the daemon answers again" understudy_ status
  announce "the link to a is cut"; cut_cable a
  soon 200 "the copy has failed, and waits" recorded '.step == "copy-back" and (.key == "interrupted" or .result.failed)'
  expect "users still upload to b" upload during/1
  repair_cable a
  soon 600 "the copy is complete" recorded '.record == "intent" and .step == "hand-over"'
  crash_in hand-over home verify route-0 discard
  soon 400 "the return has succeeded" ended_well
  announce "$(detail copy-back)"
  expect "a has all that b had" holds a "$lists/expected"
  expect "and the large file" test "$(on_volume a 'md5sum <large; rm large')" = "$digest"
  expect "and the upload of meanwhile" comes_from a during/1
  expect "the copy at b is equal, too" mirror_is_equal
  kept=$(rbd_at a snap ls "rbd/$image" --format json | jq -r 'map(.name | select(startswith("understudy-kept-")))[0]')
  opens_kept "$kept"
  expect "the journal verifies" understudy_ journal verify
}
# The offset is journaled after 64 MiB.
has_copied() { understudy_ status --verbose | grep -E 'pass 1: copied (9[6-9]|[1-9][0-9]{2})\.[0-9] MiB'; }

mirror_is_equal() {
  local snapshot=rbd/$image@compared-$EPOCHSECONDS at_a at_b
  rbd_at a snap create "$snapshot"
  has_new_point
  at_a=$(rbd_at a export --no-progress "$snapshot" - | md5sum) && at_b=$(rbd_at b export --no-progress "$snapshot" - | md5sum) &&
    [ "$at_a" = "$at_b" ] && rbd_at a snap rm "$snapshot"
}

opens_kept() { # SNAPSHOT
  local run
  from_record=$(newest)
  expect "status shows the kept snapshot" eval "understudy_ status --verbose | grep -F 'inspect $pair $1'"
  expect "it is opened" understudy_ inspect "$pair" "$1"
  soon 400 "its Nexus is ready" recorded '.record == "noted" and .step == "hold"'
  expect "it has the file that was not copied" eval \
    "kubectl_at b -n $namespace exec $pair-nxrm-ha-0 -c nxrm-app -- curl -fsS localhost:8081/repository/files/both | grep -c ': late'"
  run=$(seen .run.id | jq -r .)
  expect "it is closed" understudy_ abandon "$run" --reason "done"
  soon 200 "and removed" recorded '.record == "run_ended"'
}

failback_unknown() {
  local lists=$LAB/users/lists clone
  has_new_point
  expect "the service moves to b" understudy_ switchover "$pair" --wait
  expect "users work at b" contents work b "$lists" 2
  contents list b >"$lists/expected"
  from_record=$(newest)
  expect "a return begins" understudy_ return "$pair"
  soon 600 "Nexus starts at a" recorded '.record == "intent" and .step == "home"'
  expect "it is abandoned" understudy_ abandon "$(seen .run.id | jq -r .)" --reason "not now"
  soon 200 "it has ended" recorded '.record == "run_ended"'
  expect "users upload to b again" upload abandoned/1
  expect "Nexus at a is stopped, or stops" eval "detail refence | grep -E 'reports no|is being deleted|ending'"
  clone=rbd/$(image_of b)
  expect "the clone loses its snapshots" rbd_at b snap purge "$clone"
  send_signal KILL us/understudy; mv "$LAB/$daemon_dir/state" "$LAB/$daemon_dir/state-$EPOCHSECONDS"; start_daemon
  soon 60 "a new daemon finds that b is active" is_role at_b
  soon 120 "and has the lease" seen '.gates[] | select(.gate == "lease") | .open'
  from_record=$(newest)
  expect "a dry run announces a full copy" eval "understudy_ return $pair --dry-run | grep 'of data are copied'"
  expect "the service returns" returns
  announce "$(detail survey)"
  expect "a has all that b had" holds a "$lists/expected"
  expect "and the upload of meanwhile" comes_from a abandoned/1
  expect_not "the clone is left" has_image b "$clone"
  expect "the journal verifies" understudy_ journal verify
}

failback_cost() {
  local small large
  fill 100 2000; small=$(cost)
  fill 900 18000; large=$(cost)
  announce "MiB copied, and seconds without uploads"
  printf '%s\n' "1 x the data:  $small" "10 x the data: $large"
  expect "both are within 1.5 x" awk -v small="$small" -v large="$large" \
    'BEGIN { split(small, s); split(large, l); exit !(l[1] <= 1.5 * s[1] && l[2] <= 1.5 * s[2]) }'
}
fill() { # MIB FILES
  expect "the volume gets $1 MiB in $2 files" on_volume a "mkdir fill-$2; cd fill-$2
    head -c $1M /dev/urandom | split -a 5 -b $(($1 * 1048576 / $2)); chown -R 200:200 .; sync -f ."
}
cost() {
  local since number
  has_new_point
  start_writing
  expect "the service moves to b" understudy_ switchover "$pair" --wait
  head -c 1M /dev/urandom >"$LAB/users/megabyte"
  for number in $(seq 20); do
    silent at users curl -fsS -u admin:admin123 -T "$LAB/users/megabyte" "http://${address[b]}:$port/repository/releases/$writer-$number"
  done
  since=$(now_ms)
  expect "the service returns" returns
  soon 60 "users upload to a" uploads_to a "$since"
  end_writing
  expect "no upload is lost" test "$(lost_at a "$numbers")" = 0
  say "steps in milliseconds: $(durations)"
  echo "$(records '.step == "hand-over" and .key == "passes"' | tail -n 1 | jq '.value | fromjson | .bytes / 1048576 | round')" \
    "$(($(gap "$since" a) / 1000))"
}
