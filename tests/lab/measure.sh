# measure.sh - measures a failover by promote, and compares it with a script and with the lower bound.
#
# Kinds: killed and frozen use the daemon, with an immediate approval; ten is killed with nine more images in the pair;
# blocklist and stop are by-hand.sh's at a killed site.
# The lower bound (`floor`) is measured after each run, in the same idle lab: another mirrored image is promoted by force (for ten:
# ten of them at once), and the operator starts Nexus on the data image as that was after its promote.
# shellcheck shell=bash

kinds=(killed frozen ten blocklist stop)
# A row for each run. Remove the file to start again.
measured=$root/tests/bench/results/failovers.jsonl

measure() { # [TIMES] [KIND...]: until there are so many rows of each, then the table
  local times=10 turn kind wanted=()
  if [[ ${1:-} =~ ^[0-9]+$ ]]; then times=$1; shift; fi
  for kind; do [[ " ${kinds[*]} " == *" $kind "* ]] || die "no kind $kind: ${kinds[*]}"; done
  if [ $# -gt 0 ]; then wanted=("$@"); else wanted=("${kinds[@]}"); fi
  touch "$measured"
  as=(--release) programs=$built/release # optimised, as users run it
  for ((turn = 1; turn <= times; turn++)); do
    for kind in "${wanted[@]}"; do
      [ "$(jq -s "map(select(.kind == \"$kind\")) | length" "$measured")" -lt "$turn" ] || continue
      down
      up
      scenario="measure $kind"
      noted measure_one "$kind"
      down
    done
  done
  write_failovers
}
are_complete_at_b() { # IMAGE...
  local each
  for each; do rbd_at b snap ls --all "rbd/$each" --format json | jq -e '.[-1].namespace.complete' || return 1; done
}
now_ms() { echo $((${EPOCHREALTIME/[.,]/} / 1000)); }
machine() { echo "$(sed -n 's/^model name[^:]*: //p' /proc/cpuinfo | head -n 1), $(nproc) CPUs"; }
# Jiffies of all CPUs since the start of the machine: at work, and in all.
cpu_time() { awk '/^cpu / { for (i = 2; i <= 9; i++) all += $i; print all - $5 - $6, all }' /proc/stat; }
busy_since() { cpu_time | awk -v then="$1" '{ split(then, was); printf "%.2f", ($1 - was[1]) / ($2 - was[2]) }'; } # CPU-TIME: the share at work since

measure_one() { # KIND
  local load times floor from each idle=(idle-0)
  touch "$LAB/spent"
  # Record numbers of the previous lab do not apply.
  from_record=0
  if [ "$1" = ten ]; then idle=(idle-{0..9}); nine_more; fi
  for each in "${idle[@]}"; do
    rbd_at a create "rbd/$each" --size 16M
    rbd_at a mirror image enable "rbd/$each" snapshot
  done
  soon 60 "the images for the lower bound are complete at b" are_complete_at_b "${idle[@]}"
  soon 60 "the pair is healthy" is_healthy
  # A Nexus that has just started has not yet written its blob store to the disk.
  on_volume a 'sync -f .'
  from=$EPOCHSECONDS; rbd_at a mirror image snapshot "rbd/$image"
  soon 90 "that is complete at b" snapshot_since "$from"
  from_record=$(newest); only_new_pages
  load=$(cut -d' ' -f1 /proc/loadavg)
  case $1 in
    killed | frozen | ten) times=$(by_daemon "$1") ;;
    blocklist | stop) times=$(by_hand "$1") ;;
  esac
  floor=$(the_floor "${idle[@]}")
  jq -nc --arg kind "$1" --arg at "$(date -u +%FT%TZ)" --arg commit "$(commit)" \
    --arg machine "$(machine)" \
    --argjson load "$load" --argjson times "$times" --argjson floor "$floor" \
    '{ $kind, $at, $commit, $machine, $load } + $times + { $floor }' >>"$measured"
  say "measured: $(tail -n 1 "$measured")"
}

# Images of the same pair that Nexus does not use, with a snapshot each minute.
nine_more() {
  local n images=rbd/$image
  for n in {1..9}; do
    rbd_at a create "rbd/more-$n" --size 16M
    rbd_at a mirror image enable "rbd/more-$n" snapshot
    rbd_at a mirror snapshot schedule add --pool rbd --image "more-$n" 1m
    images+=", rbd/more-$n"
  done
  sed -i "s|images: \\[.*\\], rbd:|images: [$images], rbd:|; s/^    rpo_max: .*/&\\n    skew_max: 3m/" "$LAB/us/understudy.yaml"
  sed -i 's/period: 4s, timeout: 3800ms/period: 12s, timeout: 11s/' "$LAB/us/understudy.yaml" # ten images are read in one probe
  restart us/understudy
  soon 150 "the daemon knows how old each of ten images is" eval '[ "$(seen_images)" = 10 ]'
}
seen_images() { understudy_ journal show --json | jq -r '.record | select(.record == "source_time").image' | sort -u | grep -c .; }

# In milliseconds: from the outage to each decision, each step, from the approval to the verified route, and from the switch until the cache
# answers with the address of b.
by_daemon() { # killed|frozen|ten
  local outage cpu led=$LAB/run/users/led; outage=$(now_ms)
  if [ "$1" = frozen ]; then send_signal STOP a; else send_signal KILL a; fi
  # Frequent polling would take processor time from the failover.
  wait_until 120 eval 'sleep 1; pager_received understudy.request.v1 $pair' || failed "no approval request"
  # They resolve the name all the time, so that the address of a is cached when the route is switched.
  at users timeout 300 sh -c "until getent ahostsv4 $name | grep -q '^${address[b]} '; do sleep 0.5; done; date +%s%3N" >"$led" & local users=$!
  cpu=$(cpu_time)
  understudy_ approve "$(asked)" --accept-unfenced "measured" --wait >&2 || failed "the run did not succeed"
  cpu=$(busy_since "$cpu")
  wait $users || failed "the name does not resolve to b"
  expect "users download from b what they had uploaded to a" comes_from b first/1
  understudy_ journal show --json --after "$from_record" | jq -sc --argjson outage "$outage" --argjson led "$(cat "$led")" --argjson busy "$cpu" '
    def first(f): map(select(.record | f))[0].at.wall_ms;
    map(select(.at.wall_ms >= $outage)) | . as $all | first(.record == "answered") as $yes
    | { detected: (first(.record == "signal" and (.to | tostring | test("down"; "i"))) - $outage),
        decided: (first(.record == "verdict" and .to == "SiteDown") - $outage),
        steps: (map(select(.record.record == "intent").record.step) | unique | map(. as $step | { key: $step, value:
          ([$all[] | select(.record.record == "outcome" and .record.step == $step).at.wall_ms][-1]
            - ($all | first(.record == "intent" and .step == $step))) }) | from_entries),
        whole: ([.[] | select(.record.record == "outcome" and .record.step == "route-check").at.wall_ms][-1] - $yes),
        $busy,
        led: ($led - [.[] | select(.record.record == "outcome" and .record.step == "route-0").at.wall_ms][-1]) }'
}
by_hand() { # blocklist|stop
  local began cpu mirror lines=$LAB/run/us/by-hand.times
  # The daemon must not fail over at the same time.
  send_signal KILL us/understudy; send_signal KILL a
  read -r mirror _ <"$LAB/ceph/b/run/rbd-mirror.pid"
  began=$(now_ms) cpu=$(cpu_time)
  at us env PATH="$KUBE_BIN:$PATH" LAB="$LAB" NAMESPACE="$namespace" PAIR="$pair" IMAGE="$image" CLAIM="$claim" NAME="$name" PORT="$port" \
    ADDRESS_B="${address[b]}" NAMESERVER="${address[witness]}" MIRROR_PID="$mirror" \
    "$here/by-hand.sh" "$1" >"$lines" 2>"$LAB/run/us/by-hand.log" || { tail -n 5 "$LAB/run/us/by-hand.log" >&2; die "by-hand.sh $1 failed"; }
  cpu=$(busy_since "$cpu")
  awk -v last="$began" '{ printf "%s %d\n", $1, $2 - last; last = $2 }' "$lines" |
    jq -Rn --argjson whole $(($(tail -n 1 "$lines" | cut -d' ' -f2) - began)) --argjson busy "$cpu" -c \
      '{ steps: ([inputs | split(" ") | { key: .[0], value: (.[1] | tonumber) }] | from_entries), $whole, $busy }'
}

# The promote and the start of Nexus alone, at an idle site.
the_floor() { # IMAGE...: to promote
  local undo promote nexus began each
  {
    kubectl_at b -n "$namespace" delete nexus "$pair"
    pause=1 wait_until 200 is_detached b || die "the image stays mounted at b"
    wait_until 30 eval '[ -z "$(live_pid "$LAB/ceph/b/run/rbd-mirror.pid")" ] || send_signal KILL b/rbd-mirror'
    wait_until 60 eval '[ -z "$(rbd_at b status "rbd/$image" --format json | jq -r ".watchers[]?.address")" ]' || die "the image is still watched"
    undo=$(rbd_at b snap ls "rbd/$image" --format json | jq -r '.[-1].name')
    rbd_at b snap rollback --no-progress "rbd/$image@$undo"
    sleep 2
    began=$(now_ms)
    for each; do rbd_at b mirror image promote --force "rbd/$each" & done
    for each in $(jobs -p); do wait "$each"; done; promote=$(($(now_ms) - began))
    began=$(now_ms)
    kubectl_at b -n "$namespace" apply -f "$LAB/nexus.yaml"
    pause=0.5 wait_until 300 at b curl -sf -m 2 "http://b:$port/service/rest/v1/status" || die "Nexus does not start at b"
    nexus=$(($(now_ms) - began))
  } >&2
  echo "{ \"promote\": $promote, \"nexus\": $nexus }"
}

# Median and maximum of each figure, into tests/bench/README.md between its markers.
write_failovers() {
  jq -rs '
    def cell(f): map(f | select(. != null)) | sort
      | if length == 0 then "–" else "\(.[(length - 1) / 2 | floor] / 100 | round / 10) / \(.[-1] / 100 | round / 10)" end;
    def ratio: map(.whole / (.floor.promote + .floor.nexus)) | sort
      | if length == 0 then "–" else "\(.[(length - 1) / 2 | floor] * 100 | round / 100) / \(.[-1] * 100 | round / 100)" end;
    def share: map(.busy | select(. != null)) | sort | if length == 0 then "–" else "\(.[(length - 1) / 2 | floor]) / \(.[-1])" end;
    . as $all | ["killed", "frozen", "ten", "blocklist", "stop"] as $kinds
    | def row(name; f): "| \(name) | " + ([$kinds[] as $k | $all | map(select(.kind == $k)) | f] | join(" | ")) + " |";
    "\(map(.machine)|unique|join("; ")), \(map(.at)|min|.[:10]) to \(map(.at)|max|.[:10]), load \(map(.load)|min) to \(map(.load)|max), \(map(.commit)|unique|join(", "))",
    "",
    "| seconds, median / maximum | the daemon, A killed | the daemon, A frozen | the daemon, A killed, ten volumes | by hand, blocklist | by hand, rbd-mirror stopped |",
    "|---|---|---|---|---|---|",
    row("runs"; length),
    row("from the outage to the first signal Down"; cell(.detected)),
    row("from the outage to the verdict `SiteDown`"; cell(.decided)),
    (("recheck", "fence", "consistency-point", "restore", "bound", "quiesce", "promote-recheck", "promote", "undo-point", "deploy", "verify",
      "route-0", "route-check", "mirror-back") as $s | row($s; cell(.steps[$s]))),
    row("**from the approval until the route is proven**"; cell(.whole)),
    row("share of the CPUs at work meanwhile"; share),
    row("from the switched route until a cache leads users to B (TTL 2 s)"; cell(.led)),
    row("floor: promote alone"; cell(.floor.promote)),
    row("floor: Nexus alone on that image"; cell(.floor.nexus)),
    row("**whole / floor**"; ratio)' "$measured" | write_table failovers
}
