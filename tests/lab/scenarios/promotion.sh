# promotion.sh - the first day of a user whose nodes are too old for a clone, and whose Nexus has two volumes.
# The user has followed the runbook, and the daemon reaches the API server of a through a cluster manager.
# shellcheck shell=bash disable=SC2154,SC2034 # the variables are those of tests/lab/lab

second_claim=nexus-blobs

promotion() {
  export LAB_OLD_KERNEL=yes LAB_THROUGH_MANAGER=yes
  LAB_GRACE=15 up_sites
  scenario=promotion
  touch "$LAB/spent"
  noted first_day_by_promotion
}

first_day_by_promotion() {
  local before
  follow_runbook
  start_manager
  expect "init explains its choice" eval "init_by_manager $LAB/trial && grep 'takeover: promote .*needs Linux 5.5' $LAB/trial/sh/understudy.yaml"
  add_second_volume
  admin_of_a=$LAB/manager/admin.kubeconfig run_init --drill
  init_has_adapted
  before=$(objects_and_images b)
  start_daemon
  slowly 600 "the daemon has run the first drill by itself" recorded '.record == "run_ended"'
  expect "it succeeded" ended_well
  announce "drill $(durations)"
  expect "it read both volumes" report_shows 'all [0-9]+ files and directories can be read; [1-9][0-9]* of [0-9]+ blobs'
  soon 60 "it has left nothing at b" has_only b "$before"
  soon 60 "its copies have left the trash" eval "test -z \"\$(rbd_at b trash ls rbd || echo unread)\""
  expect "it has left no snapshot at a" eval "! (rbd_at a snap ls rbd/$image || echo understudy-drill) | grep understudy-drill"
  expect_not "the image at b was promoted" primary_at b
  slowly 180 "the pair is Protected" seen '.protection.state == "protected"'
  expect "preflight finds nothing broken" understudy_ preflight
  outage_during_a_drill
}

# Only writes the files.
init_by_manager() { # DIRECTORY
  at us "$programs/understudy" init "$1" --yes --active "gz=$LAB/manager/admin.kubeconfig" --standby "sh=$LAB/k8s/site-b/admin.kubeconfig" \
    --ceph "gz=$LAB/ceph/a/ceph.conf" --ceph "sh=$LAB/ceph/b/ceph.conf" || [ -e "$1/sh/understudy.yaml" ]
}

add_second_volume() {
  local a=(kubectl_at a -n "$namespace") json=(-H 'content-type: application/json') second
  jq -n --arg name $second_claim '{ apiVersion: "v1", kind: "PersistentVolumeClaim", metadata: { $name },
    spec: { accessModes: ["ReadWriteOnce"], storageClassName: "rook-ceph-block", resources: { requests: { storage: "256Mi" } } } }' | "${a[@]}" create -f - >/dev/null
  expect "a has a second claim" "${a[@]}" wait --for=jsonpath='{.status.phase}'=Bound --timeout=60s pvc/$second_claim
  claim=$second_claim replication | "${a[@]}" apply -f - >/dev/null
  expect "Nexus gets it" "${a[@]}" patch nexus "$pair" --type merge \
    -p '{ "spec": { "helmValues": { "pvc": { "secondClaim": "'$second_claim'" } } } }'
  slowly 200 "and has a blob store on it" nexus_at a blobstores/file "${json[@]}" -d '{ "name": "second", "path": "/second/store" }'
  expect "with a repository" nexus_at a repositories/raw/hosted "${json[@]}" \
    -d '{ "name": "second", "online": true, "storage": { "blobStoreName": "second", "strictContentTypeValidation": false, "writePolicy": "ALLOW" } }'
  expect "and a file" at users curl -fsS -u admin:admin123 -T /etc/hostname "http://a:$port/repository/second/file"
  second=$(kubectl_at a get pv "$(claim=$second_claim volume a)" -o jsonpath='{.spec.csi.volumeAttributes.imageName}')
  slowly 180 "its image is at b" are_complete_at_b "$second"
}

outage_during_a_drill() {
  # The drill syncs this upload, and has it mirrored.
  expect "users upload to a" upload promotion/1
  from_record=$(newest)
  expect "another drill begins" understudy_ drill "$pair"
  soon 300 "Nexus starts on its copies" recorded '.record == "intent" and .step == "start"'
  announce "a is killed"; send_signal KILL a
  slowly 400 "an approval is requested" seen .request
  expect "the drill was cancelled" recorded '.record == "run_ended" and .ending.ending == "stopped"'
  from_record=$(newest)
  expect "an operator approves" approve_as_shown
  announce "failover $(durations)"
  expect "b is primary" primary_at b
  soon 20 "users download from b what they had uploaded to a" comes_from b promotion/1
  expect "and the file on the second volume" eval "at users curl -fsS http://$name:$port/repository/second/file | cmp - /etc/hostname"
  expect "users upload to b" upload promotion/2
  journal_verifies
}
