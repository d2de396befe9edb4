# mistakes.sh - makes mistakes in settings, files, rights and leftover objects, one at a time. `understudy preflight` must report
# each before any outage.
#
# A row of the table: who reports it | words of the report | the mistake. A mistake gets a copy of the settings ($trial), whose bundle is a
# copy, too; what it does at a site is undone by `undo`.
# shellcheck shell=bash

trial=$LAB/us/trial

mistakes() { # [PATTERN]: only the rows of the table that match
  local found=0 all=0 rows row broken
  if [ ! -e "$LAB/ready" ]; then LAB_TAKEOVER=promote up; fi
  ! takes_over_on_a_clone || die "a volume that is left over is no mistake where a clone is made: lab down, then again"
  mapfile -t rows < <(table_of_mistakes | grep -E "${1:-}")
  [ ${#rows[@]} -gt 0 ] || die "no mistake matches $1"
  fresh_trial
  broken=$(tried | jq -c 'map(select(.state == "broken"))')
  [ "$broken" = '[]' ] || die "something is broken before any mistake: $broken"
  printf '%-14s %-52s %6s  %s\n' "" mistake took "who reports it"
  for row in "${rows[@]}"; do
    all=$((all + 1))
    if one_mistake "$row"; then found=$((found + 1)); fi
  done
  rm -rf "$trial"
  echo "$found of $all mistakes were reported"
  [ "$found" = "$all" ]
}

table_of_mistakes() {
  cat <<'TABLE'
nexus login|: the password |password of Nexus|echo -n wrong >"$trial/nexus"; chmod 600 "$trial/nexus"; set_ 's|secrets/nexus|../us/trial/nexus|'
nexus repositories|no repository gone|a repository to verify that nobody has|set_ 's/repositories: \[releases/repositories: [gone/'
nexus repositories|no repository elsewhere|the canary's repository|set_ 's/    credentials: /    canary_repository: elsewhere\n      credentials: /; s/^    canary_repository/      canary_repository/'
nexus artifacts|came back with|the hash of a known artifact|set_ "s/verify: {/verify: { artifacts: [{ path: releases\/first\/1, sha256: $(printf 'f%.0s' {1..64}) }],/"
route-0|may not be changed|the TSIG key|head -c 32 /dev/urandom | base64 -w0 >"$trial/tsig"; chmod 600 "$trial/tsig"; set_ "s|file:$LAB/us/secrets/tsig|file:$trial/tsig|"
route-0|neither|the address of the active site|set_ 's/from: \[.*\]/from: [198.18.0.77]/'
route-0|not authoritative|the zone|set_ 's/zone: .*/zone: example.org/'
name server|no address|the name that the route check asks for|set_ "s/route_check: {/route_check: { name: nobody.${name#*.},/"
volumes|clusterID|the Ceph cluster in the exported volume|change_ pv '.spec.csi.volumeAttributes.clusterID = "elsewhere"'
volumes|driver|the driver in the exported volume|change_ pv '.spec.csi.driver = "rbd.example.com"'
volumes|nodeStageSecretRef|the Secret of the exported volume|change_ pv '.spec.csi.nodeStageSecretRef.name = "nobody"'
storage|pool|the pool's number|set_ 's/pool_id: [0-9]*/pool_id: 99/'
storage|image|a Ceph user without a key at b|set_ "s|$LAB/us/secrets/understudy.keyring|$LAB/us/secrets/watch.keyring|g"
encryption|passphrase|an encrypted volume whose handle changes|change_ pv '.spec.csi.volumeAttributes += { encrypted: "true", encryptionKMSID: "vault" }'
clone|is encrypted|an encrypted volume that is to be cloned|change_ pv '.spec.csi.volumeAttributes.encrypted = "true"'; set_ 's/takeover: promote/takeover: clone/'
scheme|correct the scheme|https to a standby that serves http|set_ '/standby: { url/s/http:/https:/'
restore.bundle|PersistentVolume|a claim without its volume|rm "$trial/bundle/pv.yaml"
Secret|differs|a Secret that is left at b with another value|at_b_ create secret generic nexus-root-password --from-literal=password=old
PersistentVolume|differs|a volume that is left at b with another image|left_volume
Nexuz|does not know|a kind that b does not have|sed -i 's/^kind: Nexus/kind: Nexuz/' "$trial/nexus.yaml"; set_ 's/, plural: nexuses//'
Nexus|403|the right to deploy|without_right nexuses
lease|403|the namespace of the lease|set_ 's/lease_namespace: understudy/lease_namespace: default/'
lease|401|an expired token for b|sed 's/token: [A-Za-z0-9._-]*/token: expired/' "$LAB/us/secrets/b.kubeconfig" >"$trial/b.kubeconfig"; chmod 600 "$trial/b.kubeconfig"; set_ "s|$LAB/us/secrets/b.kubeconfig|$trial/b.kubeconfig|"
TABLE
}

fresh_trial() {
  rm -rf "$trial"; mkdir -p "$trial"; chmod 700 "$trial"
  cp -r "$LAB/us/bundle" "$LAB/us/nexus.yaml" "$trial"
  sed "s|$LAB/us/bundle|$trial/bundle|; s|$LAB/us/nexus.yaml|$trial/nexus.yaml|" "$LAB/us/understudy.yaml" >"$trial/understudy.yaml"
  undo=:
}
set_() { sed -i "$1" "$trial/understudy.yaml"; } # SCRIPT of sed
at_b_() { kubectl_at b -n "$namespace" "$@" >&2; undo="kubectl_at b -n $namespace delete secret nexus-root-password"; } # ARGUMENTS...
change_() { # pv|pvc FILTER of jq
  kubectl_at a create --dry-run=client --validate=false -o json -f "$trial/bundle/$1.yaml" | jq "$2" >"$trial/bundle/$1.json"
  rm "$trial/bundle/$1.yaml"
}
left_volume() {
  kubectl_at a create --dry-run=client --validate=false -o json -f "$trial/bundle/pv.yaml" |
    jq 'del(.spec.claimRef, .status, .metadata.uid, .metadata.resourceVersion, .metadata.finalizers) | .spec.csi.volumeHandle = "another"
      | .spec.persistentVolumeReclaimPolicy = "Retain"' | kubectl_at b create -f - >&2
  undo="kubectl_at b delete pv $(volume) --wait=false"
}
without_right() { # RESOURCE
  local kept; kept=$(kubectl_at b -n "$namespace" get role understudy -o json)
  jq --arg r "$1" 'del(.metadata.resourceVersion) | .rules |= map(select(.resources | index($r) | not))' <<<"$kept" | kubectl_at b replace -f - >&2
  undo="kubectl_at b apply --server-side --force-conflicts -f $trial/role.json"
  jq 'del(.metadata.resourceVersion, .metadata.managedFields, .metadata.uid, .metadata.creationTimestamp)' <<<"$kept" >"$trial/role.json"
}
tried() { at us "$programs/understudy" preflight --json --config "$trial/understudy.yaml" 2>/dev/null | jq '.[0].proofs'; }

one_mistake() { # ROW
  local who words what how began=$EPOCHREALTIME checks took
  IFS='|' read -r who words what how <<<"$1"
  fresh_trial
  eval "$how"
  began=$EPOCHREALTIME
  checks=$(tried)
  took=$(awk -v a="$began" -v b="$EPOCHREALTIME" 'BEGIN { printf "%.1f s", b - a }')
  $undo >&2 || true
  if [ -n "$checks" ] && jq -e --arg who "$who" --arg words "$words" \
    'any(.[]; .state == "broken" and (.name | startswith($who)) and (.name + .detail | contains($words)))' <<<"$checks" >/dev/null; then
    printf '%-14s %-52s %6s  %s\n' reported "$what" "$took" "$who"
  else
    printf '%-14s %-52s %6s\n' "NOT REPORTED" "$what" "$took"
    jq -c '.[] | select(.state != "proven")' <<<"$checks" >&2
    return 1
  fi
}
