# outages.sh - takeovers on real nodes with the settings that `init` writes: their time, their loss, and the fence of the old site.
#
#   killed, frozen, cut   an outage of a and a takeover. Then a returns writable, and a client uploads to it all the time
#   hung                  the OSD of a is frozen, and an operator types the forced failover that `next:` offers
#   lagging               rbd-mirror at b stops for ten periods of recovery points, and a is killed while it catches up
#   unsynced              the API server at a is down, and recovery points go on arriving
#
# Each round begins with `reset_sites` and a new state directory, and adds a row to tests/bench/results/outages.jsonl. Start reading at `outage_round`.
# shellcheck shell=bash disable=SC2154,SC2034 # the variables are those of tests/lab/lab

outage_rows=$root/tests/bench/results/outages.jsonl
# Two periods of the probe of Nexus.
fenced_within_ms=10000

outages() { # [TIMES] [KIND...]: until there are so many rows of each
  local times=5 turn kind
  if [[ ${1:-} =~ ^[0-9]+$ ]]; then times=$1; shift; fi
  [ $# -gt 0 ] || set -- killed frozen cut hung lagging unsynced
  for kind in "$@"; do [[ $kind == @(killed|frozen|cut|hung|lagging|unsynced) ]] || die "no kind $kind: killed frozen cut hung lagging unsynced"; done
  touch "$outage_rows"
  daemon_dir=us-newcomer
  for ((turn = 1; turn <= times; turn++)); do
    for kind in "$@"; do
      [ "$(jq -s "map(select(.kind == \"$kind\")) | length" "$outage_rows")" -lt "$turn" ] || continue
      [ "$kind" != unsynced ] || [ "$turn" = 1 ] || continue
      scenario="outage $kind"
      [ -e "$LAB/init.yaml" ] || up_by_init
      noted outage_round "$kind" "$turn"
    done
  done
  write_outages
}
up_by_init() {
  LAB_VOLUME=${LAB_VOLUME:-2Gi} LAB_TAKEOVER=clone up_sites
  touch "$LAB/spent"
  add_files 2000
  run_init
  cp "$LAB/$daemon_dir/understudy.yaml" "$LAB/init.yaml"
}

outage_round() { # KIND TURN
  local facts=$LAB/run/facts outage_ms
  announce "$1, round $2"
  : >"$facts"
  reset_sites
  start_new_daemon "$1"
  # The loss depends on the age of the newest recovery point, so the rounds are spread over its period.
  [[ $1 == @(lagging|unsynced) ]] || pause=1 wait_until 120 silent seen "now - .point / 1000 | . % 60 | floor | . - $((($2 * 20 - 10) % 60)) | . >= 0 and . < 5"
  case $1 in
    killed) outage_ms=$(now_ms); send_signal KILL a ;;
    frozen) outage_ms=$(now_ms); send_signal STOP a ;;
    cut) outage_ms=$(now_ms); cut_cable a ;;
    hung) outage_ms=$(now_ms); send_signal STOP a/osd ;;
    lagging) mirror_lags; kill_while_catching_up "$2" ;;
    unsynced) points_without_sync ;;
  esac
  if [ "$1" != unsynced ]; then
    if [ "$1" = hung ]; then wait_for_offer; else wait_for_request; fi
    timed_takeover
    old_site_returns "$1" "$2"
    [ "$1" != lagging ] || expect "the recovery point has the same bytes at both sites" is_mirrored "$(seen .point)"
  fi
  journal_verifies
  jq -sc --arg kind "$1" --arg at "$(date -u +%FT%TZ)" --arg commit "$(cat "$programs/commit" 2>/dev/null || commit)" --arg machine "$(machine)" \
    --arg build "$(basename "$programs")" '{ $kind, $at, $commit, $machine, $build } + add' "$facts" | tee -a "$outage_rows" >&2
  # After the row, so that a figure that is missed is kept.
  expect "no upload is lost that is older than was named" last_row '(.loss.beyond // 0) == 0'
  expect "one command was enough" last_row '(.commands // 1) == 1'
  expect "the old site was fenced in time" last_row "all(.fences[]?; .writable <= $fenced_within_ms)"
}
fact() { jq -nc --argjson value "$2" "{ $1: \$value }" >>"$facts"; } # KEY JSON
last_row() { tail -n 1 "$outage_rows" | jq -e "$1"; } # FILTER
stop_part() { local pid; if pid=$(live_pid "$LAB/run/$1.pid"); then kill -KILL -- "-$pid"; wait_until 10 gone "$LAB/run/$1.pid"; fi; } # PLACE/PART of spawn
nexus_at() { at users curl -fsS -m 10 -u admin:admin123 "${@:3}" "http://$1:$port/service/rest/v1/$2"; } # SITE PATH ARGUMENTS...
is_read_only() { nexus_at "$1" read-only | jq -e .frozen; } # SITE
# Like `soon`, but polls less often: each poll starts a program, which takes processor time from what is measured.
slowly() { # SECONDS WHAT COMMAND...
  local since=$SECONDS
  pause=2 wait_until "$1" silent "${@:3}" || failed "not within $1 s: $2"
  say "  after $((SECONDS - since)) s: $2"
}

