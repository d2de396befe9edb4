# takeovers.sh - measures takeovers on a clone in one lab, with a `return` after each.
#
# Kinds: killed, frozen and cut are outages of a; alarm is an outage that ends before the approval; drill is a drill;
# moved is a switchover and the way back; in crashes the daemon is killed in each step of a takeover, a switchover and both ways back.
# full is a kill with 100,000 files in the volume: a lab with LAB_VOLUME=4Gi has room for them.
# After each, every acknowledged upload is read, and a row is added to tests/bench/results/takeovers.jsonl. Remove that file to start again.
# shellcheck shell=bash

taken_over=$root/tests/bench/results/takeovers.jsonl

takeovers() { # [TIMES] [KIND...]: until there are so many rows of each
  local times=1 turn kind wanted=()
  if [[ ${1:-} =~ ^[0-9]+$ ]]; then times=$1; shift; fi
  wanted=("$@"); [ $# -gt 0 ] || wanted=(killed frozen cut alarm drill moved)
  touch "$taken_over"
  if [ ! -e "$LAB/ready" ]; then LAB_TAKEOVER=clone up; fi
  takes_over_on_a_clone || die "the daemon of this lab promotes: lab down, then again"
  for ((turn = 1; turn <= times; turn++)); do
    for kind in "${wanted[@]}"; do
      [ "$(jq -s "map(select(.kind == \"$kind\")) | length" "$taken_over")" -lt "$turn" ] || continue
      scenario="takeover $kind"
      noted "one_$kind"
    done
  done
  write_takeovers
}
row() { # KIND ARGUMENTS... FILTER of jq: what else is known
  jq -nc --arg kind "$1" --arg at "$(date -u +%FT%TZ)" --arg commit "$(commit)" --arg machine "$(machine)" "${@:2:$#-2}" \
    "{ \$kind, \$at, \$commit, \$machine } + ${*: -1}" | tee -a "$taken_over" >&2
}
one_killed() { one_takeover killed "send_signal KILL a" "restart a"; }
one_frozen() { one_takeover frozen "send_signal STOP a" "restart a"; }
one_cut() { one_takeover cut "cut_cable a" "repair_cable a"; }
one_full() {
  local blobs=blobs/default/content/full
  [ -n "${LAB_VOLUME:-}" ] || die "a volume of 1 GiB has no room for 100,000 files: lab down, then again with LAB_VOLUME=4Gi"
  # As in a blob store: a file with the content and one with its properties, both dated yesterday.
  on_volume a "mkdir -p $blobs && cd $blobs && seq 50000 | split -l 1 -a 4 --additional-suffix=.bytes - 0
    for f in *.bytes; do printf '#\ndeleted=true\n' >\${f%.bytes}.properties; done
    find . -type f -exec touch -d yesterday {} +; sync -f ."
  expect "the volume has 100,000 files" test "$(on_volume a "find $blobs -type f | wc -l")" = 100000
  one_takeover full "send_signal KILL a" "restart a"
}

start_writing() {
  soon 90 "the pair is healthy" is_healthy
  from_record=$(newest); only_new_pages
  writer=by-$from_record
  numbers=$LAB/users/$writer
  spawn users "$writer" "$here/numbers.py" write "http://$name:$port/repository/releases/$writer" "$numbers"
}
begin_writing() {
  start_writing
  # Some are older than the recovery point that will count, some younger.
  soon 180 "a recovery point later than the first uploads" seen ".point > $(($(now_ms) + 10000))"
}
end_writing() { kill "$(live_pid "$LAB/run/users/$writer.pid")"; }
lost_at() { # PLACE FILE: of what it names, how many are not intact there
  at users "$here/numbers.py" read "http://$1:$port/repository/releases/$writer" "$2" | grep -cv ' intact$' || true; }
answered() { understudy_ status --json | jq -r '.view.pairs[0].run | select(.phase.phase == "forward") | .steps[] | select(.step == "check") | .status.state' | grep -qx done; }

one_takeover() { # KIND FAULT REPAIR
  local outage yes first ready point lost
  begin_writing
  announce "$2"; outage=$(now_ms); $2
  soon 90 "an approval is requested" recorded '.record == "requested"'
  soon 300 "Nexus is ready at b" answered; ready=$(now_ms)
  sleep 2
  yes=$(now_ms)
  expect "an operator approves" approve_as_shown
  soon 60 "users upload to b" eval "awk '\$2 > $yes && \$3 == \"${address[b]}\" { found = 1 } END { exit !found }' $numbers"
  first=$(awk -v yes="$yes" -v b="${address[b]}" '$2 > yes && $3 == b { print $2 - yes; exit }' "$numbers")
  point=$(records '.record == "outcome" and .step == "clone"' | head -n 1 | jq '[.. | .source_time_ms? // empty] | min')
  # Nexus acknowledges an upload up to a second before it writes its database file.
  awk -v point="$point" -v a="${address[a]}" '$2 < point - 1000 && $3 == a' "$numbers" >"$numbers.old"
  lost=$(lost_at b "$numbers.old")
  announce "$3"; $3 >/dev/null
  soon 120 "a is seen again" seen '[.signals[] | select(.name == "web" or .name == "api") | .state.state] | all(. == "up")'
  expect "the service returns" understudy_ return $pair --reason "a is back" --wait
  end_writing
  awk -v b="${address[b]}" '$3 == b' "$numbers" >"$numbers.at-b"
  row "$1" --argjson ready $((ready - outage)) --argjson first "$first" \
    --argjson old "$(grep -c . "$numbers.old")" --argjson lost "$lost" --argjson carried "$(grep -c . "$numbers.at-b")" \
    --argjson astray "$(lost_at a "$numbers.at-b")" --argjson steps "$(durations)" \
    '{ $ready, $first, $old, $lost, $carried, $astray, $steps }'
  expect "nothing older than the recovery point is lost" test "$lost" = 0
  expect "what was uploaded to b is at a" test "$(tail -n 1 "$taken_over" | jq .astray)" = 0
  expect "the journal verifies" understudy_ journal verify
}
# Milliseconds of each step since the scenario began.
durations() {
  understudy_ journal show --json --after "$from_record" | jq -sc 'map(select(.record.record == "intent" or .record.record == "outcome"))
    | group_by(.record.run + .record.step) | map({ key: .[0].record.step, value: (.[-1].at.wall_ms - .[0].at.wall_ms) }) | from_entries'
}

# The network recovers before the approval: the preparation leaves nothing behind.
one_alarm() {
  local outage back first
  begin_writing
  announce "a is cut off, for 40 s"; outage=$(now_ms); cut_cable a
  soon 60 "Nexus is being prepared at b" recorded '.record == "preparation_began"'
  sleep 25
  repair_cable a; back=$(now_ms)
  soon 90 "what was prepared is gone" recorded '.record == "run_ended" and .ending.ending == "stopped"'
  soon 60 "users upload to a" eval "awk '\$2 > $back { found = 1 } END { exit !found }' $numbers"
  first=$(awk -v back="$back" '$2 > back { print $2 - back; exit }' "$numbers")
  end_writing
  expect "no clone is left" eval '! rbd_at b ls rbd | grep -q ^understudy-'
  expect "no resource is left" eval '! kubectl_at b -n "$namespace" get nexus $pair'
  row alarm --argjson first "$first" --argjson out $((back - outage)) \
    --argjson old "$(grep -c . "$numbers")" --argjson lost "$(lost_at a "$numbers")" '{ $out, $first, $old, $lost }'
  expect "nothing is lost" test "$(tail -n 1 "$taken_over" | jq .lost)" = 0
}

# The site is up, and nothing may be lost.
one_moved() {
  local there back
  begin_writing
  there=$(now_ms)
  expect "the service moves" understudy_ switchover $pair --wait
  soon 60 "users upload to b" eval "awk '\$2 > $there && \$3 == \"${address[b]}\" { found = 1 } END { exit !found }' $numbers"
  back=$(now_ms)
  expect "the service returns" understudy_ return $pair --wait
  soon 60 "users upload to a" eval "awk '\$2 > $back && \$3 == \"${address[a]}\" { found = 1 } END { exit !found }' $numbers"
  end_writing
  row moved --argjson there "$(gap "$there" b)" --argjson back "$(gap "$back" a)" --argjson steps "$(durations)" \
    --argjson old "$(grep -c . "$numbers")" --argjson lost "$(lost_at a "$numbers")" '{ $there, $back, $old, $lost, $steps }'
  expect "nothing is lost" test "$(tail -n 1 "$taken_over" | jq .lost)" = 0
  expect "the journal verifies" understudy_ journal verify
}
gap() { awk -v since="$1" -v to="${address[$2]}" '$2 > since && $3 == to { print $2 - last; exit } { last = $2 }' "$numbers"; } # MS PLACE

one_crashes() {
  local upto
  begin_writing
  send_signal KILL a; upto=$(now_ms)
  crash_in clone start check
  soon 120 "an approval is requested, and Nexus is ready" eval 'answered && seen .request'
  expect "an operator approves" understudy_ approve "$(seen .request.id | jq -r .)" --accept-unfenced "killed" --accept-loss 10m
  crash_in recheck fence release verify route-0 route-check
  soon 120 "the takeover has succeeded" ended_well
  restart a >/dev/null
  soon 120 "a is seen again" seen '[.signals[] | select(.name == "web" or .name == "api") | .state.state] | all(. == "up")'
  comes_back
  awk -v upto="$upto" '$2 > upto' "$numbers" >"$numbers.after"
  soon 120 "the pair is healthy" is_healthy
  soon 60 "there is a recovery point" seen ".point > $(now_ms)"
  from_record=$(newest)
  expect "the service moves" understudy_ switchover $pair
  crash_in fence last-point clone start check release verify route-0 route-check
  soon 120 "the switchover has succeeded" ended_well
  comes_back
  end_writing
  awk -v upto="$upto" '$2 > upto' "$numbers" >"$numbers.after"
  row crashes --argjson old "$(grep -c . "$numbers.after")" --argjson lost "$(lost_at a "$numbers.after")" \
    --argjson daemons "$(understudy_ journal show --json | jq -c 'select(.record.record == "started")' | grep -c .)" '{ $old, $lost, $daemons }'
  expect "nothing is lost" test "$(tail -n 1 "$taken_over" | jq .lost)" = 0
  expect "the journal verifies" understudy_ journal verify
}
comes_back() {
  from_record=$(newest)
  expect "a return begins" understudy_ return $pair
  crash_in survey carry preserve copy-back hand-over home verify route-0 discard
  soon 400 "the return has succeeded" ended_well
}
ended_well() { seen '.run.phase | .phase == "ended" and .ending.ending == "succeeded"'; }
crash_in() { # STEP...
  local step
  for step in "$@"; do
    soon 200 "the step $step begins" recorded ".record == \"intent\" and .step == \"$step\""
    send_signal KILL us/understudy; restart us/understudy
    soon 20 "the daemon answers again" understudy_ status
  done
}

# What production consists of is compared before and after.
production() {
  local site
  for site in a b; do
    kubectl_at $site get ns,nexus,sts,pv,pvc,secret,svc,ingress,networkpolicy -A -o name 2>/dev/null | sort
    rbd_at $site ls rbd; rbd_at $site info "rbd/$image" --format json | jq -c .mirroring
  done
  at witness dig +short @"${address[witness]}" "$name"
  seen .role
}
one_drill() {
  local before
  soon 90 "the pair is healthy" is_healthy
  soon 60 "there is a recovery point" seen '.point != null'
  from_record=$(newest); before=$(production)
  expect "a drill succeeds" understudy_ drill $pair --wait
  expect "and leaves no trace" test "$(production)" = "$before"
  row drill --argjson steps "$(durations)" '{ $steps }'
}

# Median and maximum of each figure, into tests/bench/README.md. The times of takeovers come from outages.sh, which shortens no timer.
write_takeovers() {
  jq -rs '
    def cell(f): map(f | select(. != null)) | sort
      | if length == 0 then "–" else "\(.[(length - 1) / 2 | floor] / 100 | round / 10) / \(.[-1] / 100 | round / 10)" end;
    def sum(f): map(f | select(. != null)) | if length == 0 then "–" else add end;
    . as $all | ["alarm", "drill", "moved"] as $kinds
    | def row(name; f): "| \(name) | " + ([$kinds[] as $k | $all | map(select(.kind == $k)) | f] | join(" | ")) + " |";
    (map(.machine) | unique | join("; ")),
    "",
    "| seconds, median / maximum | false alarm | drill | switchover |",
    "|---|---|---|---|",
    row("runs"; length),
    row("nobody can upload: on the way to B"; cell(.there)),
    (("clone", "start", "check", "fence", "release", "verify", "route-0", "route-check", "discard") as $s
      | row($s; cell(.steps[$s]))),
    row("uploads / of these not intact afterwards"; "\(sum(.old)) / \(sum(.lost))"),
    "",
    "After \(map(select(.carried)) | length) takeovers users made \(sum(.carried)) uploads to B. Of these, \(sum(.astray)) were not intact at A after `return`."' "$taken_over" | write_table takeovers
}
write_table() { # MARKER: the standard input replaces what is between the markers
  local page=$root/tests/bench/README.md table; table=$(mktemp)
  cat >"$table"
  awk -v table="$table" -v marker="$1" '
    $0 == "<!-- end of " marker " -->" { skip = 0 }
    !skip
    $0 == "<!-- " marker " -->" { while ((getline line < table) > 0) print line; skip = 1 }' "$page" >"$page.new"
  mv "$page.new" "$page"; cat "$table"; rm "$table"
}
