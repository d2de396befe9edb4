# expect.sh - helpers of the scenarios: assertions, the daemon's journal and status, and uploads. Start reading at `expect` and `soon`.
# shellcheck shell=bash disable=SC2154,SC2034 # the variables are those of tests/lab/lab

scenario='' from_record=0 from_page=0
outage_records='(.record == "verdict" and .to == "SiteDown") or .record == "requested" or .record == "run_started"'

announce() { printf '\n'; say "$*"; }
cut_cable() { set_cables cut "$@"; }
repair_cable() { if [ $# -gt 0 ]; then set_cables "" "$@"; else rm -f "$LAB"/cables/*; apply_cables; fi; }
silent() { "$@" >"$LAB/run/silent" 2>&1; }
expect() { local what=$1; shift; silent "$@" || failed "not true: $what"; say "  ok: $what"; }
# A check ends with 0 if it is true and with 1 if it is false, as `test` and `grep` do. Any other status means that it could not be made.
expect_not() { expect_status 1 "not true: $1" "${@:2}"; } # WHAT CHECK...
expect_refusal() { expect_status 3 "$1" understudy_ "${@:2}"; } # WHAT ARGUMENTS...
expect_status() { silent ends_with "$1" "${@:3}" || failed "no exit status $1: $2"; say "  ok: $2"; } # STATUS WHAT COMMAND...
ends_with() { local status=0; "${@:2}" || status=$?; echo "exit status $status"; [ $status = "$1" ]; } # STATUS COMMAND...
could_not_check=125
# curl has run, and has got a refused connection, an HTTP error, a timeout, no answer or a reset.
is_not_served() { local status=0; "$@" || status=$?; [[ $status =~ ^(7|22|28|52|56)$ ]]; } # COMMAND...
soon() { # SECONDS WHAT COMMAND...
  local limit=$1 what=$2 since=$SECONDS; shift 2
  pause=0.5 wait_until "$limit" silent "$@" || failed "not within $limit s: $what"
  say "  after $((SECONDS - since)) s: $what"
}
never() { # SECONDS WHAT RECORDS: watches for so long that no record like these comes
  local from found end=$((SECONDS + $1)); from=$(newest)
  while [ $SECONDS -lt $end ]; do
    found=$(records "$3" "$from") || failed "the journal cannot be read: $2"
    [ -z "$found" ] || failed "came: $2: $(head -1 <<<"$found")"
    sleep 0.5
  done
  say "  for $1 s never: $2"
}
failed() {
  {
    printf '\nlab: FAILED in scenario %s: %s\n' "$scenario" "$1"
    echo "output of the last command: $(tail -3 "$LAB/run/silent" | head -c 2000)"
    understudy_ status; understudy_ why "$pair"; tail -3 "$LAB/run/users/pager.log" | head -c 2000
    echo "the last records:"; records true "$from_record" | tail -15 | head -c 4000
  } >&2 2>&1 || true
  exit 1
}

newest() { understudy_ journal show --json | tail -n 1 | jq .seq; }
records() { # FILTER [NUMBER]: records newer than that, or of this scenario, one a line
  understudy_ journal show --json --after "${2:-$from_record}" | jq -c ".record | select($1)"; }
recorded() { local found; found=$(records "$1") || return $could_not_check; [ -n "$found" ]; } # FILTER
verdict_is() { echo ".record == \"verdict\" and .to == \"$1\""; }
only_new_pages() { from_page=$(grep -c . "$LAB/run/users/pager.log" || true); }
pager_received() { # TYPE WORD
  local notices; notices=$(tail -n "+$((from_page + 1))" "$LAB/run/users/pager.log") || return $could_not_check
  grep -F "$1" <<<"$notices" | grep -F "$2" >/dev/null
}
seen() { understudy_ status --json | jq -e ".view.pairs[0] | $1"; } # FILTER
domain_is() { seen "[.domains[] | select(.[0] == \"$1\")][0][1] | . == \"$2\" or .state? == \"$2\""; } # DOMAIN STATE
domains_down() { seen '[.domains[][1]] | length == 3 and all(. == "down" or .state? == "down")'; }
status_shows() { understudy_ status --verbose | grep -qF "$1"; } # WORDS
last_life() { understudy_ status --verbose | grep -q "last sign of life  *$1"; }
is_healthy() { is_ready && seen '.verdict == "Up"'; }
nothing_written() { ends_with 1 recorded '.record == "intent" or .record == "role_changed"'; }
routes_to() { [ "$(at users getent ahostsv4 "$name" | awk 'NR == 1 { print $1 }')" = "${address[$1]}" ]; } # PLACE
comes_from() { [ "$(download "$2")" = "downloaded $2 from ${address[$1]}: intact" ]; } # PLACE NAME
primary_at() { # SITE
  local info; info=$(rbd_at "$1" info "$pool/$image" --format json) || return $could_not_check
  jq -e .mirroring.primary <<<"$info"
}
has_image() { local all; all=$(rbd_at "$1" ls "$pool") || return $could_not_check; grep -qxF "${2#*/}" <<<"$all"; } # SITE IMAGE
report_shows() { local report; report=$(understudy_ report) || [ $? = 5 ] || return $could_not_check; grep -Eq "$1" <<<"$report"; } # PATTERN

restart_with() { # COMMAND...: the daemon is restarted with the settings that it prints
  send_signal KILL us/understudy
  "$@" >"$LAB/us/understudy.yaml"
  restart us/understudy
  soon 60 "the pair is healthy" is_healthy
  soon 60 "the daemon knows how old the copy is" knows_the_loss
}
# Waits until all uploads so far are in a snapshot that is complete at b, so that a failover must keep them.
on_disk_at_b() { # rbd-mirror reports the time of a snapshot up to half a minute late
  # Nexus writes its database file within half a second; `sync` then writes it to the disk.
  soon 90 "a snapshot later than the upload" snapshot_since "$EPOCHSECONDS"
  on_volume a 'sync -f .'
  soon 90 "a snapshot later than the sync, complete at b" snapshot_since "$EPOCHSECONDS"
}
# Users upload numbered artifacts all the time, by the public name.
users_write() { writes users "http://$name:$port"; }
writes() { # PLACE URL: from there, to that Nexus
  mkdir -p "$LAB/users"
  spawn "$1" writer "$here/machinery/numbers.py" write "$2/repository/releases/by-$1" "$LAB/users/by-$1"
  soon 10 "somebody at $1 uploads numbered artifacts all the time" test -s "$LAB/users/by-$1"
}
written_for() { # SECONDS: longer than any loss that will be named
  local first; read -r _ first _ <"$LAB/users/by-users"
  soon "$1" "users have uploaded for more than $1 s" eval "[ \$EPOCHSECONDS -gt $((first / 1000 + $1)) ]"
}
runs() { local file; read -r file _ <<<"$(part_of "$1" "$2")"; live_pid "$file"; } # PLACE PART
outage() { # COMMAND...
  written_for 100
  announce "$*"
  outage_ms=$((${EPOCHREALTIME/[.,]/} / 1000))
  "$@"
}
# No upload is lost that is older than the possible loss in the approval request.
loss_is_bounded() {
  local found=$LAB/users/found bound
  bound=$(records '.record == "requested"' | tail -n 1 | jq .request.bound.at_most)
  at users "$here/machinery/numbers.py" read "http://b:$port/repository/releases/by-users" "$LAB/users/by-users" "${address[a]}" >"$found"
  expect "$(describe_loss "$found" "$bound")" test "$(lost_beyond "$found" "$bound")" = "none"
}
describe_loss() { # FILE BOUND
  awk -v bound="$2" -v outage="$outage_ms" '{ count[$4]++ } $4 == "intact" { newest = $1; at = $2 } $4 != "intact" && !lost { lost = $2 }
    END { printf "of %d uploads to a %d are intact at b, %d missing, %d damaged; the newest that survived is number %d, %.1f s " \
      "before the end of a; all are intact that are older than %.1f s; the request had named %.1f s", NR, count["intact"], count["missing"],
      count["damaged"], newest, (outage - at) / 1000, lost ? (outage - lost) / 1000 : 0, bound / 1000 }' "$1"
}
# "none", if at least ten uploads were older than the bound.
lost_beyond() { # FILE BOUND
  awk -v safe=$((outage_ms - $2)) '$2 < safe { old++; if ($4 != "intact") lost++ }
    END { print lost ? lost : old < 10 ? "nothing is shown: " old + 0 " were older" : "none" }' "$1"
}
snapshot_since() { recorded ".record == \"source_time\" and .image == \"rbd/$image\" and .time_ms > $1 * 1000"; } # EPOCH-SECONDS
asked() { records '.record == "requested"' | tail -n 1 | jq -r .request.id; } # the newest request
running() { records '.record == "run_started"' | tail -n 1 | jq -r .run.id; } # the newest run
# Both sites share the processors with the daemon, so the start of Nexus can make it miss a self-check. It then withdraws its
# approval request, and asks again after the hold-down.
is_request_void_after_stall() {
  records '.record == "requested" or .record == "voided" or .record == "verdict" and .to == "Blind"' |
    jq -se '.[-2:] | .[1].record == "voided" and (.[0].cause // "" | contains("Unknown(late)"))' >/dev/null
}
# Types the command that `status` offers.
approve_as_shown() {
  local words
  if is_request_void_after_stall; then pause=0.5 wait_until 120 seen .request; fi
  read -ra words < <(seen .protection.next | jq -r .)
  [ "${words[1]:-}" = approve ] && understudy_ "${words[@]:1}" --wait
}
approved() { # [ARGUMENTS...]
  local request word="the data centre says that the power is off"; request=$(asked)
  expect "an operator approves $request" understudy_ approve "$request" --accept-unfenced "$word" "$@"
}
# The failover has run all its steps in order, and b is active.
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
  soon 10 "the route points to b" routes_to b
  journal_verifies
}
journal_verifies() { expect "the journal verifies" understudy_ journal verify --json; }
# Nexus is stopped until its volume is detached, and started again.
remounts() { # SITE
  stop_nexus_and_detach "$1"
  start_stopped_nexus "$1"
  soon 300 "its pod is ready" pod_is_ready "$1"
}
stop_nexus_and_detach() { # SITE
  # It would scale the StatefulSet back.
  send_signal STOP "$1/operator"
  # First: a kubelet keeps the grace period with which it began to stop a pod.
  expect "the pod is deleted" kubectl_at "$1" -n "$namespace" delete pod "$pair-nxrm-ha-0" --grace-period 10 --wait=false
  expect "Nexus is scaled to zero" kubectl_at "$1" -n "$namespace" scale "statefulset/$pair-nxrm-ha" --replicas 0
  soon 120 "its volume is detached" is_detached "$1"
}
start_stopped_nexus() { # SITE
  expect "it is scaled to one" kubectl_at "$1" -n "$namespace" scale "statefulset/$pair-nxrm-ha" --replicas 1
  send_signal CONT "$1/operator"
}
is_detached() { local all; all=$(kubectl_at "$1" get volumeattachments -o name) || return $could_not_check; [ -z "$all" ]; } # SITE
pod_is_ready() { nexus_pod "$1" -o json | jq -e '.metadata.deletionTimestamp == null and any(.status.conditions[]; .type == "Ready" and .status == "True")'; } # SITE
