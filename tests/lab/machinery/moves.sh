# moves.sh - helpers of the commands that move the service: a client that uploads all the time, crashes of the daemon, and timings.
# shellcheck shell=bash disable=SC2154,SC2034 # the variables are those of tests/lab/lab

start_writing() {
  soon 90 "the pair is healthy" is_healthy
  from_record=$(newest); only_new_pages
  writer=by-$from_record
  numbers=$LAB/users/$writer
  spawn users "$writer" "$here/machinery/numbers.py" write "http://$name:$port/repository/releases/$writer" "$numbers"
}
begin_writing() {
  start_writing
  # Some are older than the recovery point that will count, some younger.
  soon 180 "a recovery point later than the first uploads" seen ".point > $(($(now_ms) + 10000))"
}
end_writing() { kill "$(live_pid "$LAB/run/users/$writer.pid")"; }
lost_at() { # PLACE FILE: how many of the uploads in the file are not intact there. Prints nothing if they could not all be read
  at "$1" "$here/machinery/numbers.py" read "http://$1:$port/repository/releases/$writer" "$2" |
    awk -v all="$(grep -c . "$2")" '$NF != "intact" { lost++ } END { if (NR > 0 && NR == all) print lost + 0 }'
}
gap() { awk -v since="$1" -v to="${address[$2]}" '$2 > since && $3 == to { print $2 - last; exit } { last = $2 }' "$numbers"; } # MS PLACE

answered() { understudy_ status --json | jq -r '.view.pairs[0].run | select(.phase.phase == "forward") | .steps[] | select(.step == "check") | .status.state' | grep -qx 'done'; }
ended_well() { seen '.run.phase | .phase == "ended" and .ending.ending == "succeeded"'; }
crash_in() { # STEP...
  local step
  for step in "$@"; do
    soon 200 "the step $step begins" recorded ".record == \"intent\" and .step == \"$step\""
    send_signal KILL us/understudy; restart us/understudy
    soon 20 "the daemon answers again" understudy_ status
  done
}

now_ms() { echo $((${EPOCHREALTIME/[.,]/} / 1000)); }
machine() { echo "$(sed -n 's/^model name[^:]*: //p' /proc/cpuinfo | head -n 1), $(nproc) CPUs"; }
# Jiffies of all CPUs since the start of the machine: at work, and in all.
cpu_time() { awk '/^cpu / { for (i = 2; i <= 9; i++) all += $i; print all - $5 - $6, all }' /proc/stat; }
busy_since() { cpu_time | awk -v then="$1" '{ split(then, was); printf "%.2f", ($1 - was[1]) / ($2 - was[2]) }'; } # CPU-TIME: the share at work since
# Milliseconds of each step since the scenario began.
durations() {
  understudy_ journal show --json --after "$from_record" | jq -sc 'map(select(.record.record == "intent" or .record.record == "outcome"))
    | group_by(.record.run + .record.step) | map({ key: .[0].record.step, value: (.[-1].at.wall_ms - .[0].at.wall_ms) }) | from_entries'
}
write_table() { # MARKER: the standard input replaces what is between these markers in tests/bench/README.md
  local page=$root/tests/bench/README.md table; table=$(mktemp)
  cat >"$table"
  awk -v table="$table" -v marker="$1" '
    $0 == "<!-- end of " marker " -->" { skip = 0 }
    !skip
    $0 == "<!-- " marker " -->" { while ((getline line < table) > 0) print line; skip = 1 }' "$page" >"$page.new"
  mv "$page.new" "$page"; cat "$table"; rm "$table"
}
