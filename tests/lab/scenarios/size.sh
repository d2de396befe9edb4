# size.sh - a drill, a takeover and a return with a volume of any size, with the settings that `init` writes. A thin image costs no space.
# Each run adds a row to tests/bench/results/sizes.jsonl.
# shellcheck shell=bash disable=SC2154,SC2034 # the variables are those of tests/lab/lab

size() { # VOLUME [FILES]
  local count=${2:-2000}
  [[ $1 =~ ^[0-9]+[GT]i$ && $count =~ ^[0-9]+$ ]] || die "not a size such as 1Ti, and a number of files: $*"
  # Recovery points have mirror snapshots of their own. A schedule that is faster than the mirror would leave no room for them.
  export LAB_CEPH_SCHEDULE=${LAB_CEPH_SCHEDULE:-1h}
  # A return copies the inode of every file, because the chart changes its owner, and snapshots keep each version.
  export OSD_BYTES=$(((4 << 30) + count * 32768))
  LAB_VOLUME=$1 LAB_GRACE=15 LAB_TAKEOVER=clone up_sites
  scenario="size $1"
  touch "$LAB/spent"
  noted at_size "$1" "$count"
}

at_size() { # VOLUME FILES
  local figures=() announced
  figure() { figures+=(--argjson "$1" "$2"); say "  $1: $2"; } # NAME NUMBER
  figure round_trip_ms "$(at us ping -q -c 10 -i 0.2 a | awk -F/ '/^rtt/ { printf "%.0f", $5 }')"
  run_init --drill
  [ -z "${LAB_FAST_DIFF:-}" ] || enable_fast_diff
  add_files "$2"
  start_daemon
  start_writing
  slowly 3000 "the daemon has run the first drill by itself" recorded '.record == "run_ended"'
  expect "it succeeded" ended_well
  laps+=("drill $(durations)")
  slowly 900 "a recovery point later than the first uploads" seen ".point > $(awk 'NR == 1 { printf "%.0f", $2 + 10000 }' "$numbers")"
  slowly 900 "status shows the pace of the recovery points" seen '.points_every_ms'
  figure points_every_s "$(seen '.points_every_ms / 1000 | round')"
  figure mirror_snapshot_s "$(mirror_seconds)"
  understudy_ status >&2 || true

  first_outage "$2"
  figure own_steps_s "$(durations | jq 'del(.start, .report, .discard) | add / 100 | round / 10')"
  announce "a is back"
  old_site_is_back
  announced=$(understudy_ return "$pair" --dry-run | tee >(cat >&2) | grep -oP 'refused for about \K[0-9]+')
  figure announced_s "$announced"
  returns_all "$2"
  figure nexus_start_s "$(durations | jq '.home / 1000 | round')"
  figure hand_over_s "$(durations | jq '."hand-over" / 100 | round / 10')"
  figure carry_s "$(durations | jq '.carry / 1000 | round')"
  figure refused_s "$((refused_ms / 1000))"
  expect "the dry run was right within a factor of two" test $((refused_ms <= 2000 * announced && refused_ms >= 500 * announced)) = 1
  journal_verifies
  printf '%s\n' "${laps[@]}"
  jq -nc --arg at "$(date -u +%FT%TZ)" --arg commit "$(commit)" --arg volume "$1" --argjson files "$2" --arg fast "${LAB_FAST_DIFF:-}" \
    "${figures[@]}" '$ARGS.named | del(.fast) + { fast_diff: ($fast != "") }' | tee -a "$root/tests/bench/results/sizes.jsonl"
}

mirror_seconds() {
  rbd_at b mirror image status "rbd/$image" --format json | jq -e '.description | ltrimstr("replaying, ") | fromjson | .last_snapshot_sync_seconds'
}

# Users must stop Nexus for this, because the kernel does not notice new features. The lab's nodes use librbd, which does.
enable_fast_diff() {
  local command commands
  expect "a mirror snapshot is taken, as by a schedule" rbd_at a mirror image snapshot "rbd/$image"
  slowly 900 "preflight advises fast-diff" eval "{ understudy_ preflight --json || true; } | grep -F 'rbd feature enable'"
  # shellcheck disable=SC2016 # the backticks are those of the message
  mapfile -t commands < <(grep -oP '`rbd \K(feature enable|object-map rebuild)[^`]*' "$LAB/run/silent")
  expect "it names two commands" test ${#commands[@]} = 2
  # shellcheck disable=SC2086 # a command is several words
  for command in "${commands[@]}"; do expect "rbd $command" rbd_at a $command; done
}
