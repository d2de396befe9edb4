# chart.sh - the part `chart` of `lab replicas`: deploy/chart runs our image on the node of b, and a takeover is approved in its pod.
#
# The commands are those of docs/container.md. Start reading at `replicas_chart`.
# shellcheck shell=bash disable=SC2154,SC2034 # the variables are those of tests/lab/lab

replicas_chart() {
  "$here/parts.sh" missing helm debootstrap || "$here/parts.sh" get helm debootstrap
  begin image import_image; finish image
  install_chart
  daemon_place=understudy-0
  find_leader
  slowly 300 "the pair is protected" is_protected
  expect "preflight in the pod finds nothing broken" understudy_ preflight
  upload_is_proven
  only_new_pages
  announce "a is killed"; send_signal KILL a
  slowly 600 "a takeover is requested, and Nexus is ready at b" is_ready_to_approve
  expect "the leader's pod is deleted, and its state with it" kubectl_at b -n understudy delete pod "$leader" --timeout 120s
  leader=$(other_than "$leader"); daemon_place=$leader
  soon 60 "the other pod leads" replica '.role == "leader"'
  approve_at_follower
  has_taken_over
}

install_chart() {
  local files=$LAB/newcomer/sh in=(kubectl_at b -n understudy)
  # With the pod's own account, so that the rights of the chart are tested.
  sed '/^state:/d; s/kubeconfig: sh.kubeconfig/in_cluster: true/' "$files/understudy.yaml" >"$LAB/chart-settings.yaml"
  expect "the files become Secrets" "${in[@]}" create secret generic understudy-ceph \
    --from-file="$(find "$files" -maxdepth 1 -type f ! -name understudy.yaml ! -name sh.kubeconfig | paste -sd,)"
  expect "so do the secrets" "${in[@]}" create secret generic understudy --from-file="$files/secrets"
  expect "and the exports" "${in[@]}" create secret generic understudy-bundle --from-file="$files/$pair"
  expect "Helm installs the chart" at b "$HELM" --kubeconfig "$LAB/k8s/site-b/admin.kubeconfig" upgrade --install understudy "$root/deploy/chart" \
    -n understudy --take-ownership --force-conflicts --set-file settings="$LAB/chart-settings.yaml" \
    --set image=lab/understudy:1,separateNodes=preferred,state.emptyDir=true,resources.cpu=700m,resources.memory=1Gi
  expect "the pods get a name server, which this cluster lacks" "${in[@]}" patch statefulset understudy \
    -p "{ \"spec\": { \"template\": { \"spec\": { \"dnsPolicy\": \"None\", \"dnsConfig\": { \"nameservers\": [\"${address[witness]}\"] } } } } }"
  expect "and are replaced" "${in[@]}" delete pod --all --timeout 120s
  expect "all replicas become ready" "${in[@]}" rollout status statefulset/understudy --timeout 400s
}

# The image has two layers: the last stage of deploy/Containerfile, which is built again only when that file changes, and today's program.
import_image() {
  local file=$root/deploy/Containerfile work=$LAB/image-work base layer digests=()
  base=$cache/images/understudy-$(sha256sum <"$file" | cut -c1-12).tar
  [ -e "$base" ] || "$here/scenarios/container.sh" "$programs/understudy" "$base"
  mkdir -p "$work/root/usr/bin"; chmod -R 755 "$work/root"
  install "$programs/understudy" "$root/deploy/container-entry" "$work/root/usr/bin"
  ln -s "$base" "$work/base.tar"; tar -C "$work/root" -cf "$work/program.tar" usr
  for layer in base program; do digests+=("sha256:$(openssl sha256 -r "$work/$layer.tar" | cut -c1-64)"); done
  jq -n --arg architecture "$(dpkg --print-architecture)" --arg User "$(sed -n 's/^USER //p' "$file")" \
    --argjson Entrypoint "$(sed -n 's/^ENTRYPOINT //p' "$file")" --argjson Cmd "$(sed -n 's/^CMD //p' "$file")" \
    '{ $architecture, os: "linux", rootfs: { type: "layers", diff_ids: $ARGS.positional },
      config: { $User, $Entrypoint, $Cmd, Env: ["PATH=/usr/local/bin:/usr/bin:/bin"] } }' --args "${digests[@]}" >"$work/config.json"
  echo '[{ "Config": "config.json", "RepoTags": ["lab/understudy:1"], "Layers": ["base.tar", "program.tar"] }]' >"$work/manifest.json"
  tar -C "$work" -ch manifest.json config.json base.tar program.tar | node_lab b enter ctr -n k8s.io images import -
  rm -r "$work"
}