# --- Between two rounds

# a is active and takes writes, and b has only its copy. That is faster than `return`, and drops what b has taken.
reset_sites() {
  local part
  for part in "us/$daemon_dir" users/crowd users/direct users/bulk; do stop_part "${part/#us\/us/us/understudy}"; done
  repair_cable; send_signal CONT a
  silent runs a osd || restart a >/dev/null
  silent runs a apiserver || restart a/apiserver >/dev/null
  ceph_lab start-one b rbd-mirror
  begin clear-b clear_standby
  expect "the lease is free" kubectl_at b -n understudy delete lease --all
  silent primary_at a || expect "a is primary again" rbd_at a mirror image promote --force "rbd/$image"
  silent kubectl_at a -n "$namespace" get nexus "$pair" || expect "a has its resource again" kubectl_at a apply -f "$LAB/nexus.yaml"
  slowly 300 "Nexus at a answers" nexus_at a read-only
  if silent is_read_only a; then expect "and takes writes" nexus_at a read-only/release -X POST; fi
  expect "the route points to a" at witness nsupdate -y "hmac-sha256:understudy:$(cat "$LAB/named/tsig")" <<UPDATE
server ${address[witness]}
zone ${name#*.}
update delete $name. A
update add $name. 2 A ${address[a]}
send
UPDATE
  soon 10 "users are at a" routes_to a
  writer=by-$EPOCHSECONDS numbers=$LAB/users/by-$EPOCHSECONDS
  spawn users crowd "$here/machinery/numbers.py" crowd "$(url "$writer")" "$numbers"
  soon 60 "they upload" test -s "$numbers"
}
clear_standby() {
  local b=(kubectl_at b -n "$namespace") clone
  # First: a kubelet keeps the grace period with which it began to stop a pod.
  "${b[@]}" delete pod --all --grace-period 1 --wait=false
  "${b[@]}" delete nexus --all --timeout 60s
  "${b[@]}" delete pod --all --grace-period 1 --timeout 150s
  "${b[@]}" delete pvc,networkpolicy,secret --all --timeout 60s
  pause=0.5 wait_until 120 is_detached b
  for clone in $(images_at b | grep -vx "$image"); do
    rbd_at b snap purge "rbd/$clone"; pause=1 wait_until 30 rbd_at b rm "rbd/$clone"
  done
  kubectl_at b delete pv --all --timeout 60s
  if primary_at b; then
    rbd_at b mirror image demote "rbd/$image"; rbd_at b mirror image resync "rbd/$image"
    pause=2 wait_until 200 is_replaying
  fi
}
is_replaying() { rbd_at b mirror image status "rbd/$image" --format json | jq -e '.state == "up+replaying"'; }

start_new_daemon() { # KIND
  local since; since=$(now_ms)
  rm -rf "$LAB/newcomer/state"
  case $1 in
    lagging | unsynced)
      # A mirror that lags is reported only when the newest point is older than rpo_max.
      sed 's/^    clone:.*/&\n      every: 10s/; s/rpo_max: 15m/rpo_max: 90s/' "$LAB/init.yaml"
      echo 'doubt: { page_after: 1m }' ;;
    *) cat "$LAB/init.yaml" ;;
  esac >"$LAB/$daemon_dir/understudy.yaml"
  from_record=0; only_new_pages
  start_daemon
  # Meanwhile it sees its probes come Up.
  finish clear-b
  soon 240 "a new daemon has a recovery point of its own" seen ".point > $since and .bound.at_most?"
  # That takes less time than the mirror lags.
  [ "$1" = lagging ] || soon 60 "and has seen every probe Up" is_protected
}

