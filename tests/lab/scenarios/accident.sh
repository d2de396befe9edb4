# accident.sh - the active site loses Nexus for good. An operator types only what `next:` shows, and runs `init` where the advice says so,
# until the pair is Protected again. The daemons have the settings that `init` writes. With LAB_OLD_KERNEL=yes those are `takeover: promote`.
#
#   namespace  the namespace of Nexus is deleted at a, and with it the volume, whose policy is Delete
#   site       a is lost, and is built again from nothing: a new Kubernetes, and a Ceph with another fsid
# shellcheck shell=bash disable=SC2154,SC2034 # the variables are those of tests/lab/lab

accident() { # namespace|site
  [[ $1 == @(namespace|site) ]] || die "neither namespace nor site: $1"
  LAB_GRACE=15 LAB_TAKEOVER=clone up_sites
  scenario="accident $1"
  touch "$LAB/spent"
  noted loss_and_new_standby "$1"
}

loss_and_new_standby() { # namespace|site
  local point
  expect "the volume gets the policy Delete" kubectl_at a patch pv "$(volume a)" -p '{ "spec": { "persistentVolumeReclaimPolicy": "Delete" } }'
  writer=accident numbers=$LAB/users/accident-numbers
  spawn users "$writer" "$here/machinery/numbers.py" write "http://$name:$port/repository/releases/$writer" "$numbers"
  run_init --drill
  start_daemon
  slowly 900 "the pair is Protected" seen '.protection.state == "protected"'
  slowly 200 "b holds a recovery point" eval 'rbd_at b ls rbd | grep -E "^understudy-held-.*-[0-9]{13}"'
  "lose_$1"
  type_next
  soon 90 "users upload to b" uploads_at b accident/at-b
  point=$(records '.record == "outcome" and .step == "clone"' | tail -n 1 | jq '[.. | .source_time_ms? // empty] | min')
  awk -v before=$((point - 1000)) '$2 < before' "$numbers" >"$numbers.old"
  expect "b has all $(grep -c . "$numbers.old") uploads from before its recovery point" test "$(lost_at b "$numbers.old")" = 0
  if [ "$1" = site ]; then
    expect "the service stays at b" understudy_ stay "$pair" --wait
    rebuild_a
  fi
  type_next_until 600 'any(.protection.reasons[]; .reason == "not_replicated")'
  expect "status names the page" status_shows "$([ "$1" = site ] && echo reprotect || echo docs/replace-a-site.md)"
  journal_verifies
  protect_by_a
  end_writing
  awk -v b="${address[b]}" '$3 == b' "$numbers" >"$numbers.at-b"
  expect "b has all $(grep -c . "$numbers.at-b") uploads that it has acknowledged" test "$(lost_at b "$numbers.at-b")" = 0
  leaves_no_image
}

lose_site() { announce "a is killed"; send_signal KILL a; }

lose_namespace() {
  announce "the namespace is deleted at a"
  expect "it is deleted" kubectl_at a delete namespace "$namespace" --wait=false
  slowly 400 "the mirror has removed the copy" ends_with 1 has_image b "$image"
  soon 60 "status says so" status_shows "sh has no copy of rbd/$image"
  soon 60 "and so does an alert" pager_received page "sh has no copy"
  expect "the points are still listed" seen '(.history.points | length > 0 and all(.held_only))'
  understudy_ points >&2
  from_record=$(newest)
  expect "the oldest can be opened" understudy_ inspect "understudy-point-$(seen '.history.points[0].point')" --for 1s --wait
  # `status` may already show the next run, which prepares Nexus for a takeover.
  slowly 200 "the inspection has ended" recorded '.record == "run_ended" and .ending.ending == "succeeded"'
}

# As docs/replace-a-site.md says.
rebuild_a() {
  local fsid peer; fsid=$(<"$LAB/ceph/a/fsid")
  announce "a is built again from nothing"
  rm -rf --one-file-system "$LAB/ceph/a" "$LAB/k8s/site-a" "$LAB/node-a" "$LAB/csi/a"
  begin ceph ceph_lab up-site a
  begin plane-a k8s_lab a start site-a; finish plane-a
  begin node-a start_node a; finish ceph node-a
  expect_not "Ceph has the same fsid" test "$(<"$LAB/ceph/a/fsid")" = "$fsid"
  peer=$(rbd_at b mirror pool info rbd --format json | jq -r '.peers[0].uuid')
  expect "b forgets its old peer" rbd_at b mirror pool peer remove rbd "$peer"
  expect "the sites are peers" ceph_lab pair
  begin csi-a csi_lab a up; finish csi-a
}

protect_by_a() {
  local files=$LAB/again site
  for site in gz sh; do install -D -m 600 "$LAB/newcomer/sh/secrets/nexus" "$files/$site/secrets/nexus"; done
  expect_status 5 "init sets the pair up with b as the active site, and finds no copy" at us "$programs/understudy" init "$files" --yes --apply --drill \
    --active "sh=$LAB/k8s/site-b/admin.kubeconfig" --standby "gz=$LAB/k8s/site-a/admin.kubeconfig" \
    --ceph "gz=$LAB/ceph/a/ceph.conf" --ceph "sh=$LAB/ceph/b/ceph.conf" --address "gz=${address[a]}" \
    --tsig "$LAB/named/tsig" --notify "http://${address[users]}:8080/"
  cp "$LAB/run/silent" "$LAB/run/init-again.log"
  expect "it names the next command" grep -F "understudy reprotect" "$LAB/run/init-again.log"
  send_signal KILL us/understudy
  ln -sfn "$files/gz" "$LAB/us-gz"
  echo "state: { file: $files/state }" >>"$files/gz/understudy.yaml"
  daemon_dir=us-gz from_record=0; start_daemon
  soon 60 "the daemon at a answers" understudy_ status
  type_next_until 1200 '.protection.state == "protected"'
  journal_verifies
}

# As "Release held points" in docs/history.md says.
leaves_no_image() {
  local holder
  for holder in $(rbd_at b ls rbd | grep '^understudy-held-'); do
    expect "$holder is removed" eval "rbd_at b snap purge rbd/$holder && rbd_at b rm rbd/$holder"
  done
  slowly 120 "the trash at b has no copy of a" eval "! (rbd_at b trash ls --all rbd || echo $image) | grep ' $image\$'"
}
