# upgrade.sh - an earlier release sets up a pair and takes over on a clone. This release replaces it while the clone serves, and returns.
# shellcheck shell=bash disable=SC2154,SC2034 # the variables are those of tests/lab/lab

upgrade() { # FOLDER with the `understudy` of the earlier release
  [ -x "$1/understudy" ] || die "no program understudy in $1"
  LAB_VOLUME=1Gi LAB_GRACE=15 LAB_TAKEOVER=clone up_sites
  scenario=upgrade
  touch "$LAB/spent"
  noted upgrade_on_a_clone "$(realpath "$1")"
}

upgrade_on_a_clone() { # FOLDER
  local pod
  add_files 100
  programs=$1 earlier_takeover
  pod=$(pod_identity b)
  announce "$("$programs/understudy" --version) replaces it"
  expect "the new release accepts the settings" understudy_ check
  stop_daemon
  start_daemon
  soon 60 "it answers" understudy_ status
  cat "$LAB/run/silent" >&2
  expect "it reports the takeover" understudy_ report
  cat "$LAB/run/silent" >&2
  expect "users still work at b" eval 'upload upgraded/1 && comes_from b upgraded/1'
  expect "the upgrade restarted no pod" test "$(pod_identity b)" = "$pod"
  # The accounts keep the rights of the earlier release: `init --renew` needs both sites.
  first_return 100
  expect "a has the upload of after the upgrade" comes_from a upgraded/1
  journal_verifies
  printf '%s\n' "${laps[@]}"
}

earlier_takeover() {
  announce "$("$programs/understudy" --version) sets up the pair"
  run_init --drill
  start_daemon
  slowly 900 "the daemon has run the first drill by itself" recorded '.record == "run_ended"'
  expect "it succeeded" ended_well
  begin_writing
  first_outage 100
}