# --- The takeover

# Both leave in run/request what the operator has read.
wait_for_request() {
  slowly 240 "an approval is requested" seen .request
  fact requested "$(($(times_of '.record == "requested"' | head -n 1) - outage_ms))"
  slowly 600 "Nexus is ready at b, unless a promotion is requested" seen ".request.kind == \"failover\" or ($is_prepared)"
  slowly 20 "the request is 10 s old" seen '.request.asked.wall_ms < now * 1000 - 10000'
  seen .request >"$LAB/run/request"
}
wait_for_offer() {
  slowly 300 "a failover is offered" seen '.protection.next // "" | startswith("understudy failover")'
  fact requested "$(($(now_ms) - outage_ms))"
  slowly 600 "Nexus is ready at b" seen "$is_prepared"
  slowly 20 "it has been ready for 10 s" seen 'any(.run.steps[]; .step == "check" and .status.at.wall_ms < now * 1000 - 10000)'
  seen '{ kind: .run.kind, bound, evidence: { points: .run.points } }' >"$LAB/run/request"
}
is_prepared='.run | .phase.phase == "forward" and any(.steps[]?; .step == "check" and .status.state == "done")'

timed_takeover() {
  local request=$LAB/run/request cpu yes words
  fact way "$(jq .kind "$request")"
  fact ready "$(times_of '.record == "outcome" and .step == "check"' | jq -s "map(. - $outage_ms)[-1]")"
  understudy_ status >&2 || true
  read -ra words < <(seen .protection.next | jq -r 'ltrimstr("understudy ")')
  cpu=$(cpu_time)
  expect "an operator types understudy ${words[*]}" understudy_ "${words[@]}" --wait
  fact busy "$(busy_since "$cpu")"
  yes=$(times_of '.record == "run_started"' | tail -n 1)
  fact commands "$(records '.record | IN("run_started", "unfenced_accepted", "stuck")' | jq -s length)"
  soon 120 "users upload to b" uploads_to b "$yes"
  stop_part users/crowd
  fact first "$(awk -v yes="$yes" -v b="${address[b]}" '$2 > yes && $3 == b { print $2 - yes; exit }' "$numbers")"
  fact approved "$((yes - outage_ms))"
  fact routed "$(($(times_of '.record == "outcome" and .step == "route-check"' | tail -n 1) - yes))"
  fact published "$(records '.record == "noted" and .key == "published-after-ms"' | jq -s 'map(.value | tonumber) | add // 0')"
  fact steps "$(durations)"
  count_loss "$request"
}
times_of() { understudy_ journal show --json | jq "select(.record | $1) | .at.wall_ms"; } # FILTER

# A takeover on a clone must keep what is a second older than the recovery point of the request, which is stricter than its possible loss.
count_loss() { # REQUEST
  local named safe
  named=$(jq .bound.at_most "$1")
  safe=$(jq "[$outage_ms - $named, (select(.kind == \"takeover\") | .evidence.points[0].source_time_ms - 1000)] | max" "$1")
  at users "$here/machinery/numbers.py" read "http://b:$port/repository/releases/$writer" "$numbers" "${address[a]}" >"$numbers.found"
  fact loss "$(awk -v safe="$safe" -v outage="$outage_ms" -v named="$named" '
    $2 < safe { old++ } $4 != "intact" { lost++; if ($2 < safe) beyond++; if (outage - $2 > oldest) oldest = outage - $2 }
    END { printf "{ \"uploads\": %d, \"lost\": %d, \"oldest\": %d, \"named\": %d, \"old\": %d, \"beyond\": %d }", NR, lost, oldest, named, old, beyond }' "$numbers.found")"
}

# --- The old site

