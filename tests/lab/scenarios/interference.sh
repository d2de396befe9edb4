# interference.sh - an operator acts by hand, and the daemon must lose nothing (X9). The parts run in this order in one new lab,
# with the settings that `init` writes. The commands that publish Nexus are read from docs/on-call.md.
# shellcheck shell=bash disable=SC2154,SC2034 # the variables are those of tests/lab/lab

interference() { # [PART...]
  local part parts=("$@")
  [ $# -gt 0 ] || parts=(route publish failback claim)
  if [ ! -e "$LAB/us-newcomer" ]; then
    LAB_TAKEOVER=clone up_sites
    touch "$LAB/spent"
    run_init
    start_daemon
  fi
  for part in "${parts[@]}"; do
    scenario="interference $part"
    soon 240 "the pair has a recovery point" is_protected
    from_record=$(newest)
    noted "by_hand_$part"
  done
}

by_hand_route() {
  announce "the name is pointed to b, where nothing runs"
  point_name_to b
  soon 45 "the alert says to point it back" status_shows "Point the route back to gz"
  never 90 "a change of the roles" '.record == "role_changed"'
  point_name_to a
  soon 60 "the outage is over" recorded '.record == "alert_resolved" and .kind == "outage"'
}

by_hand_publish() {
  local clone
  announce "a is killed"; send_signal KILL a
  soon 600 "Nexus is ready at b" answered
  clone=$(image_of b)
  announce "the daemon is killed, and the runbook is followed"; send_signal KILL us/understudy
  expect "its commands work" shell_at b env ns="$namespace" name="$pair" \
    bash -euo pipefail -c "$(runbook_commands 'Fail over without the daemon')" <<<admin123
  point_name_to b
  soon 120 "users upload to b" uploads_at b by-hand/published

  restart us/understudy
  soon 120 "the daemon has adopted the clone" is_role at_b
  expect "the upload is still there" comes_from b by-hand/published
  old_site_comes_back
  expect "the service returns" understudy_ return "$pair" --wait
  soon 30 "every upload is at a" comes_from a by-hand/published
  expect "the first one, too" comes_from a first/1
  expect "the runbook gets the clone back from the trash" shell_at b env pool=rbd image="$clone" \
    bash -euo pipefail -c "$(runbook_commands 'A clone in the trash')"
  expect "it is an image again" rbd_at b rm --no-progress "rbd/restored-$clone"
  journal_verifies
}

by_hand_failback() {
  local clone
  expect "the service moves" understudy_ switchover "$pair" --wait
  soon 30 "users upload to b" uploads_at b by-hand/left-behind
  clone=$(image_of b)

  announce "users are sent back to a by hand, and then the name server hangs"
  expect "Nexus at b is deleted" kubectl_at b -n "$namespace" delete nexus "$pair"
  point_name_to a
  send_signal STOP witness/named
  expect "Nexus at a takes writes" at users curl -fsS -u admin:admin123 -X POST "http://a:$port/service/rest/v1/read-only/release"
  never 45 "a fence of production" '.record == "refence_begun"'
  send_signal CONT witness/named
  soon 30 "users upload to a" uploads_at a by-hand/failed-back
  soon 150 "a counts as active" is_role at_a
  expect_refusal "no drill removes the clone" drill "$pair"

  expect "an operator declares a active" understudy_ declare "$pair" gz --yes
  cat "$LAB/run/silent" >&2
  soon 240 "the pair has a recovery point" is_protected
  expect "a drill succeeds" understudy_ drill "$pair" --wait
  expect "the image of the clone is kept" rbd_at b info "rbd/$clone"
  soon 60 "the pair is Protected" seen '.protection.state == "protected"'
  journal_verifies
}

by_hand_claim() {
  local old a=(kubectl_at a -n "$namespace") manifests=$LAB/run/moved-claim.json
  old=$(image_of a)
  announce "the claim at a is replaced by a copy of its volume"
  "${a[@]}" get "pvc/$claim" "nexus/$pair" -o json | jq '.items[] |= (del(.status, .spec.volumeName) | .metadata |= { name, namespace })' >"$manifests"
  expect "the old volume is retained" "${a[@]}" patch pv "$(volume a)" -p '{ "spec": { "persistentVolumeReclaimPolicy": "Retain" } }'
  expect "Nexus is deleted" "${a[@]}" delete nexus "$pair"
  soon 180 "its volume is detached" is_detached a
  expect "its claim is deleted" "${a[@]}" delete pvc "$claim" --wait=false
  # The VolumeReplication stays, so that the old image is still mirrored.
  expect "the claim is let go" "${a[@]}" patch pvc "$claim" --type merge -p '{ "metadata": { "finalizers": null } }'
  expect "there is a new claim" "${a[@]}" create -f - < <(jq '.items[0]' "$manifests")
  expect "it is bound" "${a[@]}" wait --for 'jsonpath={.status.phase}=Bound' "pvc/$claim" --timeout 60s
  soon 45 "an alert names the new image" status_shows "uses rbd/$(image_of a)"
  expect "it gets the data" copy_image a "$old" "$(image_of a)"
  expect "Nexus starts on it" "${a[@]}" create -f - < <(jq '.items[1]' "$manifests")
  soon 300 "users upload to a" uploads_at a by-hand/on-the-new-volume
  soon 180 "the pair is Unprotected" seen '.protection | .state == "unprotected" and any(.reasons[]; .reason == "wrong_volume")'
  expect_refusal "no drill begins" drill "$pair"
  expect_refusal "no switchover begins" switchover "$pair"

  expect "\`reprotect\` mirrors the new image" understudy_ reprotect "$pair" --wait
  soon 300 "the pair has a recovery point of it" seen ".verdict == \"Up\" and .point > $(now_ms)"
  expect "the service moves" understudy_ switchover "$pair" --wait
  soon 30 "the new upload is at b" comes_from b by-hand/on-the-new-volume
  journal_verifies
}

old_site_comes_back() {
  announce "a is back"; restart a >/dev/null
  soon 400 "a is fenced" recorded '.record == "refence_ended" and .outcome.confirmed'
  soon 120 "its probes are up" old_site_is_up
}
uploads_at() { upload "$2" && comes_from "$1" "$2"; } # SITE NAME
copy_image() { rbd_at "$1" export-diff --no-progress "rbd/$2" - | rbd_at "$1" import-diff --no-progress - "rbd/$3"; } # SITE FROM TO
point_name_to() { # SITE
  at witness nsupdate -y "hmac-sha256:understudy:$(cat "$LAB/named/tsig")" <<UPDATE
server ${address[witness]}
zone ${name#*.}
update delete $name. A
update add $name. 2 A ${address[$1]}
send
UPDATE
}
# The shell blocks of a section of the runbook, without the line that names the example.
runbook_commands() { # TITLE
  awk -v title="$1" '/^##/ { sub(/^#+ /, ""); inside = $0 == title } inside && /```/ { code = !code; next } inside && code' "$root"/docs/{on-call,repairs}.md |
    grep -v '# yours'
}
