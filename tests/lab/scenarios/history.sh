# history.sh - older recovery points undo damage that the mirror has copied. The parts run in this order in one new lab, with the
# settings that `init` writes and a point every ten seconds. After a failure the lab stays up, and each part can be run again alone.
#
#   fetch     a repository is deleted, and one of its files is fetched from a pinned point that is chosen by its time
#   restore   the database is damaged, and `restore` goes back to a point while the daemon is killed in each step
#   undo      that restore is undone, which brings the damage back
#   outage    a is lost after the damage was mirrored, and b takes over on an older point
# shellcheck shell=bash disable=SC2154,SC2034,SC2016 # the variables are those of tests/lab/lab; the quoted ones are jq's

# What the parts pass on:
#   first      the first recovery point
#   artifacts  the uploads that must survive, one a line
#   point      the point to restore. `held` has the uploads before it, and `later` the one that the restore undoes
#   damaged    exists while the database at a is damaged: since when, in milliseconds. `checksum` has that of the damaged file
#   undo       the name of the point that undoes the restore
#   lost       exists once a is killed: the newest record and the newest point before that
past=$LAB/history

with_history() { # [PART...]
  local part parts=("$@")
  [ $# -gt 0 ] || parts=(fetch restore undo outage)
  for part in "${parts[@]}"; do [[ $part == @(fetch|restore|undo|outage) ]] || die "no part $part: fetch restore undo outage"; done
  if [ $# -eq 0 ] || [ ! -e "$LAB" ]; then up_with_history; fi
  [ -s "$past/first" ] || die "this lab was not set up by \`lab history\`: lab down, then again"
  for part in "${parts[@]}"; do
    scenario="history $part"
    announce "$scenario"
    start_daemon
    soon 30 "the daemon answers" seen .name
    from_record=$(newest)
    noted "history_$part"
  done
  announce "passed: ${parts[*]}"
}

up_with_history() {
  LAB_GRACE=15 LAB_TAKEOVER=clone up_sites
  scenario=history
  touch "$LAB/spent"
  run_init
  local file=$LAB/newcomer/sh/understudy.yaml
  expect "init keeps a day of hours" grep -E 'keep_hourly: 24\b' "$file"
  expect "and a week of days" grep -E 'keep_daily: 7\b' "$file"
  # A drill that begins by itself would be in the way of the next part.
  sed -i 's/^    clone:.*/&\n      every: 10s/; s/drill_on_change: true/drill_on_change: false/' "$file"
  start_daemon
  soon 240 "the first recovery point is listed" seen '.verdict == "Up" and .history.points[0].point != null'
  mkdir -p "$past"
  echo first/1 >"$past/artifacts"
  seen '.history.points[0].point' >"$past/first"
}

# --- fetch

history_fetch() {
  local repository=deleted-$EPOCHSECONDS point moment
  local lost=repository/$repository/only-here
  soon 120 "Nexus is up, and has a recovery point" is_protected
  expect "a gets the repository $repository" nexus_at a repositories/raw/hosted -m 60 -H 'content-type: application/json' -d '{
    "name": "'"$repository"'", "online": true,
    "storage": { "blobStoreName": "default", "strictContentTypeValidation": false, "writePolicy": "ALLOW" },
    "raw": { "contentDisposition": "ATTACHMENT" } }'
  head -c 20000 /dev/urandom >"$past/only-here"
  expect "and a file in it" at users curl -fsS -m 20 -u admin:admin123 -T "$past/only-here" "http://a:$port/$lost"
  upload_lasting fetch
  pin_the_present; point=$(<"$past/pinned")

  expect "the repository is deleted" nexus_at a "repositories/$repository" -m 60 -X DELETE
  soon 30 "its file is gone" is_missing a "$lost"
  from_record=$(newest)
  slowly 300 "more points have arrived than \`keep\`, and one of them has expired" points_have_expired
  expect "the pinned point is still listed" is_listed "$point" .pinned
  expect "and the first one of the hour" is_listed "$(<"$past/first")" '.pinned | not'
  expect "both are at b" test "$(points_at b | grep -cxF -e "understudy-point-$point" -e "understudy-point-$(<"$past/first")")" = 2
  expect "\`points\` lists them" understudy_ points "$pair"
  cat "$LAB/run/silent" >&2

  # The next full second: a time means the newest point at or before it.
  moment=$(date -d "@$((point / 1000 + 1))" '+%F %T')
  expect "the point of $moment is opened" understudy_ inspect "$pair" "$moment" --for 10m
  slowly 400 "status says how to reach its Nexus" holds_or_has_failed
  expect "the inspection is open" way_in
  forward_as_shown
  soon 30 "the lost file is fetched" at users curl -fsS -m 20 -o "$past/fetched" "$(way_in | grep -oP 'http://localhost:[0-9]+')/$lost"
  stop_part users/port-forward
  expect "it has its checksum" test "$(sha256sum <"$past/fetched")" = "$(sha256sum <"$past/only-here")"
  expect "the inspection is abandoned" understudy_ abandon "$(seen .run.id | jq -r .)" --reason "done"
  soon 200 "and removed" seen '.run.phase.phase == "ended"'
  expect "the point is unpinned" understudy_ unpin "$pair" "understudy-point-$point"
  soon 30 "status shows that" seen "all(.history.points[]; .point != $point or (.pinned | not))"
}

points_have_expired() {
  local arrived; arrived=$(records '.record == "point_arrived"' | jq -sc 'map(.point)') || return "$could_not_check"
  seen "($arrived | length > 3) and ($arrived - [.history.points[].point] | length > 0)"
}
way_in() { understudy_ status --json | jq -er --arg pair "$pair" '.progress[$pair].hold // empty | select(contains("port-forward"))'; }
holds_or_has_failed() { way_in || is_stuck || recorded '.record == "run_ended"'; }
# On a user's machine, with the kubeconfig of b.
forward_as_shown() {
  local words
  read -ra words < <(way_in | grep -oP '`kubectl \K[^`]*') || failed "no kubectl command in: $(way_in)"
  say "  kubectl ${words[*]}"
  stop_part users/port-forward
  spawn users port-forward "$KUBE_BIN/kubectl" --kubeconfig "$LAB/k8s/site-b/admin.kubeconfig" "${words[@]}"
}

# --- restore

history_restore() {
  local point identities words step
  [ -e "$past/damaged" ] || damage_after_a_point
  point=understudy-point-$(<"$past/point")
  identities=$(image_identities)

  from_record=$(newest)
  expect "a restore without a consent is refused" is_refused restore "$pair" "$point"
  cat "$past/refusal" >&2
  read -ra words < <(grep -oP '`understudy \Krestore [^`]*--accept-loss[^`]*' "$past/refusal") || failed "the refusal offers no command"
  expect "the command that it offers names the point" test "${words[*]:0:3}" = "restore $pair $point"
  expect_not "a run has begun" recorded '.record == "run_started"'
  expect "the database is as it was" has_damaged_database

  expect "understudy ${words[*]}" understudy_ "${words[@]}"
  soon 20 "the restore begins" recorded '.record == "run_started" and .run.kind == "restore"'
  crash_in_each_step
  soon 10 "the restore has succeeded" ended_well
  rm "$past/damaged"; cp "$past/held" "$past/artifacts"
  expect "it names the point that undoes it" seen '.run.notes["overwrite/undo-point"] | test("^understudy-point-[0-9]+$")'
  seen '.run.notes["overwrite/undo-point"]' | jq -r . >"$past/undo"
  announce "steps in milliseconds: $(durations)"
  expect "it was one run" test "$(records '.record == "run_started"' | grep -c .)" = 1

  soon 120 "Nexus is up, and has a recovery point" is_protected
  expect "a has all $(grep -c . "$past/artifacts") artifacts that are older than the point" has_lasting a
  expect "the later one is gone" is_missing a "repository/releases/$(<"$past/later")"
  expect_not "the later change of its resource is left" has_later_spec
  upload_lasting restored
  slowly 300 "a new point has arrived, and is equal at both sites" \
    seen "any(.history.points[]; .point > $(($(now_ms) + 2000)) and .compared == \"equal\")"
  expect "the copy does not differ" seen '.copy.state != "differs" and .copy.differing_bytes == 0'
  expect "there was no resync: $identities" test "$(image_identities)" = "$identities"
  expect "the undo point is pinned" is_listed "$(grep -oE '[0-9]+$' "$past/undo")" .pinned
  # Last, so that a step that was missed does not hide the rest.
  for step in start shut-down overwrite start-up; do expect "the daemon was killed in $step" grep -qxF "$step" "$past/hit"; done
}

damage_after_a_point() {
  local later=history/later-$EPOCHSECONDS
  soon 120 "Nexus is up, and has a recovery point" is_protected
  upload_lasting before
  pin_the_present; cp "$past/pinned" "$past/point"; cp "$past/artifacts" "$past/held"
  expect "users upload $later" upload "$later"
  echo "$later" >"$past/later"
  # The chart ignores this value, so that no pod is replaced.
  expect "the resource of Nexus is changed" kubectl_at a -n "$namespace" patch nexus "$pair" --type merge -p '{ "spec": { "later": true } }'

  announce "Nexus at a hangs, the header of its database is overwritten, and it is killed"
  send_signal STOP a/nexus
  expect "the header is destroyed" on_volume a 'dd if=/dev/urandom of=db/nexus.mv.db bs=4096 count=2 conv=notrunc,fsync; sync -f .'
  send_signal KILL a/nexus
  nexus_fails
  database_checksum >"$past/checksum"
  now_ms >"$past/damaged"
}

# Kills the daemon once in each step that it sees under way, until the run ends. Writes the steps that were hit to $past/hit.
crash_in_each_step() {
  local deadline=$((SECONDS + 1500)) next_check=0 open step missed=()
  local steps=(survey clone start check discard shut-down overwrite overwrite-after-undo-point start-up)
  : >"$past/hit"
  while open=$(steps_under_way) || failed "the journal cannot be read"; [ "$open" != ended ]; do
    step=$(printf '%s\n' "${steps[@]}" | grep -xF "${open:-none}" | grep -vxFf "$past/hit" | sed -n 1p) || true
    if [ -n "$step" ]; then
      # These last for a start of Nexus, so there is time to let them create something first.
      [[ $step != @(start|start-up) ]] || sleep 5
      send_signal KILL us/understudy
      # The step may have ended meanwhile. The journal of the dead daemon shows where it was.
      open=$(steps_under_way) || failed "the journal cannot be read"
      echo "$open" | grep . >>"$past/hit" || true
      say "  the daemon is killed in: $(paste -sd' ' <<<"${open:-no step}")"
      start_daemon
      soon 30 "the daemon answers again" seen .name
    elif [ $SECONDS -ge $next_check ]; then
      next_check=$((SECONDS + 5))
      ! silent is_stuck || failed "the restore is stuck"
    fi
    [ $SECONDS -lt $deadline ] || failed "the restore does not end"
    sleep 0.1
  done
  for step in "${steps[@]}"; do grep -qxF "$step" "$past/hit" || missed+=("$step"); done
  announce "the daemon was killed in: $(uniq "$past/hit" | paste -sd' '); too short to be hit: ${missed[*]:-none}"
}
# One a line, or `ended`. Once `overwrite` has its undo point, the image may be half written: that counts as a step of its own.
steps_under_way() {
  understudy_ journal show --json --after "$from_record" | jq -nr 'reduce (inputs | .record) as $r ({ open: {} };
      if $r.record == "run_started" then { open: {} }
      elif $r.record == "intent" then .open[$r.step] = true
      elif $r.record == "outcome" then del(.open[$r.step])
      elif $r.record == "noted" and $r.key == "undo-point" then .has_undo_point = true
      elif $r.record == "run_ended" then .ended = true
      else . end)
    | if .ended then "ended" else (.open | keys[]), (select(.open.overwrite and .has_undo_point) | "overwrite-after-undo-point") end'
}

