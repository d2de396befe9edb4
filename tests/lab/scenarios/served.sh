# served.sh - ordinary events happen, and then a is lost. An operator types only what `next:` shows, until b takes an upload.
# The daemon has the settings that `init` writes. With LAB_OLD_KERNEL=yes those are `takeover: promote`. The events, in this order:
#
#   configured  `verify.artifacts` names an artifact, as `init` of commit dd633f27 wrote it
#   deleted     every artifact that existed at `init` is deleted
#   overwrite   a restore begins to overwrite the image
#   password    the password of the daemon's user is changed
#   frozen      in place of the loss of a, its OSD hangs and Kubernetes stays up. It is thawed later, and the service returns
# shellcheck shell=bash disable=SC2154,SC2034 # the variables are those of tests/lab/lab

served() { # EVENT...
  local event
  for event in "$@"; do [[ $event == @(configured|deleted|overwrite|password|frozen) ]] || die "no event $event: configured deleted overwrite password frozen"; done
  if [ -n "${LAB_OLD_KERNEL:-}" ]; then LAB_GRACE=15 up_sites; else LAB_GRACE=15 LAB_TAKEOVER=clone up_sites; fi
  scenario="served $*"
  touch "$LAB/spent"
  noted events_and_outage "$@"
}

events_and_outage() { # EVENT...
  local files=$LAB/newcomer/sh events=" $* " digest
  run_init
  expect_not "init has written an artifact" grep -q sha256 "$files/understudy.yaml"
  if [[ $events == *" configured "* ]]; then
    digest=$(sha256sum <"$LAB/users/first/1" | cut -c1-64)
    sed -i "0,/^    takeover:/s||    verify: { artifacts: [{ path: releases/first/1, sha256: $digest }] }\n&|" "$files/understudy.yaml"
    expect "the settings name the artifact" grep -q "$digest" "$files/understudy.yaml"
  fi
  start_daemon
  soon 120 "the artifact of init is in the sample" is_sampled first/1
  slowly 240 "a is up" seen '.verdict == "Up"'
  if [[ $events == *" deleted "* ]]; then delete_everything "$events"; fi
  until_copied
  if [[ $events == *" overwrite "* ]]; then begin_overwrite; fi
  if [[ $events == *" password "* ]]; then change_password "$files/secrets/nexus"; fi
  if [[ $events == *" frozen "* ]]; then announce "the OSD of a hangs"; send_signal STOP a/osd; else announce "a is killed"; send_signal KILL a; fi

  type_next
  soon 90 "users upload to b" uploads_at b served/at-b
  understudy_ report >&2 || true
  if [[ $events == *" password "* ]]; then
    expect "b takes the new password" at users curl -fsS -m 20 -u "understudy:$(<"$files/secrets/nexus")" "http://b:$port/service/rest/v1/system/node"
  fi
  if [[ $events == *" frozen "* ]]; then thaw_and_return; fi
  journal_verifies
}

thaw_and_return() {
  expect "b has the old artifact" comes_from b first/1
  announce "the OSD of a is thawed"; send_signal CONT a/osd
  if [ -n "${LAB_OLD_KERNEL:-}" ]; then reprotect_and_switch_back; else return_from_clone; fi
  soon 90 "users upload to a" uploads_at a served/at-a
  expect "a has what was uploaded to b" comes_from a served/at-b
}

return_from_clone() {
  slowly 300 "next: offers the return" seen '.protection.order.order == "return"'
  expect "the service returns" understudy_ return "$pair" --wait
}

# The daemon at a has the settings of the same `init`. LAB_STAYS: the seconds for which it must keep its RPO.
reprotect_and_switch_back() {
  local end
  slowly 300 "next: asks for a reprotect at a" seen '.protection.action.act.name == "reprotect_other_site"'
  journal_verifies
  send_signal KILL us/understudy
  ln -sfn "$LAB/newcomer/gz" "$LAB/us-gz"
  echo "state: { file: $LAB/newcomer/state-gz }" >>"$LAB/us-gz/understudy.yaml"
  daemon_dir=us-gz from_record=0; start_daemon
  soon 60 "the daemon at a answers" seen .role
  type_next_until 600 '.run.kind == "reprotect" and .run.phase.ending.ending == "succeeded"'
  end=$((SECONDS + ${LAB_STAYS:-1200}))
  type_next_until 900 '.protection.state == "protected"'
  understudy_ preflight >&2 || true
  while [ $SECONDS -lt $end ]; do
    sleep 60
    expect "the possible loss is within rpo_max: $(seen .bound.at_most) ms" seen '(.bound.at_most // 1e12) < .targets.rpo_max_ms'
  done
  expect "the service moves back" understudy_ switchover "$pair" --reason home --wait
}

is_sampled() { grep -qF "releases/$1" "$LAB/newcomer/state/nexus/$pair.json"; } # NAME

delete_everything() { # EVENTS
  expect "a clean-up deletes the artifact" at users curl -fsS -m 20 -u admin:admin123 -X DELETE "$(url first/1)"
  expect "users upload another" upload served/later
  soon 90 "the sample has followed" is_sampled served/later
  [[ $1 != *" configured "* ]] ||
    soon 60 "the pair is not Protected, and status names the fix" status_shows "remove it from verify.artifacts"
}

# Until b has what a has now, with the write-back window.
until_copied() {
  local after=$(($(now_ms) + 40000))
  if [ -z "${LAB_OLD_KERNEL:-}" ]; then
    slowly 300 "a newer recovery point is proven at b" seen ".copy.proven > $after"
  else
    slowly 300 "a newer snapshot is complete at b" eval "seen \"(.bound.at_most // 1e12) < \$((\$(now_ms) - $after + 35000))\""
  fi
}

begin_overwrite() {
  local point; point=understudy-point-$(seen .point)
  expect "the volume changes by 300 MiB" on_volume a 'dd if=/dev/urandom of=later bs=1M count=300 conv=fsync'
  expect "a restore begins" understudy_ restore "$pair" "$point" --accept-loss 1h --no-check
  soon 600 "the image has the mark of an overwrite" rbd_at a image-meta get "rbd/$image" understudy.state
  expect "the restore is in its step overwrite" seen 'any(.run.steps[]; .step == "overwrite" and .status.state == "running")'
}

change_password() { # FILE
  expect "the password is changed in Nexus" nexus_at a security/users/understudy/change-password -X PUT -H 'content-type: text/plain' -d changed-just-now
  printf %s changed-just-now >"$1"
}

# Until a run has made b the active site.
type_next() { type_next_until 900 '.role.role == "at_b" and .run.phase.phase == "ended"'; }

# Types each command that changes something.
type_next_until() { # SECONDS FILTER
  local deadline=$((SECONDS + $1)) words reasons shown=''
  until silent seen "$2"; do
    [ $SECONDS -lt $deadline ] || failed "typing next has not led to $2"
    reasons=$(seen '[.protection.reasons[].reason] | join(", ")') || true
    [ "$reasons" = "$shown" ] || say "  the reasons in status: $reasons"
    shown=$reasons
    read -ra words < <(understudy_ status | sed -n 's/^ *next: understudy //p'; echo)
    if [[ ${words[0]:-} == @(approve|retry|abandon|use-point|restore|failover|stay|reprotect|drill) ]]; then
      understudy_ status >&2 || true
      say "  typed: understudy ${words[*]}"
      understudy_ "${words[@]}" >&2 || true
    fi
    sleep 3
  done
}