old_site_returns() { # KIND TURN
  local fences=$LAB/run/fences
  : >"$fences"
  case $1 in
    killed | lagging) is_fenced_after rebooted restart a ;;
    frozen) is_fenced_after thawed send_signal CONT a ;;
    cut) is_fenced_after reconnected repair_cable a ;;
    hung) send_signal CONT a/osd; slowly 300 "Nexus at a is read-only or gone" is_read_only_or_gone a ;;
  esac
  # After a promotion the fence stops Nexus.
  if silent is_read_only a; then
    [ "$1" != frozen ] || is_fenced_after released nexus_at a read-only/release -X POST
    if [ "$1" = cut ] && (($2 % 4 == 1)); then delete_resource; is_fenced_after recreated kubectl_at a apply -f "$LAB/nexus.yaml"; fi
    soon 30 "no alert about two writers is open" seen 'all(.alerts[]?; .kind != "old_primary_returned")'
  fi
  fact fences "$(jq -s . "$fences")"
  fact alerts "$(seen '[.alerts[]?.kind]')"
  fact reported "$(understudy_ report --json | jq '[.. | .observed_ms? | numbers][0]')"
}
is_read_only_or_gone() { is_read_only "$1" || is_detached "$1"; } # SITE
# Notes for how long after its first answer a accepted uploads. A request counts as answered from its start on.
is_fenced_after() { # WAY COMMAND...
  local way=$1 file=$LAB/users/$writer-$1 since first; shift
  announce "a takes writes again: $way"
  spawn users direct "$here/machinery/numbers.py" crowd "http://a:$port/repository/releases/$writer-$way" "$file"
  since=$(now_ms)
  expect "$*" "$@"
  soon 400 "a answers" has_answered "$file" "$since"
  first=$(awk -v since="$since" '$2 > since && (!first || $1 < first) { first = $1 } END { print (first > since ? first : since) }' OFMT=%.0f "$file.answers")
  soon 60 "it was watched for 15 s, and has refused uploads for 5 s" is_quiet "$file" "$first"
  stop_part users/direct
  awk -v way="$way" -v first="$first" '$2 > first { if ($3 == 201) { taken++; if ($2 - first > last) last = $2 - first } else refused++ }
    END { printf "{ \"way\": \"%s\", \"writable\": %d, \"taken\": %d, \"refused\": %d }\n", way, last, taken, refused }' "$file.answers" | tee -a "$fences" >&2
}
has_answered() { awk -v since="$2" '$2 > since { found = 1 } END { exit !found }' "$1.answers"; } # FILE MS
is_quiet() { awk -v now="$(now_ms)" -v first="$2" '$2 > now - 5000 { recent = 1 } END { exit recent || now < first + 15000 }' "$1"; } # FILE FIRST-ANSWER
# As Argo CD does before it creates it again. The marker is what keeps Nexus read-only over a restart.
delete_resource() {
  expect "the read-only marker at a is removed" on_volume a 'rm db/frozen.marker'
  expect "the pod is deleted" kubectl_at a -n "$namespace" delete pod "$pair-nxrm-ha-0" --grace-period 5 --wait=false
  expect "and the resource" kubectl_at a -n "$namespace" delete nexus "$pair" --timeout 60s
  expect "no pod is left" kubectl_at a -n "$namespace" delete pod --all --grace-period 5 --timeout 150s
}

# --- Recovery points

points_at() { rbd_at "$1" snap ls "rbd/$image" --format json | jq -r '.[].name | select(startswith("understudy-point-"))'; } # SITE
count_points() { points_at "$1" | grep -c . || true; } # SITE
is_mirrored() { # POINT
  local snapshot=rbd/$image@understudy-point-$1
  cmp <(rbd_at a export --no-progress "$snapshot" - || echo a) <(rbd_at b export --no-progress "$snapshot" - || echo b)
}
points_alert() { seen '.alerts[]? | select(.kind == "stale_copy" and .subject == "points")'; }