is_refused() { ! understudy_ "$@" </dev/null >"$past/refusal" 2>&1; } # ARGUMENTS...
# A resync gives the copy at b another id, and mirroring that is enabled again another global id.
image_identities() {
  local site
  for site in a b; do rbd_at $site info "rbd/$image" --format json | jq -er '"\(.id)/\(.mirroring.global_id)"'; done | paste -sd' '
}

# --- undo

history_undo() {
  [ -s "$past/undo" ] || die "there is no restore to undo: lab history restore"
  expect "the restore is undone" understudy_ restore "$pair" "$(<"$past/undo")" --no-check --accept-loss 24h --wait
  now_ms >"$past/damaged"
  expect "by a restore without a check" seen '.run.kind == "restore_unchecked"'
  expect "which has succeeded" ended_well
  announce "steps in milliseconds: $(durations)"
  slowly 180 "the database has the bytes of the damaged one" has_damaged_database
  expect "the blob of the later artifact is back" has_blob "$LAB/users/$(<"$past/later")"
  expect "and the later change of the resource" has_later_spec
  nexus_fails
}

has_later_spec() { kubectl_at a -n "$namespace" get nexus "$pair" -o json | jq -e .spec.later; }
has_blob() { # FILE
  on_volume a "find blobs -name '*.bytes' -size $(wc -c <"$1")c -exec sha256sum {} +" | grep -F "$(sha256sum <"$1" | cut -c1-64)"
}

