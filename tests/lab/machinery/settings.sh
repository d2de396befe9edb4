# settings.sh - settings, secrets and accounts of the daemon and the witness of `lab up`, with timers of seconds. Start reading at `write_settings`.
# shellcheck shell=bash disable=SC2154,SC2034 # the variables are those of tests/lab/lab

# Everything that the daemon needs to know, with no more rights than the manual gives it.
write_settings() {
  local us=$LAB/$daemon_dir secrets=$LAB/$daemon_dir/secrets
  mkdir -p "$us/bundle"; install -d -m 700 "$secrets"
  ( umask 077
    echo -n admin123 >"$secrets/nexus"; cp "$LAB/named/tsig" "$secrets/tsig"
    if [ "$daemon_dir" = us ]; then
      head -c 32 /dev/urandom | base64 -w0 >"$secrets/witness"
      echo -n "whsec_$(head -c 32 /dev/urandom | base64 -w0)" >"$secrets/pager"
    else cp "$LAB"/us/secrets/{witness,pager} "$secrets"; fi
    at "$far" ceph -c "$LAB/ceph/$far/ceph.conf" auth get-or-create client.watch mon 'profile rbd-read-only' \
      osd 'profile rbd-read-only pool=rbd' >"$secrets/watch.keyring"
    at "$far" ceph -c "$LAB/ceph/$far/ceph.conf" auth get-or-create client.points mon 'profile rbd' \
      osd 'profile rbd pool=rbd' mgr 'profile rbd pool=rbd' >"$secrets/points.keyring"
    at "$near" ceph -c "$LAB/ceph/$near/ceph.conf" auth get-or-create client.understudy osd 'profile rbd' mgr 'profile rbd' \
      mon 'profile rbd, allow r, allow command "osd blocklist" with blocklistop=rm' >"$secrets/understudy.keyring" )
  account "$far" "$root/deploy/kubernetes/primary-fence.yaml" "$namespace" understudy-fence >"$secrets/$far.kubeconfig"
  account "$near" "$root/deploy/kubernetes/understudy.yaml" understudy understudy >"$secrets/$near.kubeconfig"
  chmod 600 "$secrets"/*
  kubectl_at a -n "$namespace" get secret nexus-root-password -o yaml >"$us/bundle/secret.yaml"
  kubectl_at a -n "$namespace" get pvc "$claim" -o yaml >"$us/bundle/pvc.yaml"
  kubectl_at a get pv "$(volume)" -o yaml >"$us/bundle/pv.yaml"
  kubectl_at a -n "$namespace" get nexus "$pair" -o yaml >"$us/nexus.yaml"
  settings rbd >"$us/understudy.yaml"; [ "$daemon_dir" != us ] || witness_settings >"$us/witness.yaml"
}
# The rights of a shipped manifest at a site, and the kubeconfig of its account.
account() { # SITE MANIFEST NAMESPACE ACCOUNT
  kubectl_at "$1" create --dry-run=client --validate=false -o json -f "$2" |
    jq -s '[.[] | if .kind == "List" then .items[] else . end
      | select(.kind | IN("Namespace", "ServiceAccount", "Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding"))]
      | { apiVersion: "v1", kind: "List", items: . }' |
    kubectl_at "$1" apply -f - >&2
  k8s_lab "$1" sa-kubeconfig "site-$1" "$3" "$4"
}
# How the daemon takes over: LAB_TAKEOVER as it was when the lab came up.
takes_over_on_a_clone() { [ "$(cat "$LAB/takeover" 2>/dev/null)" = clone ]; }
settings() { # rbd|volume_replication: who promotes
  local conf=$LAB/ceph/$near/ceph.conf at_b="--name, client.understudy, --keyring, $LAB/$daemon_dir/secrets/understudy.keyring" storage
  storage="rbd: { images: [rbd/$image], rbd: [rbd, -c, $conf, $at_b], ceph: [ceph, -c, $conf, $at_b] }"
  if [ "$1" = rbd ]; then storage="{ $storage }"
  else storage="{ volume_replication: { class: rbd-volumereplicationclass, volumes: [{ claim: $claim }], $storage } }"; fi
  local takeover=promote clone="rbd: [rbd, -c, $LAB/ceph/$far/ceph.conf, --name, client.points, --keyring, $LAB/$daemon_dir/secrets/points.keyring]"
  if takes_over_on_a_clone; then takeover=clone; fi
  cat <<YAML
# Of a lab. Timers are shortened; config/example.yaml has the ones for production.
site: ${site_of[$near]}
mode: confirm
state: { file: $LAB/$daemon_dir/state }
clusters:
  primary: { kubeconfig: $LAB/$daemon_dir/secrets/$far.kubeconfig }
  standby: { kubeconfig: $LAB/$daemon_dir/secrets/$near.kubeconfig }
self_checks:
  - { name: own-api, kubernetes: standby, period: 2s, timeout: 1800ms }
  - name: own-ceph
    ceph: { config: $LAB/ceph/$near/ceph.conf, user: client.understudy, keyring: $LAB/$daemon_dir/secrets/understudy.keyring, pool: rbd }
    period: 4s
    timeout: 3500ms
  - { name: third-site, tcp: { address: '${address[witness]}:53' }, period: 2s, timeout: 1800ms }
  - { name: office, http: { url: 'http://${address[users]}:8080/' }, period: 2s, timeout: 1800ms }
doubt: { stall: 3s, clock_jump: 3s, blind_for: 1s, page_after: 20s }
pairs:
  - name: $pair
    namespace: $namespace
    nexus:
      primary: { url: 'http://$name:$port', connect_to: '${address[$far]}:$port' }
      standby: { url: 'http://$name:$port', connect_to: '${address[$near]}:$port' }
      public: { url: 'http://$name:$port' }
      credentials: { user: admin, password: 'file:$LAB/$daemon_dir/secrets/nexus' }
    probes:
      - { name: web, nexus: status, period: 2s, timeout: 1800ms, fall: 3, rise: 2 }
      - { name: disk, nexus: canary, period: 4s, timeout: 3500ms, fall: 2, rise: 1 }
      - { name: api, kubernetes: primary, period: 2s, timeout: 1800ms, fall: 3, rise: 2 }
      - { name: peer, rbd_mirror: { pool: rbd }, period: 4s, timeout: 3800ms, rise: 1 }
      - name: osd
        ceph: { config: $LAB/ceph/$far/ceph.conf, user: client.watch, keyring: $LAB/$daemon_dir/secrets/watch.keyring, pool: rbd }
        period: 4s
        timeout: 2900ms
        fall: 2
        rise: 1
    standby_probes:
      - { name: web-b, nexus: status, period: 2s, timeout: 1800ms, fall: 3, rise: 2 }
$(witness_of_a)
    site_down_when: { at_least: 3, of: [service, control_plane, storage] }
    hold_down: 15s
    rpo_max: 10m
    approval_ttl: 3m
    storage: $storage
    takeover: $takeover
    clone: { $clone, every: 10s }
    fence: { workload: true, within: 6s, polite: 3s }
    restore: { bundle: $LAB/$daemon_dir/bundle, pool_id: $(at "$near" ceph -c "$LAB/ceph/$near/ceph.conf" osd pool stats rbd -f json | jq '.[0].pool_id') }
    deploy: { manifest: $LAB/$daemon_dir/nexus.yaml, plural: nexuses, ready_within: 6m, conditions: [Initialized, Deployed] }
    verify: { repositories: [releases, dr-canary], within: 1m }
    route:
$(route_by_name)
    notify:
      - webhook: { url: 'http://${address[users]}:8080/', secret: 'file:$LAB/$daemon_dir/secrets/pager', timeout: 5s }
    limits: { attempts: 4, retry_after: 1s, step_overdue: 2m, promote_overdue: 2m, lease_namespace: understudy }
YAML
}
# The witness watches only a.
witness_of_a() {
  [ "$far" = a ] || { echo '    witnesses: []'; return; }
  cat <<YAML
    witnesses:
      - name: third
        kind: third_site
        url: 'http://${address[witness]}:7071/'
        secret: file:$LAB/$daemon_dir/secrets/witness
        period: 2s
        timeout: 1800ms
YAML
}
route_by_name() {
  cat <<YAML
      - dns_update:
          server: '${address[witness]}:53'
          zone: ${name#*.}
          name: ${name%%.*}
          from: [${address[$far]}]
          to: [${address[$near]}]
          ttl: 2s
          key_name: understudy
          tsig: file:$LAB/$daemon_dir/secrets/tsig
          timeout: 5s
    route_check: { authoritative: ['${address[witness]}:53'], within: 30s }
YAML
}
witness_settings() { # it decides nothing: only its probes and self-checks count
  cat <<YAML
site: third
mode: observe
state: { file: $LAB/us/witness-state }
listen: { address: '${address[witness]}:7071', witness: { kind: third_site, secret: 'file:$LAB/us/secrets/witness' } }
clusters:
  primary: { kubeconfig: $LAB/us/secrets/a.kubeconfig }
self_checks:
  - { name: office, http: { url: 'http://${address[users]}:8080/' }, period: 2s, timeout: 1800ms }
doubt: { stall: 3s, clock_jump: 3s, blind_for: 1s, page_after: 20s }
pairs:
  - name: $pair
    namespace: $namespace
    nexus:
      primary: { url: 'http://$name:$port', connect_to: '${address[a]}:$port' }
      standby: { url: 'http://$name:$port', connect_to: '${address[b]}:$port' }
      public: { url: 'http://$name:$port' }
      credentials: { user: admin, password: 'file:$LAB/us/secrets/nexus' }
    probes:
      - { name: web, nexus: status, period: 2s, timeout: 1800ms, fall: 3, rise: 2 }
      - { name: api, kubernetes: primary, period: 2s, timeout: 1800ms, fall: 3, rise: 2 }
    site_down_when: { at_least: 2, of: [service, control_plane] }
    hold_down: 15s
    rpo_max: 10m
    storage: { hooks: { status: { command: { command: ['false'] } }, promote: { command: { command: ['false'] } } } }
    verify: { http: { url: 'http://$name:$port/', connect_to: '${address[b]}:$port' } }
    route: [{ webhook: { url: 'http://${address[users]}:8080/' } }]
YAML
}
