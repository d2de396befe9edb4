# versions.sh - a Helm release whose image changes: a restore to before an upgrade, `stay` on a pool that is too small, and a return after
# an upgrade at the standby site. The second image is the first one under another tag.
# shellcheck shell=bash disable=SC2154,SC2034 # the variables are those of tests/lab/lab

versions() {
  "$here/parts.sh" get helm
  installed_by=helm pair=$release-nxrm-ha values=$here/machinery/workloads
  claim=data-$pair-0
  LAB_TAKEOVER=clone up_sites
  scenario=versions
  touch "$LAB/spent"
  noted play_versions
}

play_versions() {
  local site
  for site in a b; do
    expect "the node at $site has a second tag" node_lab "$site" enter ctr -n k8s.io images tag docker.io/lab/nexus:1 docker.io/lab/nexus:2
  done
  expect "the volume has 200 MiB of data" on_volume a 'dd if=/dev/urandom of=filler bs=1M count=200 && sync'
  run_init --url "http://$name:$port"
  sed -i 's/^    clone:.*/&\n      every: 20s/; s/drill_on_change: true/drill_on_change: false/' "$LAB/newcomer/sh/understudy.yaml"
  start_daemon
  soon 60 "the daemon answers" understudy_ status
  restore_to_before_an_upgrade
  stay_on_a_small_pool
  return_after_an_upgrade
  journal_verifies
}

restore_to_before_an_upgrade() {
  local point
  expect "the objects are exported" understudy_ capture
  soon 300 "a later recovery point is listed" seen ".verdict == \"Up\" and .history.points[-1].point > $(now_ms)"
  point=understudy-point-$(seen '.history.points[-1].point')
  expect "it is pinned" understudy_ pin "$pair" "$point" --reason "before the upgrade"
  upgrade_to a 2
  expect "the objects are exported again" understudy_ capture
  shows "a dry run names the version that the restore starts" 'nexus:1' restore "$pair" "$point" --dry-run
  expect "the restore succeeds" understudy_ restore "$pair" "$point" --accept-loss 1h --wait
  expect "a runs the first image again" runs_tag a 1
  shows "the report names it" 'nexus:1' report
  soon 60 "users download what is older than the point" comes_from a first/1
  expect_not "the upload after the upgrade is still there" comes_from a upgraded-to-2/a
  upgrade_to a 1
  expect "the objects are exported once more" understudy_ capture
}

stay_on_a_small_pool() {
  local stored
  soon 180 "the pair has a new recovery point" seen ".verdict == \"Up\" and .point > $(now_ms)"
  expect "the service moves to b" understudy_ switchover "$pair" --reason "maintenance" --wait
  stored=$(ceph_at_b df --format json | jq '.pools[] | select(.name == "rbd") | .stats.stored')
  expect "the pool at b gets a quota" ceph_at_b osd pool set-quota rbd max_bytes $((stored + 120 * 1024 * 1024))
  expect_not "stay succeeds" understudy_ stay "$pair" --wait
  shows "its report names the pool" 'pool rbd at sh has' report
  expect "the clone is as it was" eval "rbd_at b info rbd/$(image_of b) --format json | jq -e .parent"
  expect "users still upload to b" eval 'upload small-pool/1 && comes_from b small-pool/1'
  if is_stuck; then expect "the run is abandoned" understudy_ abandon "$(seen .run.id | jq -r .)" --reason "no room"; fi
  soon 30 "no run is open" seen '.run.phase.phase == "ended"'
  expect "the quota is lifted" ceph_at_b osd pool set-quota rbd max_bytes 0
}

return_after_an_upgrade() {
  upgrade_to b 2
  shows "a dry run names the version that the return starts" 'nexus:2' return "$pair" --dry-run
  expect "the service returns" returns
  expect "a runs the second image" runs_tag a 2
  soon 60 "a has the uploads of b" eval 'comes_from a small-pool/1 && comes_from a upgraded-to-2/b'
}

upgrade_to() { # SITE TAG
  expect "helm upgrades Nexus at $1 to the tag $2" \
    helm_at "$1" upgrade "$release" "$LAB/chart" -f "$values/values.yaml" --set-string "global.images.nexus.tag=$2"
  expect "the pod is replaced" kubectl_at "$1" -n "$namespace" rollout status "$controller" --timeout=300s
  soon 90 "users upload to $1" eval "upload upgraded-to-$2/$1 && comes_from $1 upgraded-to-$2/$1"
}

runs_tag() { # SITE TAG
  [ "$(kubectl_at "$1" -n "$namespace" get "$(pod_name "$1")" -o 'jsonpath={.spec.containers[0].image}')" = "lab/nexus:$2" ]
}

shows() { # EXPECTATION TEXT ARGUMENTS...: the output of `understudy ARGUMENTS` has the text
  understudy_ "${@:3}" >"$LAB/run/shown" 2>&1 || true
  grep -F -e "$2" "$LAB/run/shown" >&2 || cat "$LAB/run/shown" >&2
  expect "$1" grep -qF -e "$2" "$LAB/run/shown"
}

ceph_at_b() { at b ceph -c "$LAB/ceph/b/ceph.conf" "$@"; }