mirror_lags() {
  local since newest most_a=0 most_b=0 count
  head -c 2M /dev/urandom >"$LAB/users/large"
  spawn users bulk sh -c "while sleep 2; do curl -sS -m 10 -u admin:admin123 -T $LAB/users/large $(url "$writer-large")-\$(date +%s); done"
  announce "rbd-mirror at b stops"
  ceph_lab stop-one b rbd-mirror; since=$(now_ms)
  sleep 10; newest=understudy-point-$(seen .point)
  while [ "$(now_ms)" -lt $((since + 100000)) ]; do
    count=$(count_points a); most_a=$((count > most_a ? count : most_a))
    count=$(count_points b); most_b=$((count > most_b ? count : most_b))
    sleep 4
  done
  expect "the newest complete point is still at b" grep -x "$newest" <(points_at b)
  expect "points have not piled up: at most $most_a at a, $most_b at b" test $((most_a <= 5 && most_b <= 5)) = 1
  slowly 90 "an alert says that recovery points fail" points_alert
  say "  $(jq -r .cause "$LAB/run/silent")"
  fact lag "{ \"for\": $(($(now_ms) - since)), \"most_at_a\": $most_a, \"most_at_b\": $most_b }"
}
# The copies of mirror snapshots at b that are newer than the one with this id: a letter for each, c if it is complete, else p.
copies_after() { # ID
  rbd_at b snap ls --all "rbd/$image" --format json |
    jq -r --argjson id "$1" 'map(select(.id > $id and .namespace.type == "mirror") | if .namespace.complete then "c" else "p" end) | add // ""'
}
copies_are() { [[ $(copies_after "$1") =~ $2 ]]; } # ID PATTERN
has_point_after() { [ "$(points_at b | tail -n 1)" \> "understudy-point-$1" ]; } # MS
kill_while_catching_up() { # TURN
  local last started moment
  last=$(rbd_at b snap ls --all "rbd/$image" --format json | jq 'map(.id) | max')
  # Without it the copies would be over before a moment can be chosen.
  set_cables "loss 5" a b
  announce "rbd-mirror at b starts"
  started=$(now_ms); ceph_lab start-one b rbd-mirror
  case $((($1 - 1) % 5)) in
    0) moment="in the first copy"; pause=0.1 wait_until 180 copies_are "$last" . ;;
    1) moment="after the first copy"; pause=0.1 wait_until 180 copies_are "$last" c ;;
    2) moment="when a point of after the lag appears"; pause=0.1 wait_until 240 has_point_after "$started" ;;
    3) moment="in a later copy"; pause=0.1 wait_until 180 copies_are "$last" 'c.*p' ;;
    4) moment="before the first copy"; sleep 1 ;;
  esac || failed "the moment has not come: $moment"
  # To find all processes of a takes longer than some copies.
  outage_ms=$(now_ms); ceph_lab kill-one a osd; send_signal KILL a
  repair_cable; stop_part users/bulk
  fact killed "{ \"moment\": \"$moment\", \"after\": $((outage_ms - started)), \"copies\": \"$(copies_after "$last")\", \"points\": $(count_points b) }"
  announce "a was killed $moment"
}

points_without_sync() {
  local since arrived
  announce "the API server at a is killed"
  send_signal KILL a/apiserver; since=$(now_ms)
  # Until then they are dated earlier than the last one that was synced.
  slowly 240 "a recovery point that is dated later is complete at b" seen ".point > $since"
  arrived=$(($(now_ms) - since))
  fact unsynced "$(rbd_at a snap ls "rbd/$image" --format json | jq -c --argjson arrived $arrived 'map(select(.name | startswith("understudy-point-")))[-1]
    | { $arrived, dated_back: ((.timestamp | strptime("%a %b %d %H:%M:%S %Y") | mktime) * 1000 - (.name | ltrimstr("understudy-point-") | tonumber)) }')"
  expect "it is dated back by the write-back window" jq -se 'add.unsynced.dated_back >= 34000' "$facts"
  slowly 90 "an alert says that points are not synced" points_alert
  say "  $(jq -r .cause "$LAB/run/silent")"
  expect_not "an approval was requested" recorded '.record == "requested"'
}

# --- The tables

write_outages() {
  local table
  for table in outages fences lags; do jq -rs --arg table $table -f "$here/scenarios/outages.jq" "$outage_rows" | write_table $table; done
}