# --- outage

history_outage() {
  local damaged_point point
  if [ ! -e "$past/lost" ]; then
    [ -e "$past/damaged" ] || damage_after_a_point
    slowly 300 "a point with the damage is complete at b" seen ".point > $(<"$past/damaged")"
    echo "$(newest) $(seen .point)" >"$past/lost"
    announce "a is killed"; send_signal KILL a
  fi
  read -r from_record damaged_point <"$past/lost"

  # Each damaged point costs a start of Nexus.
  slowly 1200 "an approval is requested, and Nexus is ready at b" seen '.request.ready_since_wall_ms != null'
  seen . >"$past/asked"
  understudy_ status >&2 || true
  expect "the request is for an older point" was_asked ".request.evidence.points[0].source_time_ms | . != null and . < $damaged_point"
  point=$(was_asked '.request.evidence.points[0].source_time_ms')
  expect "an operator approves" approve_as_shown
  expect "the takeover has succeeded" ended_well
  soon 60 "users download from b" comes_from b first/1
  expect "b has all $(grep -c . "$past/artifacts") artifacts that are older than the point" has_lasting b
  expect "users upload to b" uploads_at b history/at-b
  journal_verifies

  expect "the daemon had tried a newer point first" recorded '.record == "noted" and .key == "damaged"'
  expect "the request named a loss of at least the $(((damaged_point - point) / 1000)) s between both points" \
    was_asked ".request.bound.at_most >= $((damaged_point - point))"
  expect "status showed that point as chosen" was_asked ".history.chosen == $point"
}

