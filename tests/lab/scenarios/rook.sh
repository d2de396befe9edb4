# rook.sh - a user of Rook: from no mirror to Protected, a takeover and a return through the toolbox, the removal, a failover without
# access to Ceph, and a new site. Commands and settings are taken from the output of `init` and from the manual.
# shellcheck shell=bash disable=SC2154,SC2034,SC2016 # the variables are those of tests/lab/lab; backticks are Markdown

rook() { # [PART...]
  local part
  [ $# -gt 0 ] || set -- sites mirror toolbox takeover return stop uninstall addons replace
  export PATH=$KUBE_BIN:$PATH LAB_GRACE=${LAB_GRACE:-15}
  for part in "$@"; do
    [ "$part" = sites ] || on_rook || die "no Rook is up: lab rook sites"
    scenario=rook-$part; announce "$scenario"
    noted "rook_$part"
    touch "$LAB/spent"
  done
}

declare -A site_name=([a]=gz [b]=sh)
as_admin() { # ACTIVE STANDBY ARGUMENTS...
  at us "$programs/understudy" "${@:3}" --active "${site_name[$1]}=$LAB/k8s/site-$1/admin.kubeconfig" \
    --standby "${site_name[$2]}=$LAB/k8s/site-$2/admin.kubeconfig" 2>&1 | tee -a "$LAB/run/admin.log" | tee "$LAB/run/printed"
}
rook_init() { # ACTIVE STANDBY DIRECTORY
  as_admin "$1" "$2" init "$LAB/$3" --yes --apply --drill --address "${site_name[$2]}=${address[$2]}" \
    --tsig "$LAB/named/tsig" --notify "http://${address[users]}:8080/"
}
printed() { grep -E -- "$1" "$LAB/run/printed"; } # PATTERN
# Runs the command that `init` has printed for the mirror.
type_printed() {
  local command; command=$(sed -n 's/^  - .*mirror[^`]*`\([^`]*\)`, and run init again$/\1/p' "$LAB/run/printed")
  [ -n "$command" ] && at us bash -c "$command" </dev/null 2>&1 | tee -a "$LAB/run/admin.log"
}
start_with() { # DIRECTORY
  ln -sfn "$LAB/$1" "$LAB/us-newcomer"; daemon_dir=us-newcomer from_record=0
  grep -q '^state:' "$LAB/$1/understudy.yaml" || echo "state: { file: $LAB/$1-state }" >>"$LAB/$1/understudy.yaml"
  start_daemon
  soon 60 "the daemon answers" understudy_ status
}
stop_daemon() {
  ! silent runs us understudy || send_signal TERM us/understudy
  soon 60 "the daemon has stopped" ends_with 1 runs us understudy
}
# The manual and the example settings call the sites east and west.
with_lab_names() { sed "s/\beast\b/${site_name[a]}/g; s/\bwest\b/${site_name[b]}/g"; }
block_of() { # PAGE HEADING LANGUAGE
  sed -n "/^## $2/,\$p" "$root/docs/$1" | awk -v start='```'"$3" '$0 == start && !n++ { on = 1; next } /^```/ { on = 0 } on' | with_lab_names
}

rook_mirror() {
  local site token
  add_files 100
  expect_status 5 "init finds no mirror" rook_init a b first
  expect "and shows what each site lacks" printed 'peer +missing +missing'
  expect "it has not changed the pool" test "$(rbd_at a mirror pool info "$pool" --format json | jq -r .mode)" = disabled
  expect "its script runs" type_printed
  expect "init now finds nothing missing" rook_init a b first
  for site in a b; do
    token=$(rook_at $site get secret "pool-peer-token-$pool" -o jsonpath='{.data.token}')
    expect_not "a file or the output has the token of $site" grep -rF -e "$token" -e "$(base64 -d <<<"$token")" "$LAB/first" "$LAB/run/admin.log"
  done
  start_with first/sh
  slowly 900 "the pair is Protected" seen '.protection.state == "protected"'
}

rook_toolbox() {
  local file=$LAB/first/sh/understudy.yaml right=$LAB/first/toolbox.yaml heading='`rbd` and `ceph` in Rook'
  stop_daemon
  block_of storage.md "$heading" yaml | sed "s|/etc/understudy|$LAB/first/sh|; s|POOL/IMAGE|$pool/$image|" >"$LAB/first/storage.yaml"
  sed -e "/^    storage: {/{r $LAB/first/storage.yaml" -e 'd}' -e '/^  sh:/s/, ceph: {[^}]*}//' "$file" >"$right"
  cp "$right" "$file"
  expect "preflight names the missing right" preflight_fails_with "a right is missing"
  expect "the manual grants it" shell_at b bash -ec "$(block_of storage.md "$heading" sh)"
  sed 's/rook-ceph-tools/tools/' "$right" >"$file"
  expect "preflight names a wrong Deployment" preflight_fails_with 'deployments.apps \"tools\"'
  sed 's/ -i,//' "$right" >"$file"
  expect "and a missing -i" eval '{ understudy_ preflight || true; } | grep "get no input"'
  cp "$right" "$file"
  start_with first/sh
  slowly 300 "the pair is Protected through the toolbox" seen '.protection.state == "protected"'
  slowly 120 "and preflight finds nothing broken" understudy_ preflight
}

rook_takeover() { begin_writing; first_outage 100; end_writing; }

rook_return() {
  lap; writer=before-return numbers=$LAB/users/before-return
  spawn users $writer "$here/machinery/numbers.py" write "$(url $writer)" "$numbers"
  announce "a is back"; old_site_is_back
  expect_status 3 "uninstall refuses while the clone serves" remove_pair --apply
  slowly 300 "Ceph at a answers" rbd_at a info "$pool/$image"
  returns_all 100
  journal_verifies
  printf '%s\n' "${laps[@]}"
}

remove_pair() { as_admin a b uninstall --config "$LAB/first/sh/understudy.yaml" "$@"; } # ARGUMENTS...
rook_stop() {
  slowly 300 "a point is pinned" understudy_ pin now --reason "before the removal"
  slowly 300 "the pin is stored" rbd_at a image-meta get "$pool/$image" understudy.pinned
  expect_status 3 "uninstall refuses beside the daemon" remove_pair --apply
  expect "and says so" printed "the daemon on this machine"
  slowly 600 "no run is open" seen '.run.phase.phase == "ended"'
  stop_daemon
}
rook_uninstall() {
  local consents pod; pod=$(pod_identity a)
  expect_status 3 "it refuses without consents" remove_pair --apply
  expect "for the pin and for what the return has kept" eval "printed 'is pinned' && printed 'understudy-kept-.* only copy'"
  read -ra consents < <(sed -n 's/^To give that data up, add: //p' "$LAB/run/printed")
  traces >"$LAB/run/traces"
  expect "the dry run passes" remove_pair "${consents[@]}"
  expect "and leaves all $(grep -c . "$LAB/run/traces") traces" diff "$LAB/run/traces" <(traces)
  expect "the pair is removed" remove_pair --apply "${consents[@]}"
  expect "that can be repeated" remove_pair --apply
  traces >"$LAB/run/traces"
  expect_not "anything of ours is left" grep . "$LAB/run/traces"
  expect "Nexus was not restarted" test "$(pod_identity a)" = "$pod"
  expect "and serves" eval 'upload removed/1 && comes_from a removed/1 && comes_from a newcomer/1'
  on_volume a 'sync -f .'; rbd_at a snap create --no-progress "$pool/$image@equal"
  pause=10 wait_until 600 silent are_equal_at equal || failed "the mirror does not go on to an equal image"
  say "  ok: the mirror goes on, and both images are equal by export"
}
are_equal_at() { # SNAPSHOT
  local there here
  here=$(rbd_at b export --no-progress "$pool/$image@$1" - | sha256sum) && there=$(rbd_at a export --no-progress "$pool/$image@$1" - | sha256sum) &&
    [ "$here" = "$there" ]
}
# What names the daemon in both clusters, both pools and Nexus. Events expire by themselves.
traces() {
  local site kinds
  for site in a b; do
    kinds=$(kubectl_at $site api-resources --verbs=list -o name | grep -v '^events\|^componentstatuses' | paste -sd,)
    kubectl_at $site get "$kinds" -A -o json 2>/dev/null | jq -c '.items[] | [.kind, .subjects, (.metadata | .namespace, .name, .labels, (.annotations // {} | keys))]'
    rbd_at $site ls "$pool"; rbd_at $site trash ls --all "$pool"; rbd_at $site image-meta list "$pool/$image"
    rbd_at $site snap ls --all "$pool/$image" --format json | jq -c '.[] | [.name, .namespace.original_name]'
    shell_at $site rados -p "$pool" listxattr "rbd_header.$(rbd_at $site info "$pool/$image" --format json | jq -r .id)"
    shell_at $site ceph auth ls --format json | jq -r '.auth_dump[].entity'
  done >"$LAB/run/listing"
  { nexus_at a security/users; nexus_at a repositories; } | jq -r '.[] | .userId // .name' >>"$LAB/run/listing"
  sed -n '/understudy\|dr-canary/p' "$LAB/run/listing"
}

# With config/volume-replication.yaml. `init` only provides accounts and exports.
rook_addons() {
  local files=$LAB/addons/sh bound since
  expect "init works after the removal" rook_init a b addons
  expect "Rook has mapped the pool ID of a to that of b" grep -F "{\"$(pool_id a)\":\"$(pool_id b)\"}" <<<"$(mount_pool_mapping b)"
  on_volume a 'sync -f .'; since=$(now_ms)
  rm "$files"/*.{conf,keyring}
  sed "s|10.1.0.20|${address[a]}|; s|10.2.0.20|${address[b]}|; s|10.0.0.53|${address[witness]}|; s|https://$name|http://$name:$port|
    s|class: replication|class: rbd-mirror-3m|; s|^notify:.*|$(grep '^notify:' "$files/understudy.yaml")|" "$root/config/volume-replication.yaml" |
    with_lab_names >"$files/new"
  mv "$files/new" "$files/understudy.yaml"
  start_with addons/sh
  slowly 600 "by the possible loss, the copy has the user that init has created" seen "(.bound.at_most? // infinite) < now * 1000 - $since"
  expect "preflight finds nothing broken" understudy_ preflight
  understudy_ status >&2
  bound=$(seen .bound.at_most)
  announce "a is killed, and the daemon restarts"; send_signal KILL a; restart us/understudy
  slowly 400 "an approval is requested" seen .request
  expect "with the loss since the last sync" seen ".bound.at_most > $bound"
  # Ceph plays a storage whose driver promotes by itself. Its own promotion hangs beside an rbd-mirror whose peer is down.
  expect "rbd-mirror is stopped" eval 'rook_at b scale deploy/rook-ceph-rbd-mirror-a --replicas 0 && rook_at b delete pod -l app=rook-ceph-rbd-mirror --now'
  expect "an operator approves" approve_as_shown
  rook_at b scale deploy/rook-ceph-rbd-mirror-a --replicas 1 >/dev/null
  announce "failover $(durations)"
  expect "b is primary" primary_at b
  soon 20 "users download from b what they had uploaded to a" comes_from b removed/1
  expect "and upload" upload addons/1
  journal_verifies
  understudy_ status >&2
}

# As docs/replace-a-site.md says.
rook_replace() {
  local site
  stop_daemon
  rm -rf --one-file-system "$LAB/ceph/a" "$LAB/k8s/site-a" "$LAB/node-a" "$LAB/csi/a"
  begin rook-a rook_site a; finish rook-a
  for site in gz sh; do install -D -m 600 "$LAB/addons/sh/secrets/nexus" "$LAB/new/$site/secrets/nexus"; done
  expect_status 5 "init finds the old peer" rook_init b a new
  expect "and prints the command that removes it" eval "printed 'peer remove' && type_printed"
  expect_status 5 "init finds no mirror" rook_init b a new
  expect "its script runs" type_printed
  expect "init now finds nothing missing" rook_init b a new
  start_with new/gz
  type_next_until 900 '.protection.state == "protected"'
  for site in a b; do
    expect "$site has one peer, in both directions" test "$(rbd_at $site mirror pool info "$pool" --format json | jq -r '.peers[].direction')" = rx-tx
  done
  expect "the service moves to the new site" understudy_ switchover --reason "gz is new" --wait
  soon 20 "users download from a what they had uploaded to b" comes_from a addons/1
}