was_asked() { jq -e "$1" "$past/asked"; } # FILTER: of the pair's status before the approval

# --- What the parts share

upload_lasting() { # WORD: three artifacts that every later point must hold
  local number artifact
  for number in 1 2 3; do
    artifact=history/$1-$EPOCHSECONDS-$number
    expect "users upload $artifact" upload "$artifact"
    echo "$artifact" >>"$past/artifacts"
  done
}
has_lasting() { # SITE
  local artifact all; mapfile -t all <"$past/artifacts"
  for artifact in "${all[@]}"; do comes_from "$1" "$artifact" || { echo "$artifact is not intact at $1"; return 1; }; done
}
is_missing() { [ "$(at users curl -sS -m 20 -o /dev/null -w '%{http_code}' "http://$1:$port/$2")" = 404 ]; } # SITE PATH

# Pins a point that holds every upload so far, and writes it to $past/pinned.
pin_the_present() {
  expect "the present is pinned" understudy_ pin "$pair" now
  seen '[.history.points[] | select(.pinned)][-1].point' >"$past/pinned"
}
is_listed() { seen "any(.history.points[]; .point == $1 and ($2))"; } # POINT FILTER
is_stuck() { seen '.run | .phase.phase != "ended" and any(.steps[]?; .status.state == "stuck")'; }

database_checksum() { on_volume a 'sha256sum <db/nexus.mv.db'; }
has_damaged_database() { [ "$(database_checksum)" = "$(<"$past/checksum")" ]; }
nexus_fails() {
  slowly 240 "Nexus at a does not start: H2 reports the damage" logs_damage
  soon 120 "the verdict is ServiceDown" seen '.verdict == "ServiceDown"'
}
# The codes of actions/src/nexus/log.rs.
logs_damage() {
  local previous
  for previous in false true; do
    kubectl_at a -n "$namespace" logs "$(pod_name a)" -c nxrm-app --previous=$previous || true
  done | grep -E '\[90030-|MVStoreException: .*/6\]' >/dev/null
}
