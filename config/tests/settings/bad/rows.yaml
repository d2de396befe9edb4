# Settings that are wrong in one way, and what `understudy check` says word for word: every error in its order, or every warning
# of a file without errors. Each row changes `base.yaml`, or is a whole text. A message begins with its line.

attempts-zero:
  change:
    'hold_down: 90s': "hold_down: 90s\n    limits: { attempts: 0 }"
  says:
    - '26: error: pairs[0].limits.attempts: no step would be tried; write at least 1'
authoritative-in-a:
  change:
    'route_check: { resolvers: [''192.0.2.53:53''], expect: [10.2.0.20] }': 'route_check: { authoritative: [''10.1.0.20:53''], expect: [10.2.0.20] }'
  says:
    - '39: error: pairs[0].route_check.authoritative[0]: this authoritative server is at the active site (10.1.0.20, see pairs[0].nexus.primary) and fails together with it; write an address that works without the active site'
auto-without-a-third-site:
  change:
    'mode: confirm': 'mode: auto'
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
  says:
    - '12: warning: pairs[0].witnesses: mode auto without a third_site witness behaves as confirm: a broken connection looks like an outage of the site; add a witness of kind third_site, or write mode: confirm'
bool-as-yes:
  change:
    'fence: { workload: true }': 'fence: { workload: yes }'
  says:
    - '29:24: write true or false here'
call-longer-than-the-lease-margin:
  change:
    'secret: file:@DIR@/secrets/lb-hook': "secret: file:@DIR@/secrets/lb-hook\n          timeout: 20s"
  says:
    - '38: error: pairs[0].route[0].webhook.timeout: a write may take 20s, and the lease may end 12s after it was sent; write at most 12s, or a larger limits.lease_margin'
canary-without-login:
  change:
    "      credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n": ''
  says:
    - '14: error: pairs[0].nexus.credentials: verify uploads an artifact and has no login; add user and password'
    - '20: error: pairs[0].probes[1].nexus: "disk" needs a login; add credentials to the pair''s nexus'
clock-never-compared:
  text: |
    site: standby-b
    mode: confirm
    state: { file: /var/lib/understudy }
    heartbeat: { url: 'https://deadman.example.org/' }
    clusters: { standby: { kubeconfig: @DIR@/standby.kubeconfig } }
    self_checks:
      - { name: own-api, kubernetes: standby }
      - { name: neutral, http: { url: 'https://status.example.org/' } }
    pairs:
      - name: nexus-ddrs
        probes:
          - { name: web, http: { url: 'http://10.1.0.20:8081/' } }
          - { name: login, http: { url: 'http://10.1.0.21:8081/' }, domain: control_plane }
        notify: [{ webhook: { url: 'https://pager.example.org/' } }]
        site_down_when: { at_least: 2, of: [service, control_plane] }
        hold_down: 90s
        rpo_max: 30m
        storage:
          hooks:
            status: { command: { command: [role] } }
            promote: { command: { command: [promote] } }
            age: { command: { command: [age] } }
        verify: { http: { url: 'http://10.2.0.20:8081/' } }
        fence: { hooks: [{ command: { command: [power-off] } }] }
        route:
          - webhook:
              url: 'https://lb.example.org/hooks/nexus'
              secret: file:@DIR@/secrets/lb-hook
              read: { url: 'https://lb.example.org/pools/nexus', pointer: /active, expect: b }
        route_check: { name: nexus.example.net, resolvers: ['192.0.2.53:53'], authoritative: ['192.0.2.54:53'], expect: [10.2.0.20] }
  says:
    - '11: warning: pairs[0].probes: no probe reads the clock of the active site, so that the possible loss stays unknown: no failover is automatic, and each needs --accept-loss unknown; add a probe such as { name: web, nexus: status }'
cluster-in-cluster-false:
  change:
    'standby: { kubeconfig: @DIR@/standby.kubeconfig }': 'standby: { in_cluster: false }'
  says:
    - '7: error: clusters.standby.in_cluster: in_cluster: false has no meaning; write in_cluster: true, or kubeconfig: PATH'
cluster-primary-in-cluster:
  change:
    'primary: { kubeconfig: @DIR@/primary.kubeconfig }': 'primary: { in_cluster: true }'
  says:
    - '6: error: clusters.primary: in_cluster means the cluster that the daemon runs in, which is not that of the active site; write kubeconfig: PATH'
clusters-at-one-address:
  change:
    'standby: { kubeconfig: @DIR@/standby.kubeconfig }': 'standby: { kubeconfig: @DIR@/primary.kubeconfig }'
  says:
    - '7: error: clusters.standby: the API server of standby-b is at the active site (10.1.0.1, see clusters.primary) and fails together with it; write an address that works without the active site'
    - '9: error: self_checks[0]: "own-api" checks the active site (clusters.primary), so that an outage there would suspend every failover; check something that works without the active site'
connect-timeout-longer-than-timeout:
  change:
    '- { name: web, nexus: status }': '- { name: web, nexus: status, connect_timeout: 4s }'
  says:
    - '20: error: pairs[0].probes[0].connect_timeout: "web" may take 4s to connect and only 3s in all; write at most 3s'
connect-to-a-name:
  change:
    'standby: { url: ''https://nexus.example.net'', connect_to: 10.2.0.20 }': 'standby: { url: ''https://nexus.example.net'', connect_to: nexus-b.example.net }'
  says:
    - '16:64: "nexus-b.example.net" is not an address: write IP or IP:PORT, never a name'
domain-unknown:
  change:
    'site_down_when: { at_least: 2, of: [service, control_plane] }': 'site_down_when: { at_least: 2, of: [service, control-plane] }'
  says:
    - '24:50: unknown value "control-plane": did you mean "control_plane"? Known here: service, control_plane, storage'
duration-in-fractions:
  change:
    'hold_down: 90s': 'hold_down: 1.5'
  says:
    - '25:16: 1.5 has no unit: write it in whole numbers with their units, such as 1s 500ms'
duration-negative:
  change:
    'hold_down: 90s': 'hold_down: -90s'
  says:
    - '25:16: -90s is not a duration: write a number with its unit, such as 30s, 5m or 250ms'
duration-with-a-wrong-unit:
  change:
    'hold_down: 90s': 'hold_down: 90 parsecs'
  says:
    - '25:16: 90 parsecs is not a duration: write a number with its unit, such as 30s, 5m or 250ms'
duration-without-end:
  change:
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
    '- { name: disk, nexus: canary, period: 30s, timeout: 10s }': '- { name: disk, nexus: canary, period: 9000000000000000000s, timeout: 10s }'
  says:
    - '22:46: 9000000000000000000s is longer than anything here can last: write at most 876000h'
duration-without-unit:
  change:
    'hold_down: 90s': 'hold_down: 90'
  says:
    - '25:16: 90 has no unit: write 90s, 90m or 90ms'
fall-zero:
  change:
    '- { name: web, nexus: status }': '- { name: web, nexus: status, fall: 0 }'
  says:
    - '20: error: pairs[0].probes[0].fall: "web" would count without a reading; write at least 1'
fence-of-nothing:
  change:
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
    'fence: { workload: true }': 'fence: {}'
  says:
    - '30: warning: pairs[0].fence: the active site cannot be fenced, so that every failover needs approve --accept-unfenced; add workload: true, demote, or a hook for power or network'
fence-polite-for-ever:
  change:
    'fence: { workload: true }': 'fence: { workload: true, polite: 2m, within: 1m }'
  says:
    - '29: error: pairs[0].fence.polite: a graceful stop of 2m leaves no time for a forced one within 1m; write less than 1m'
fence-replication-in-a-hurry:
  change:
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
    "rbd: { images: [myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119] }\n    fence: { workload: true }": "volume_replication:\n        class: rbd\n        volumes: [{ claim: nexus-data }]\n        rbd: { images: [myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119] }\n    fence: { workload: true, replication: true, within: 30s }"
  says:
    - '33: warning: pairs[0].fence.replication: csi-addons may need 1m to confirm that standby-b has all data, and the fence ends before; write within: 1m or more; the fence does not wait for a site that does not answer'
fence-replication-of-a-running-nexus:
  change:
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
    "rbd: { images: [myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119] }\n    fence: { workload: true }": "volume_replication:\n        class: rbd\n        volumes: [{ claim: nexus-data }]\n        rbd: { images: [myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119] }\n    fence: { replication: true, within: 90s, hooks: [{ webhook: { url: 'https://power.example.org/off' } }] }"
  says:
    - '33: error: pairs[0].fence.replication: a volume in use cannot be demoted, and nothing stops Nexus at the active site; add workload: true'
fence-replication-without-csi-addons:
  change:
    'fence: { workload: true }': 'fence: { workload: true, replication: true, within: 1m }'
  says:
    - '29: error: pairs[0].fence.replication: csi-addons can demote only what it replicates; use storage: volume_replication, or write demote'
file-ca-missing:
  change:
    'public: { url: ''https://nexus.example.net'' }': 'public: { url: ''https://nexus.example.net'', ca: @DIR@/gone.crt }'
  says:
    - '17: error: pairs[0].nexus.public.ca: file @DIR@/gone.crt cannot be read: No such file or directory (os error 2); put it there, or correct the path'
file-ca-no-certificate:
  change:
    'public: { url: ''https://nexus.example.net'' }': 'public: { url: ''https://nexus.example.net'', ca: @DIR@/tls/api.key }'
  says:
    - '17: error: pairs[0].nexus.public.ca: file @DIR@/tls/api.key holds no CERTIFICATE in PEM; write the path of a file with -----BEGIN CERTIFICATE-----'
file-hook-missing:
  change:
    'fence: { workload: true }': 'fence: { hooks: [{ command: { command: [@DIR@/hooks/gone] } }] }'
  says:
    - '29: error: pairs[0].fence.hooks[0].command.command: file @DIR@/hooks/gone cannot be read: No such file or directory (os error 2); put it there, or correct the path'
file-hook-no-program:
  change:
    'fence: { workload: true }': 'fence: { hooks: [{ command: { command: [@DIR@/hooks/no-program] } }] }'
  says:
    - '29: error: pairs[0].fence.hooks[0].command.command: file @DIR@/hooks/no-program is not a program; run chmod +x @DIR@/hooks/no-program, or correct the path'
file-rbd-of-clone-no-program:
  change:
    'fence: { workload: true }': "fence: { workload: true }\n    takeover: clone\n    clone: { rbd: [@DIR@/hooks/no-program] }"
  says:
    - '31: error: pairs[0].clone.rbd: file @DIR@/hooks/no-program is not a program; run chmod +x @DIR@/hooks/no-program, or correct the path'
file-kubeconfig-for-all:
  change:
    'standby: { kubeconfig: @DIR@/standby.kubeconfig }': 'standby: { kubeconfig: @DIR@/standby-for-all.kubeconfig }'
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
  says:
    - '7: error: clusters.standby.kubeconfig: file @DIR@/standby-for-all.kubeconfig may be read by everybody on this machine; run chmod o-rwx @DIR@/standby-for-all.kubeconfig'
file-kubeconfig-garbage:
  change:
    'standby: { kubeconfig: @DIR@/standby.kubeconfig }': 'standby: { kubeconfig: @DIR@/not-utf8.pem }'
  says:
    - '7: error: clusters.standby.kubeconfig: file @DIR@/not-utf8.pem cannot be read: it is no UTF-8 text; write the path of a kubeconfig whose current context is the cluster'
file-kubeconfig-missing:
  change:
    'standby: { kubeconfig: @DIR@/standby.kubeconfig }': 'standby: { kubeconfig: @DIR@/gone.kubeconfig }'
  says:
    - '7: error: clusters.standby.kubeconfig: file @DIR@/gone.kubeconfig cannot be read: No such file or directory (os error 2); write the path of a kubeconfig whose current context is the cluster'
file-kubeconfig-proxy-of-another-kind:
  change:
    'standby: { kubeconfig: @DIR@/standby.kubeconfig }': 'standby: { kubeconfig: @DIR@/standby-by-https-proxy.kubeconfig }'
  says:
    - '7: error: clusters.standby.kubeconfig: file @DIR@/standby-by-https-proxy.kubeconfig: proxy-url names a proxy that cannot be used, since it is of another kind: write http://HOST:PORT or socks5://HOST:PORT; write the path of a kubeconfig whose current context is the cluster'
file-kubeconfig-without-context:
  change:
    'standby: { kubeconfig: @DIR@/standby.kubeconfig }': 'standby: { kubeconfig: @DIR@/standby-no-context.kubeconfig }'
  says:
    - '7: error: clusters.standby.kubeconfig: file @DIR@/standby-no-context.kubeconfig has no current-context; write the path of a kubeconfig whose current context is the cluster'
file-secret-empty:
  change:
    'secret: file:@DIR@/secrets/lb-hook': 'secret: file:@DIR@/secrets/empty'
  says:
    - '37: error: pairs[0].route[0].webhook.secret: secret file:@DIR@/secrets/empty is empty; put the secret there'
file-secret-for-all:
  change:
    'secret: file:@DIR@/secrets/lb-hook': 'secret: file:@DIR@/secrets/for-all'
  says:
    - '37: error: pairs[0].route[0].webhook.secret: secret @DIR@/secrets/for-all may be read by everybody on this machine (mode 644); run chmod o-rwx @DIR@/secrets/for-all, and change the secret'
file-secret-missing:
  change:
    'secret: file:@DIR@/secrets/lb-hook': 'secret: file:@DIR@/secrets/gone'
  says:
    - '37: error: pairs[0].route[0].webhook.secret: secret @DIR@/secrets/gone cannot be read: No such file or directory (os error 2); put the secret into @DIR@/secrets/gone, readable by the daemon''s user alone'
file-secret-variable-not-set:
  change:
    'secret: file:@DIR@/secrets/lb-hook': 'secret: env:UNDERSTUDY_TEST_NEVER_SET'
  says:
    - '37: error: pairs[0].route[0].webhook.secret: secret env:UNDERSTUDY_TEST_NEVER_SET is not set; set UNDERSTUDY_TEST_NEVER_SET in the environment of the daemon'
file-signing-secret-cut-off:
  change:
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
    'secret: file:@DIR@/secrets/lb-hook': 'secret: file:@DIR@/secrets/whsec-cut-off'
  says:
    - '38: error: pairs[0].route[0].webhook.secret: secret file:@DIR@/secrets/whsec-cut-off begins with whsec_ and is not base64 after it; copy the receiver''s complete secret again, or write one without whsec_ at both ends'
file-tls-key-for-all:
  change:
    'mode: confirm': "mode: confirm\nlisten:\n  address: '0.0.0.0:7070'\n  tls: { certificate: @DIR@/tls/api.crt, key: @DIR@/tls/for-all.key }\n  tokens: [{ subject: on-call, role: approver, token: 'file:@DIR@/secrets/on-call' }]"
  says:
    - '5: error: listen.tls.key: secret @DIR@/tls/for-all.key may be read by everybody on this machine; run chmod o-rwx @DIR@/tls/for-all.key, and change the key'
file-tsig-is-no-key:
  change:
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
    'read: { url: ''https://lb.example.org/pools/nexus'', pointer: /active, expect: b }': "read: { url: 'https://lb.example.org/pools/nexus', pointer: /active, expect: b }\n      - dns_update: { server: '10.2.0.53:53', zone: example.net, name: nexus, to: [10.2.0.20], from: [10.1.0.20], key_name: k, tsig: 'file:@DIR@/secrets/tsig-unknown' }"
  says:
    - '40: error: pairs[0].route[1].dns_update.tsig: secret file:@DIR@/secrets/tsig-unknown is not base64; write there what tsig-keygen prints, or only the value of its secret'
heartbeat-in-a:
  change:
    'heartbeat: { url: ''https://deadman.example.org/'' }': 'heartbeat: { url: ''https://10.1.0.20/'' }'
  says:
    - '4: error: heartbeat.url: the receiver of the heartbeat is at the active site (10.1.0.20, see pairs[0].nexus.primary) and fails together with it; write an address that works without the active site'
heartbeat-without-a-pause:
  change:
    'heartbeat: { url: ''https://deadman.example.org/'' }': 'heartbeat: { url: ''https://deadman.example.org/'', every: 0s }'
  says:
    - '4: error: heartbeat.every: there is no time between two heartbeats; write 30s, as the dead-man service expects it'
hold-down-too-short:
  change:
    'hold_down: 90s': 'hold_down: 45s'
  says:
    - '25: error: pairs[0].hold_down: 45s is shorter than 3 rounds of "disk", the slowest probe of the quorum (every 30s); write at least 1m 30s, or give it a shorter period'
hook-by-a-name-of-a:
  change:
    'primary: { url: ''https://nexus.example.net'', connect_to: 10.1.0.20 }': 'primary: { url: ''https://nexus-a.example.net'', connect_to: 10.1.0.20 }'
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
    "      - { name: peer, rbd_mirror: { pool: myblock } }\n": ''
    'rbd: { images: [myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119] }': "hooks:\n        status: { command: { command: [role] } }\n        promote: { webhook: { url: 'https://nexus-a.example.net:8443/promote' } }\n        age: { command: { command: [age] } }"
  says:
    - '30: error: pairs[0].storage.hooks.promote.webhook.url: the receiver of the storage hook is at the active site (nexus-a.example.net, see pairs[0].nexus.primary) and fails together with it; write an address that works without the active site'
hook-that-everybody-can-replace:
  change:
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
    'fence: { workload: true }': 'fence: { hooks: [{ command: { command: [@DIR@/open/hook] } }] }'
  says:
    - '30: warning: pairs[0].fence.hooks[0].command.command: file @DIR@/open/hook, which the daemon runs or has read, can be changed by everybody on this machine, by way of @DIR@/open; run chmod o-w @DIR@/open'
hook-without-a-program:
  change:
    'fence: { workload: true }': 'fence: { hooks: [{ command: { command: [] } }] }'
  says:
    - '29: error: pairs[0].fence.hooks[0].command.command: there is no program; write [PROGRAM, ARGUMENT, …]'
image-none:
  change:
    'rbd: { images: [myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119] }': 'rbd: { images: [] }'
  says:
    - '28: error: pairs[0].storage.rbd.images: there is no image to promote; write each as POOL/IMAGE'
image-twice:
  change:
    'rbd: { images: [myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119] }': 'rbd: { images: [myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119, myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119] }'
  says:
    - '28: error: pairs[0].storage.rbd.images[1]: image myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119 is already in pairs[0].storage.rbd.images[0]; guard an image by one pair, once'
image-without-pool:
  change:
    'rbd: { images: [myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119] }': 'rbd: { images: [csi-vol-459e6f28-a158-4ae9-b5da-163448c35119] }'
  says:
    - '28: error: pairs[0].storage.rbd.images[0]: "csi-vol-459e6f28-a158-4ae9-b5da-163448c35119" is not the name of an image; write POOL/IMAGE'
key-duplicate-in-a-probe:
  change:
    '- { name: web, nexus: status }': '- { name: web, nexus: status, period: 5s, period: 6s }'
  says:
    - '20:49: duplicate key "period": keep one of the two'
key-duplicate:
  change:
    'rpo_max: 30m': "rpo_max: 30m\n    rpo_max: 1h"
  says:
    - '27:5: duplicate key "rpo_max": keep one of the two'
key-missing:
  change:
    "    rpo_max: 30m\n": ''
  says:
    - '39:5: key "rpo_max" is missing: add it'
key-unknown-and-unlike-any:
  change:
    'mode: confirm': "mode: confirm\ncolour: red"
  says:
    - '3:1: unknown key "colour": known here: here, sites, notify, site, other_site, mode, state, listen, clusters, self_checks, doubt, telemetry, heartbeat, high_availability, pairs'
key-unknown-in-a-probe:
  change:
    '- { name: web, nexus: status }': '- { name: web, nexus: status, perod: 5s }'
  says:
    - '20:37: unknown key "perod": did you mean "period"? Known here: name, domain, period, timeout, connect_timeout, fall, rise, nexus, kubernetes, rbd_mirror, rook, ceph, http, tcp, dns, exec, kind'
key-unknown:
  change:
    'rpo_max: 30m': 'rpo_mx: 30m'
  says:
    - '26:5: unknown key "rpo_mx": did you mean "rpo_max"? Known here: name, mode, namespace, url, nexus, probes, standby_probes, witnesses, site_down_when, hold_down, veto_within, flap, rpo_max, rto_max, writeback_window, skew_max, storage, takeover, clone, compare, fence, restore, deploy, verify, route, route_check, notify, approval_ttl, recovery_block, limits, ca, user, password, contains, expect, period, proxy, timeout, method, headers, secret_headers, body, not_contains, expect_text, expect_json, max_response_time, redirects_to, allow_read_only'
lease-in-the-pairs-namespace:
  change:
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
    'hold_down: 90s': "hold_down: 90s\n    limits: { lease_namespace: nexus-dr }"
  says:
    - '27: warning: pairs[0].limits.lease_namespace: namespace nexus-dr may not exist before a failover, and without a lease nothing is written; write one that always exists at standby-b, such as the daemon''s own'
lease-margin-over-half:
  change:
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
    'hold_down: 90s': "hold_down: 90s\n    limits: { lease: 20s }"
  says:
    - '27: error: pairs[0].limits.lease_margin: a margin of 12s is more than half of a lease of 20s, so that one late renewal stops every write; write at most 10s, or a larger limits.lease'
lease-without-time:
  change:
    'hold_down: 90s': "hold_down: 90s\n    limits: { lease: 10s }"
  says:
    - '26: error: pairs[0].limits.lease_margin: a margin of 12s is more than half of a lease of 10s, so that one late renewal stops every write; write at most 5s, or a larger limits.lease'
list-where-a-map-belongs:
  change:
    "clusters:\n  primary: { kubeconfig: @DIR@/primary.kubeconfig }\n  standby: { kubeconfig: @DIR@/standby.kubeconfig }": 'clusters: []'
  says:
    - '5:11: write a map of keys and values here'
list-where-a-text-belongs:
  change:
    'primary: { url: ''https://nexus.example.net'', connect_to: 10.1.0.20 }': 'primary: { url: ''https://nexus.example.net'', connect_to: 10.1.0.20, ca: [] }'
  says:
    - '15:79: write a single value here'
listen-token-of-two-roles:
  change:
    'state: { file: /var/lib/understudy }': "state: { file: /var/lib/understudy }\nlisten:\n  address: 127.0.0.1:7070\n  tls: { certificate: @DIR@/tls/api.crt, key: @DIR@/tls/api.key }\n  tokens:\n    - { subject: wall, role: viewer, token: 'file:@DIR@/secrets/on-call' }\n    - { subject: on-call, role: operator, token: 'file:@DIR@/secrets/on-call' }"
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
  says:
    - '9: warning: listen.tokens[1].token: wall (viewer) and on-call (operator) have the same token: whoever has it counts as the last of them; give each subject its own token'
listen-token-short:
  change:
    'state: { file: /var/lib/understudy }': "state: { file: /var/lib/understudy }\nlisten:\n  address: 127.0.0.1:7070\n  tls: { certificate: @DIR@/tls/api.crt, key: @DIR@/tls/api.key }\n  tokens:\n    - { subject: on-call, role: approver, token: 'file:@DIR@/secrets/pager' }"
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
  says:
    - '8: warning: listen.tokens[0].token: the token of on-call has 7 characters and can be guessed; use at least 16, such as openssl rand -hex 32 gives'
listen-tokens-in-clear:
  change:
    'mode: confirm': "mode: confirm\nlisten: { address: '0.0.0.0:7070', tokens: [{ subject: on-call, role: approver, token: 'file:@DIR@/secrets/on-call' }] }"
  says:
    - '3: error: listen: tokens would cross the network in clear text, since 0.0.0.0:7070 is not a loopback address; add tls, or listen on 127.0.0.1'
listen-tokens-without-tls:
  change:
    'mode: confirm': "mode: confirm\nlisten: { address: '127.0.0.1:7070', tokens: [{ subject: on-call, role: approver, token: 'file:@DIR@/secrets/on-call' }] }"
  says:
    - '3: error: listen.tokens: tokens are of no use without tls; add tls, or remove them and use the socket in the state directory'
map-where-a-list-belongs:
  change:
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n    standby_probes: {}"
  says:
    - '19:21: write a list here'
mirror-of-another-pool:
  change:
    '- { name: peer, rbd_mirror: { pool: myblock } }': '- { name: peer, rbd_mirror: { pool: other } }'
  says:
    - '23: error: pairs[0].probes[3].rbd_mirror.pool: no image of the pair is in pool "other"; write the pool of the pair''s images'
mode-unknown:
  change:
    'mode: confirm': 'mode: automatic'
  says:
    - '2:7: unknown value "automatic": known here: observe, confirm, auto'
needed-by-a-name-of-a:
  change:
    'heartbeat: { url: ''https://deadman.example.org/'' }': 'heartbeat: { url: ''https://ingress.a.example.net/deadman'' }'
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
    '- { name: peer, rbd_mirror: { pool: myblock } }': "- { name: peer, rbd_mirror: { pool: myblock } }\n      - { name: front, http: { url: 'https://ingress.a.example.net/healthz', connect_to: 10.1.0.21 } }"
    'url: ''https://lb.example.org/hooks/nexus''': 'url: ''https://ingress.a.example.net/hooks/nexus'''
    'read: { url: ''https://lb.example.org/pools/nexus'', pointer: /active, expect: b }': 'read: { url: ''https://ingress.a.example.net/pools/nexus'', pointer: /active, expect: b }'
    'notify: [{ webhook: { url: ''https://hooks.example.org/pager'' } }]': 'notify: [{ webhook: { url: ''https://ingress.a.example.net/pager'' } }]'
  says:
    - '4: error: heartbeat.url: the receiver of the heartbeat is at the active site (ingress.a.example.net, see pairs[0].probes[4]) and fails together with it; write an address that works without the active site'
    - '38: error: pairs[0].route[0].webhook.url: the receiver of the route webhook is at the active site (ingress.a.example.net, see pairs[0].probes[4]) and fails together with it; write an address that works without the active site'
    - '40: error: pairs[0].route[0].webhook.read.url: the URL that reads the route back is at the active site (ingress.a.example.net, see pairs[0].probes[4]) and fails together with it; write an address that works without the active site'
    - '42: error: pairs[0].notify[0].webhook.url: the receiver of notices is at the active site (ingress.a.example.net, see pairs[0].probes[4]) and fails together with it; write an address that works without the active site'
nexus-of-no-node:
  change:
    'public: { url: ''https://nexus.example.net'' }': "public: { url: 'https://nexus.example.net' }\n      node_id: []"
  says:
    - '18: error: pairs[0].nexus.node_id: no node is listed, so that every Nexus counts as another one; write the nodeId of each, or remove the key'
nexus-without-node-id:
  change:
    '- { name: disk, nexus: canary, period: 30s, timeout: 10s }': '- { name: disk, nexus: checks, period: 30s, timeout: 10s }'
  says:
    - '14: warning: pairs[0].nexus.node_id: another Nexus that answers at this address would be taken for yours; write the nodeId that `curl -u USER https://nexus.example.net/service/rest/v1/system/node` prints'
notify-in-a:
  change:
    'notify: [{ webhook: { url: ''https://hooks.example.org/pager'' } }]': 'notify: [{ webhook: { url: ''https://10.1.0.20/pager'' } }]'
  says:
    - '40: error: pairs[0].notify[0].webhook.url: the receiver of notices is at the active site (10.1.0.20, see pairs[0].nexus.primary) and fails together with it; write an address that works without the active site'
number-too-large:
  change:
    'site_down_when: { at_least: 2, of: [service, control_plane] }': 'site_down_when: { at_least: 300, of: [service, control_plane] }'
  says:
    - '24:33: write a whole number from 0 to 255 here'
number-where-a-text-belongs:
  change:
    'namespace: nexus-dr': 'namespace: 12'
  says:
    - '13:16: a text is wanted here, and 12 is read as something else: write it in quotes'
pair-name-unfit:
  change:
    '- name: nexus-ddrs': '- name: Nexus_DDRS'
  says:
    - '12: error: pairs[0].name: "Nexus_DDRS" cannot be part of the name of a run, a Lease or a metric; write at most 40 of a-z, 0-9 and -, beginning and ending with a letter or digit'
pair-twice:
  text: |
    site: standby-b
    mode: confirm
    state: { file: /var/lib/understudy }
    heartbeat: { url: 'https://deadman.example.org/' }
    clusters:
      primary: { kubeconfig: @DIR@/primary.kubeconfig }
      standby: { kubeconfig: @DIR@/standby.kubeconfig }
    self_checks:
      - { name: own-api, kubernetes: standby }
      - { name: neutral, http: { url: 'https://status.example.org/' } }
    pairs:
      - name: nexus-ddrs
        namespace: nexus-dr
        nexus:
          primary: { url: 'https://nexus.example.net', connect_to: 10.1.0.20 }
          standby: { url: 'https://nexus.example.net', connect_to: 10.2.0.20 }
          public: { url: 'https://nexus.example.net' }
          credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }
        probes:
          - { name: web, nexus: status }
          - { name: disk, nexus: canary, period: 30s, timeout: 10s }
          - { name: api, kubernetes: primary }
          - { name: peer, rbd_mirror: { pool: myblock } }
        site_down_when: { at_least: 2, of: [service, control_plane] }
        hold_down: 90s
        rpo_max: 30m
        storage:
          rbd: { images: [myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119] }
        fence: { workload: true }
        restore: { bundle: @DIR@/bundle }
        deploy: { manifest: @DIR@/nexus.yaml }
        verify:
          artifacts: [{ path: releases/app.jar, sha256: 9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08 }]
        route:
          - webhook:
              url: 'https://lb.example.org/hooks/nexus'
              secret: file:@DIR@/secrets/lb-hook
              read: { url: 'https://lb.example.org/pools/nexus', pointer: /active, expect: b }
        route_check: { resolvers: ['192.0.2.53:53'], expect: [10.2.0.20] }
        notify: [{ webhook: { url: 'https://hooks.example.org/pager' } }]
      - name: nexus-ddrs
        namespace: nexus-dr
        nexus:
          primary: { url: 'https://nexus.example.net', connect_to: 10.1.0.20 }
          standby: { url: 'https://nexus.example.net', connect_to: 10.2.0.20 }
          public: { url: 'https://nexus.example.net' }
          credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }
        probes:
          - { name: web, nexus: status }
          - { name: disk, nexus: canary, period: 30s, timeout: 10s }
          - { name: api, kubernetes: primary }
          - { name: peer, rbd_mirror: { pool: myblock } }
        site_down_when: { at_least: 2, of: [service, control_plane] }
        hold_down: 90s
        rpo_max: 30m
        storage:
          rbd: { images: [myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119] }
        fence: { workload: true }
        restore: { bundle: @DIR@/bundle }
        deploy: { manifest: @DIR@/nexus.yaml }
        verify:
          artifacts: [{ path: releases/app.jar, sha256: 9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08 }]
        route:
          - webhook:
              url: 'https://lb.example.org/hooks/nexus'
              secret: file:@DIR@/secrets/lb-hook
              read: { url: 'https://lb.example.org/pools/nexus', pointer: /active, expect: b }
        route_check: { resolvers: ['192.0.2.53:53'], expect: [10.2.0.20] }
        notify: [{ webhook: { url: 'https://hooks.example.org/pager' } }]
  says:
    - '41: error: pairs[1].name: "nexus-ddrs" is also the name of pairs[0].name; give each its own name'
    - '57: error: pairs[1].storage.rbd.images[0]: image myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119 is already in pairs[0].storage.rbd.images[0]; guard an image by one pair, once'
pairs-none:
  text: |
    site: standby-b
    mode: confirm
    state: { file: /var/lib/understudy }
    heartbeat: { url: 'https://deadman.example.org/' }
    clusters:
      primary: { kubeconfig: @DIR@/primary.kubeconfig }
      standby: { kubeconfig: @DIR@/standby.kubeconfig }
    self_checks:
      - { name: own-api, kubernetes: standby }
      - { name: neutral, http: { url: 'https://status.example.org/' } }
    pairs: []
  says:
    - '11: error: pairs: there is no pair to protect; add a pair; config/example.yaml shows one'
period-zero:
  change:
    '- { name: web, nexus: status }': '- { name: web, nexus: status, period: 0s }'
  says:
    - '20: error: pairs[0].probes[0].period: "web" has no time between two probes; write at least 100ms'
probe-at-the-other-site:
  change:
    '- { name: api, kubernetes: primary }': "- { name: api, kubernetes: primary }\n      - { name: api-b, kubernetes: standby }"
  says:
    - '23: error: pairs[0].probes[3].kubernetes: "api-b" probes the other site; write kubernetes: primary'
probe-by-the-kubeconfig-of-the-public-address:
  change:
    'public: { url: ''https://nexus.example.net'' }': 'public: { url: ''https://10.1.0.1'' }'
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
    'route_check: { resolvers: [''192.0.2.53:53''], expect: [10.2.0.20] }': 'route_check: { name: nexus.example.net, resolvers: [''192.0.2.53:53''], expect: [10.2.0.20] }'
  says:
    - '23: error: pairs[0].probes[2]: probe "api" uses the public name, which a failover moves; write a kubeconfig with the address of the active site itself'
probe-by-the-public-name:
  change:
    '- { name: web, nexus: status }': '- { name: web, http: { url: ''https://nexus.example.net/'' } }'
  says:
    - '20: error: pairs[0].probes[0]: probe "web" uses the public name, which a failover moves; add connect_to with the address of the active site itself'
probe-of-a-missing-cluster:
  change:
    "  primary: { kubeconfig: @DIR@/primary.kubeconfig }\n": ''
  says:
    - '21: error: pairs[0].probes[2].kubernetes: the settings do not say how to reach the cluster of the active site; add clusters: { primary: { kubeconfig: PATH } }'
    - '28: error: pairs[0].fence.workload: the settings do not say how to reach the cluster of the active site; add clusters: { primary: { kubeconfig: PATH } }'
probe-tcp-without-port:
  change:
    '- { name: api, kubernetes: primary }': "- { name: api, kubernetes: primary }\n      - { name: ssh, tcp: { address: bastion } }"
  says:
    - '23: error: pairs[0].probes[3].tcp.address: "bastion" is not an address; write HOST:PORT, an IPv6 address in brackets'
probe-twice:
  change:
    '- { name: peer, rbd_mirror: { pool: myblock } }': '- { name: web, rbd_mirror: { pool: myblock } }'
  says:
    - '23: error: pairs[0].probes[3].name: "web" is also the name of pairs[0].probes[0].name; give each its own name'
probe-with-two-looks:
  change:
    '- { name: api, kubernetes: primary }': '- { name: api, kubernetes: primary, tcp: { address: ''10.1.0.1:6443'' } }'
  says:
    - '22:9: "api" has 2 kinds (kubernetes, tcp): keep one, and write a probe of its own for each other'
probe-without-a-look:
  change:
    '- { name: api, kubernetes: primary }': '- { name: api }'
  says:
    - '22:9: "api" has no kind: write one key of nexus, kubernetes, rbd_mirror, rook, ceph, http, tcp, dns, exec, kind'
probes-by-names-that-move:
  change:
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
    '- { name: peer, rbd_mirror: { pool: myblock } }': "- { name: peer, rbd_mirror: { pool: myblock } }\n      - { name: front, http: { url: 'https://www.example.net/' } }\n      - { name: port, tcp: { address: 'repo.example.net:443' } }\n      - { name: dns, dns: { name: Nexus.example.net. } }"
    'route_check: { resolvers: [''192.0.2.53:53''], expect: [10.2.0.20] }': "  - dns_update: { server: '10.2.0.53:53', zone: example.net, name: repo, to: [10.2.0.20], from: [10.1.0.20], key_name: k, tsig: 'file:@DIR@/secrets/tsig' }\n    route_check: { name: www.example.net, resolvers: ['192.0.2.53:53'], expect: [10.2.0.20] }"
  says:
    - '25: error: pairs[0].probes[4]: probe "front" uses the public name, which a failover moves; add connect_to with the address of the active site itself'
    - '26: error: pairs[0].probes[5]: probe "port" uses the public name, which a failover moves; write the address of the active site itself'
    - '27: error: pairs[0].probes[6]: probe "dns" uses the public name, which a failover moves; ask for a name of the active site itself'
probes-see-no-disk:
  change:
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
    '- { name: disk, nexus: canary, period: 30s, timeout: 10s }': '- { name: disk, nexus: writable }'
  says:
    - '20: warning: pairs[0].probes: status and writable stay Up on a full, hung or read-only disk; add a probe with nexus: canary'
proxies-in-a:
  change:
    'standby: { kubeconfig: @DIR@/standby.kubeconfig }': 'standby: { kubeconfig: @DIR@/standby-by-proxy-in-a.kubeconfig }'
    'notify: [{ webhook: { url: ''https://hooks.example.org/pager'' } }]': 'notify: [{ webhook: { url: ''https://hooks.example.org/pager'', proxy: ''http://10.1.0.20:3128'' } }]'
  says:
    - '7: error: clusters.standby: the proxy to the API server of standby-b is at the active site (10.1.0.20, see pairs[0].nexus.primary) and fails together with it; write an address that works without the active site'
    - '40: error: pairs[0].notify[0].webhook.proxy: the proxy to that receiver is at the active site (10.1.0.20, see pairs[0].nexus.primary) and fails together with it; write an address that works without the active site'
quorum-by-a-proxy:
  change:
    'primary: { kubeconfig: @DIR@/primary.kubeconfig }': 'primary: { kubeconfig: @DIR@/primary-by-proxy.kubeconfig }'
  says:
    - '24: error: pairs[0].site_down_when: 2 domains must be Down and only 1 can be, no probe of control_plane can report Down; reach its API server without a proxy (NO_PROXY, proxy-url), or write at_least: 1'
quorum-domain-twice:
  change:
    'site_down_when: { at_least: 2, of: [service, control_plane] }': 'site_down_when: { at_least: 2, of: [service, service, control_plane] }'
  says:
    - '24: error: pairs[0].site_down_when.of: a domain is listed twice; write each domain once'
quorum-larger-than-its-domains:
  change:
    'site_down_when: { at_least: 2, of: [service, control_plane] }': 'site_down_when: { at_least: 3, of: [service, control_plane] }'
  says:
    - '24: error: pairs[0].site_down_when: 3 domains must be Down and only 2 can be; write at_least: 2, or name more domains'
quorum-of-nothing:
  change:
    'site_down_when: { at_least: 2, of: [service, control_plane] }': 'site_down_when: { at_least: 0, of: [service, control_plane] }'
  says:
    - '24: error: pairs[0].site_down_when.at_least: 0 domains are always Down; write at least 1; 2 or more is wise'
quorum-out-of-reach:
  change:
    'site_down_when: { at_least: 2, of: [service, control_plane] }': 'site_down_when: { at_least: 3, of: [service, control_plane, storage] }'
  says:
    - '24: error: pairs[0].site_down_when: 3 domains must be Down and only 2 can be, no probe of storage can report Down; add a probe of kind ceph (rbd_mirror never reports Down), or write at_least: 2'
replication-name-unfit:
  change:
    'rbd: { images: [myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119] }': "volume_replication:\n        class: ''\n        volumes: [{ claim: Nexus, name: 'a/b' }]\n        leases: [manager]\n        rbd: { images: [myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119] }"
  says:
    - '29: error: pairs[0].storage.volume_replication.class: there is no class; write the VolumeReplicationClass at standby-b'
    - '30: error: pairs[0].storage.volume_replication.volumes[0].claim: "Nexus" is not a valid name of an object; write it as `kubectl get` shows it'
    - '30: error: pairs[0].storage.volume_replication.volumes[0].name: "a/b" is not a valid name of an object; write it as `kubectl get` shows it'
    - '31: error: pairs[0].storage.volume_replication.leases[0]: "manager" is not the name of a Lease; write NAMESPACE/NAME'
replication-of-one-claim-twice:
  change:
    'rbd: { images: [myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119] }': "volume_replication:\n        class: rbd\n        volumes: [{ claim: nexus-data }, { claim: nexus-data, name: again }]\n        rbd: { images: [myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119, myblock/other] }"
  says:
    - '30: error: pairs[0].storage.volume_replication.volumes[1]: PVC nexus-data or object again is listed twice; write one object for each PVC'
replication-without-a-claim:
  change:
    'rbd: { images: [myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119] }': "volume_replication:\n        class: rbd\n        volumes: []\n        rbd: { images: [myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119] }"
  says:
    - '30: error: pairs[0].storage.volume_replication.volumes: 0 PVCs and 1 images: each image is promoted by the object of its PVC; name the PVC of every image, and no other'
replication-without-a-lease:
  change:
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
    'rbd: { images: [myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119] }': "volume_replication:\n        class: rbd\n        volumes: [{ claim: nexus-data }]\n        leases: []\n        rbd: { images: [myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119] }"
  says:
    - '32: warning: pairs[0].storage.volume_replication.leases: nothing shows whether csi-addons is running: a request to a stopped one is carried out whenever it returns; run its manager with --leader-elect and name its Lease'
replication-without-a-standby:
  change:
    "  standby: { kubeconfig: @DIR@/standby.kubeconfig }\n": ''
    "  - { name: own-api, kubernetes: standby }\n": ''
    'rbd: { images: [myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119] }': "volume_replication:\n        class: rbd\n        volumes: [{ claim: nexus-data }]\n        rbd: { images: [myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119] }"
  says:
    - '26: error: pairs[0].storage.volume_replication: the settings do not say how to reach the cluster of standby-b; add clusters: { standby: { kubeconfig: PATH } } or { in_cluster: true }'
    - '31: error: pairs[0].restore: the settings do not say how to reach the cluster of standby-b; add clusters: { standby: { kubeconfig: PATH } } or { in_cluster: true }'
    - '32: error: pairs[0].deploy: the settings do not say how to reach the cluster of standby-b; add clusters: { standby: { kubeconfig: PATH } } or { in_cluster: true }'
resolver-in-a:
  change:
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
    'route_check: { resolvers: [''192.0.2.53:53''], expect: [10.2.0.20] }': 'route_check: { resolvers: [''10.1.0.20:53''], expect: [10.2.0.20] }'
  says:
    - '40: warning: pairs[0].route_check.resolvers[0]: this resolver is at the active site (10.1.0.20, see pairs[0].nexus.primary) and fails together with it; write an address that works without the active site'
restore-without-namespace:
  change:
    "    namespace: nexus-dr\n": ''
  says:
    - '12: error: pairs[0].namespace: restore and deploy need a namespace; add namespace to the pair'
route-answer-alone-counts:
  change:
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
    'read: { url: ''https://lb.example.org/pools/nexus'', pointer: /active, expect: b }': 'expect_json: { pointer: /status, equals: done }'
  says:
    - '36: warning: pairs[0].route[0].webhook.read: the switch is not read back, so that a lost answer needs an operator; add read, if the provider has a call for it'
route-check-by-resolvers-alone:
  change:
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
    'route_check: { resolvers: [''192.0.2.53:53''], expect: [10.2.0.20] }': 'route_check: { resolvers: [''192.0.2.53:53''], expect: [10.2.0.20], nonce_through_public: false }'
  says:
    - '40: error: pairs[0].route_check: nothing proves the route: answers from the caches of resolvers are not enough; add authoritative, or write nonce_through_public: true'
route-check-ends-before-the-caches:
  change:
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
    'read: { url: ''https://lb.example.org/pools/nexus'', pointer: /active, expect: b }': "read: { url: 'https://lb.example.org/pools/nexus', pointer: /active, expect: b }\n      - dns_update: { server: '10.2.0.53:53', zone: example.net, name: nexus, to: [10.2.0.20], from: [10.1.0.20], key_name: k, ttl: 2m, tsig: 'file:@DIR@/secrets/tsig' }"
  says:
    - '41: warning: pairs[0].route_check.within: resolvers may keep the old address for 2m, and the check ends after 2m; write more than 2m'
route-check-missing:
  change:
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
    "    route_check: { resolvers: ['192.0.2.53:53'], expect: [10.2.0.20] }\n": ''
  says:
    - '12: warning: pairs[0].route_check: nothing proves from outside that the public name points to standby-b; add route_check'
route-check-of-nothing:
  change:
    'route_check: { resolvers: [''192.0.2.53:53''], expect: [10.2.0.20] }': 'route_check: { nonce_through_public: false }'
  says:
    - '39: error: pairs[0].route_check: nothing proves the route: answers from the caches of resolvers are not enough; add authoritative, or write nonce_through_public: true'
route-check-without-a-name:
  change:
    'public: { url: ''https://nexus.example.net'' }': 'public: { url: ''https://192.0.2.20'' }'
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
  says:
    - '40: error: pairs[0].route_check.name: there is no name to resolve; add name, or a nexus whose public URL has a host name'
route-check-without-addresses:
  change:
    'route_check: { resolvers: [''192.0.2.53:53''], expect: [10.2.0.20] }': 'route_check: { resolvers: [''192.0.2.53:53''] }'
  says:
    - '39: error: pairs[0].route_check.expect: there is no address of standby-b to compare with; write the addresses that the name must point to'
route-dns-server-in-a:
  change:
    'read: { url: ''https://lb.example.org/pools/nexus'', pointer: /active, expect: b }': "read: { url: 'https://lb.example.org/pools/nexus', pointer: /active, expect: b }\n      - dns_update: { server: '10.1.0.1:53', zone: example.net, name: nexus, to: [10.2.0.20], from: [10.1.0.20], key_name: k, tsig: 'file:@DIR@/secrets/tsig' }"
  says:
    - '39: error: pairs[0].route[1].dns_update.server: the DNS server is at the active site (10.1.0.1, see clusters.primary) and fails together with it; write an address that works without the active site'
route-in-a:
  change:
    'url: ''https://lb.example.org/hooks/nexus''': 'url: ''https://10.1.0.20:9000/hooks/nexus'''
  says:
    - '36: error: pairs[0].route[0].webhook.url: the receiver of the route webhook is at the active site (10.1.0.20, see pairs[0].nexus.primary) and fails together with it; write an address that works without the active site'
route-not-read-back:
  change:
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
    "          read: { url: 'https://lb.example.org/pools/nexus', pointer: /active, expect: b }\n": ''
  says:
    - '36: warning: pairs[0].route[0].webhook.read: the switch is not read back, so that any 2xx counts as accepted, and a lost answer needs an operator; add read, or else expect_text'
route-outside-its-zone:
  change:
    'read: { url: ''https://lb.example.org/pools/nexus'', pointer: /active, expect: b }': "read: { url: 'https://lb.example.org/pools/nexus', pointer: /active, expect: b }\n      - dns_update: { server: '10.2.0.53:53', zone: example.net, name: nexus.example.org., to: [10.2.0.20], from: [10.1.0.20], key_name: k, tsig: 'file:@DIR@/secrets/tsig' }"
  says:
    - '39: error: pairs[0].route[1].dns_update.name: nexus.example.org is not in zone example.net; write a name within the zone'
route-read-in-a:
  change:
    'read: { url: ''https://lb.example.org/pools/nexus'', pointer: /active, expect: b }': 'read: { url: ''https://10.1.0.1/pools/nexus'', pointer: /active, expect: b }'
  says:
    - '38: error: pairs[0].route[0].webhook.read.url: the URL that reads the route back is at the active site (10.1.0.1, see clusters.primary) and fails together with it; write an address that works without the active site'
route-to-a:
  change:
    'read: { url: ''https://lb.example.org/pools/nexus'', pointer: /active, expect: b }': "read: { url: 'https://lb.example.org/pools/nexus', pointer: /active, expect: b }\n      - dns_update: { server: '10.2.0.53:53', zone: example.net, name: nexus, to: [10.1.0.20], from: [10.1.0.20], key_name: k, tsig: 'file:@DIR@/secrets/tsig' }"
  says:
    - '39: error: pairs[0].route[1].dns_update.to: 10.1.0.20 is in both from and to; write only the addresses of standby-b'
    - '39: error: pairs[0].route[1].dns_update.to: 10.1.0.20 is an address of the active site (see pairs[0].nexus.primary); write the addresses of standby-b'
route-to-nowhere:
  change:
    'read: { url: ''https://lb.example.org/pools/nexus'', pointer: /active, expect: b }': "read: { url: 'https://lb.example.org/pools/nexus', pointer: /active, expect: b }\n      - dns_update: { server: '10.2.0.53:53', zone: example.net, name: nexus, to: [], from: [10.1.0.20], key_name: k, tsig: 'file:@DIR@/secrets/tsig' }"
  says:
    - '39: error: pairs[0].route[1].dns_update.to: there is no address of standby-b; write at least one'
route-ttl-in-milliseconds:
  change:
    'read: { url: ''https://lb.example.org/pools/nexus'', pointer: /active, expect: b }': "read: { url: 'https://lb.example.org/pools/nexus', pointer: /active, expect: b }\n      - dns_update: { server: '10.2.0.53:53', zone: example.net, name: nexus, to: [10.2.0.20], from: [10.1.0.20], key_name: k, ttl: 1500ms, tsig: 'file:@DIR@/secrets/tsig' }"
  says:
    - '39: error: pairs[0].route[1].dns_update.ttl: 1s 500ms is not a valid TTL; write whole seconds'
route-ttl-too-long:
  change:
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
    'read: { url: ''https://lb.example.org/pools/nexus'', pointer: /active, expect: b }': "read: { url: 'https://lb.example.org/pools/nexus', pointer: /active, expect: b }\n      - dns_update: { server: '10.2.0.53:53', zone: example.net, name: nexus, to: [10.2.0.20], from: [10.1.0.20], key_name: k, ttl: 1h, tsig: 'file:@DIR@/secrets/tsig' }"
  says:
    - '40: warning: pairs[0].route[1].dns_update.ttl: resolvers may send users to the active site for 1h more; write at most 5m'
    - '41: warning: pairs[0].route_check.within: resolvers may keep the old address for 1h, and the check ends after 2m; write more than 1h, and for limits.step_overdue 10s more than that'
route-unknown-algorithm:
  change:
    'read: { url: ''https://lb.example.org/pools/nexus'', pointer: /active, expect: b }': "read: { url: 'https://lb.example.org/pools/nexus', pointer: /active, expect: b }\n      - dns_update: { server: '10.2.0.53:53', zone: example.net, name: nexus, to: [10.2.0.20], from: [10.1.0.20], key_name: k, algorithm: hmac-md5, tsig: 'file:@DIR@/secrets/tsig' }"
  says:
    - '39: error: pairs[0].route[1].dns_update.algorithm: "hmac-md5" is not a known algorithm; write one of hmac-sha256, hmac-sha384, hmac-sha512'
route-without-secret:
  change:
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
    "          secret: file:@DIR@/secrets/lb-hook\n": ''
  says:
    - '36: warning: pairs[0].route[0].webhook.secret: the receiver cannot verify who sends the request; add secret: file:PATH, and check the signature there'
rpo-below-the-hold-down:
  change:
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
    'rpo_max: 30m': 'rpo_max: 100s'
  says:
    - '27: warning: pairs[0].rpo_max: at the end of the hold-down the possible loss is at least 2m 5s, which is more than 1m 40s; write more, or every failover needs an override'
rpo-below-the-writeback-window:
  change:
    'rpo_max: 30m': 'rpo_max: 20s'
  says:
    - '26: error: pairs[0].rpo_max: 20s is less than the write-back window of 35s, which every copy lacks; write more than 35s and the age of a snapshot together'
schedule-in-seconds:
  change:
    'rbd: { images: [myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119] }': 'rbd: { images: [myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119], schedule: 30s }'
  says:
    - '28: error: pairs[0].storage.rbd.schedule: rbd does not accept the schedule "30s"; write whole minutes, hours or days: 1m, 2h, 1d'
secret-written-out:
  change:
    'secret: file:@DIR@/secrets/lb-hook': 'secret: hunter2'
  says:
    - '37:19: a secret must be given by reference: write file:PATH or env:NAME'
segments-tiny:
  change:
    'state: { file: /var/lib/understudy }': 'state: { file: /var/lib/understudy, segment_bytes: 10 }'
  says:
    - '3: error: state.segment_bytes: 10 bytes hold only a few records; write at least 4096'
self-check-all-in-a:
  change:
    "- { name: own-api, kubernetes: standby }\n  - { name: neutral, http: { url: 'https://status.example.org/' } }": "- { name: api, kubernetes: primary }\n  - { name: nexus, tcp: { address: '10.1.0.20:443' } }"
  says:
    - '8: error: self_checks: no self-check is independent of the active site; add { name: neutral, http: { url: … } } at a third place, and { name: own-api, kubernetes: standby }'
    - '9: error: self_checks[0]: "api" checks the active site (clusters.primary), so that an outage there would suspend every failover; check something that works without the active site'
    - '10: error: self_checks[1]: "nexus" checks the active site (pairs[0].nexus.primary), so that an outage there would suspend every failover; check something that works without the active site'
self-check-none:
  change:
    "self_checks:\n  - { name: own-api, kubernetes: standby }\n  - { name: neutral, http: { url: 'https://status.example.org/' } }": 'self_checks: []'
  says:
    - '8: error: self_checks: no self-check is independent of the active site; add { name: neutral, http: { url: … } } at a third place, and { name: own-api, kubernetes: standby }'
self-check-of-a-pair:
  change:
    '- { name: own-api, kubernetes: standby }': "- { name: own-api, kubernetes: standby }\n  - { name: own-nexus, nexus: status }"
  says:
    - '10: error: self_checks[1].nexus: "own-nexus" needs a pair, and a self-check has none; write http, tcp, dns, kubernetes, ceph or exec'
site-by-the-public-name:
  change:
    'primary: { url: ''https://nexus.example.net'', connect_to: 10.1.0.20 }': 'primary: { url: ''https://nexus.example.net'' }'
  says:
    - '15: error: pairs[0].nexus.primary: Nexus at the active site uses the public name, which a failover moves; add connect_to with the address of the active site itself'
site-without-a-name:
  change:
    'site: standby-b': 'site: '''''
  says:
    - '1: error: site: the site has no name; write the name of the site that the daemon runs at'
sites-at-one-address:
  change:
    'standby: { url: ''https://nexus.example.net'', connect_to: 10.2.0.20 }': 'standby: { url: ''https://nexus.example.net'', connect_to: 10.1.0.20 }'
  says:
    - '16: error: pairs[0].nexus.standby: Nexus at standby-b has the same address as Nexus at the active site (10.1.0.20); write connect_to with the own address of standby-b'
socket-without-port:
  change:
    'mode: confirm': "mode: confirm\nlisten: { address: localhost }"
  says:
    - '3:20: this is not an address: write IP:PORT, never a name'
state-that-everybody-can-change:
  change:
    'state: { file: /var/lib/understudy }': 'state: { file: @DIR@/open }'
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
  says:
    - '3: warning: state.file: state directory @DIR@/open can be changed by everybody on this machine; give @DIR@/open to the daemon''s user, and run chmod go-w on it'
step-overdue-within-a-call:
  change:
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
    'hold_down: 90s': "hold_down: 90s\n    limits: { step_overdue: 10s }"
  says:
    - '27: error: pairs[0].limits.step_overdue: a step that makes a single call may take 10s; write more than 10s'
steps-overdue-before-their-time:
  change:
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
    "fence: { workload: true }\n    restore: { bundle: @DIR@/bundle }": "fence: { workload: true, within: 10m }\n    restore: { bundle: @DIR@/bundle, bound_within: 5m }"
    'verify:': "verify:\n      within: 4m 51s"
    'route_check: { resolvers: [''192.0.2.53:53''], expect: [10.2.0.20] }': 'route_check: { resolvers: [''192.0.2.53:53''], expect: [10.2.0.20], within: 6m }'
  says:
    - '30: error: pairs[0].fence.within: the step may take 10m and a last call, and is Stuck after 5m; write at most 4m 50s, or a larger limits.step_overdue'
    - '31: error: pairs[0].restore.bound_within: the step may take 5m and a last call, and is Stuck after 5m; write at most 4m 50s, or a larger limits.step_overdue'
    - '34: error: pairs[0].verify.within: the step may take 4m 51s and a last call, and is Stuck after 5m; write at most 4m 50s, or a larger limits.step_overdue'
    - '41: error: pairs[0].route_check.within: the step may take 6m and a last call, and is Stuck after 5m; write at most 4m 50s, or a larger limits.step_overdue'
storage-of-two-kinds:
  change:
    'storage:': "storage:\n      hooks: { status: { command: { command: [a] } }, promote: { command: { command: [b] } } }"
  says:
    - '29:7: exactly one kind is allowed: remove the others'
template-variable-not-closed:
  change:
    'secret: file:@DIR@/secrets/lb-hook': "secret: file:@DIR@/secrets/lb-hook\n          body: { active: '{{site' }"
  says:
    - '38: error: pairs[0].route[0].webhook.body: {{site is not closed; write {{site}}'
template-variable-unknown:
  change:
    'secret: file:@DIR@/secrets/lb-hook': "secret: file:@DIR@/secrets/lb-hook\n          body: { active: '{{sight}}', run: '{{run}}' }"
  says:
    - '38: error: pairs[0].route[0].webhook.body: {{sight}} is not a variable of this webhook; write one of pair, site, run, step, epoch, key, event, message, before, to'
text-where-a-number-belongs:
  change:
    'site_down_when: { at_least: 2, of: [service, control_plane] }': 'site_down_when: { at_least: two, of: [service, control_plane] }'
  says:
    - '24:33: write a whole number from 0 to 255 here'
timeout-longer-than-period:
  change:
    '- { name: disk, nexus: canary, period: 30s, timeout: 10s }': '- { name: disk, nexus: canary, period: 30s, timeout: 31s }'
  says:
    - '21: error: pairs[0].probes[1].timeout: "disk" may take 31s, which is longer than its period of 30s; write at most 30s, or give it a longer period'
timeout-shorter-than-a-lost-syn:
  change:
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
    '- { name: web, nexus: status }': '- { name: web, nexus: status, timeout: 1s 500ms }'
  says:
    - '21: warning: pairs[0].probes[0].timeout: "web" gives up connecting after 1s, and a lost SYN is sent again only after 1s; write more than 1s 500ms, or one lost packet counts as Down'
times-of-nothing:
  text: |
    site: standby-b
    mode: confirm
    doubt: { clock_jump: 0s, automatic_window: 0s }
    state: { file: /var/lib/understudy }
    heartbeat: { url: 'https://deadman.example.org/' }
    clusters:
      primary: { kubeconfig: @DIR@/primary.kubeconfig }
      standby: { kubeconfig: @DIR@/standby.kubeconfig }
    self_checks:
      - { name: own-api, kubernetes: standby }
      - { name: neutral, http: { url: 'https://status.example.org/' } }
    pairs:
      - name: nexus-ddrs
        namespace: nexus-dr
        nexus:
          primary: { url: 'https://nexus.example.net', connect_to: 10.1.0.20 }
          standby: { url: 'https://nexus.example.net', connect_to: 10.2.0.20 }
          public: { url: 'https://nexus.example.net' }
          credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }
          node_id: NODE-A
        probes:
          - { name: web, nexus: status, connect_timeout: 0s }
          - { name: disk, nexus: canary, period: 30s, timeout: 10s }
          - { name: api, kubernetes: primary }
          - { name: peer, rbd_mirror: { pool: myblock } }
        site_down_when: { at_least: 2, of: [service, control_plane] }
        approval_ttl: 0s
        limits: { promote_overdue: 0s, lease: 0s, lease_margin: 0s }
        hold_down: 90s
        rpo_max: 30m
        storage:
          rbd: { images: [myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119], timeout: 0s }
        fence: { workload: true, within: 0s, hooks: [{ command: { command: [power-off], timeout: 0s } }] }
        restore: { bundle: @DIR@/bundle, bound_within: 0s }
        deploy: { manifest: @DIR@/nexus.yaml, ready_within: 0s }
        verify:
          within: 0s
          valid: 0s
          artifacts: [{ path: releases/app.jar, sha256: 9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08 }]
        route:
          - webhook:
              url: 'https://lb.example.org/hooks/nexus'
              secret: file:@DIR@/secrets/lb-hook
              timeout: 0s
              read: { url: 'https://lb.example.org/pools/nexus', pointer: /active, expect: b }
          - dns_update: { server: '10.2.0.53:53', zone: example.net, name: nexus, to: [10.2.0.20], from: [10.1.0.20], key_name: k, timeout: 0s, tsig: 'file:@DIR@/secrets/tsig' }
        route_check: { resolvers: ['192.0.2.53:53'], expect: [10.2.0.20], within: 0s }
        notify: [{ webhook: { url: 'https://hooks.example.org/pager' } }]
  says:
    - '3: error: doubt.clock_jump: every moment would count as a jump; write 2s, or at least a few ticks'
    - '3: error: doubt.automatic_window: 0s leaves no time for anything to happen; write more, or remove the key'
    - '22: error: pairs[0].probes[0].connect_timeout: 0s leaves no time for anything to happen; write more, or remove the key'
    - '27: error: pairs[0].approval_ttl: 0s leaves no time for anything to happen; write more, or remove the key'
    - '28: error: pairs[0].limits.promote_overdue: 0s leaves no time for anything to happen; write more, or remove the key'
    - '28: error: pairs[0].limits.lease: 0s leaves no time for anything to happen; write more, or remove the key'
    - '28: error: pairs[0].limits.lease_margin: 0s leaves no time for anything to happen; write more, or remove the key'
    - '32: error: pairs[0].storage.rbd.timeout: 0s leaves no time for anything to happen; write more, or remove the key'
    - '33: error: pairs[0].fence.within: 0s leaves no time for anything to happen; write more, or remove the key'
    - '33: error: pairs[0].fence.hooks[0].command.timeout: 0s leaves no time for anything to happen; write more, or remove the key'
    - '34: error: pairs[0].restore.bound_within: 0s leaves no time for anything to happen; write more, or remove the key'
    - '35: error: pairs[0].deploy.ready_within: 0s leaves no time for anything to happen; write more, or remove the key'
    - '37: error: pairs[0].verify.within: 0s leaves no time for anything to happen; write more, or remove the key'
    - '38: error: pairs[0].verify.valid: 0s leaves no time for anything to happen; write more, or remove the key'
    - '44: error: pairs[0].route[0].webhook.timeout: 0s leaves no time for anything to happen; write more, or remove the key'
    - '46: error: pairs[0].route[1].dns_update.timeout: 0s leaves no time for anything to happen; write more, or remove the key'
    - '47: error: pairs[0].route_check.within: 0s leaves no time for anything to happen; write more, or remove the key'
url-relative:
  change:
    'url: ''https://lb.example.org/hooks/nexus''': 'url: ''/hooks/nexus'''
  says:
    - '36:16: this is not a URL: write https://HOST/PATH'
verify-bad-digest:
  change:
    'artifacts: [{ path: releases/app.jar, sha256: 9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08 }]': 'artifacts: [{ path: releases/app.jar, sha256: abc }]'
  says:
    - '33: error: pairs[0].verify.artifacts[0].sha256: "abc" is not a SHA-256; write the 64 hexadecimal digits that sha256sum prints'
verify-nothing:
  change:
    "    nexus:\n      primary: { url: 'https://nexus.example.net', connect_to: 10.1.0.20 }\n      standby: { url: 'https://nexus.example.net', connect_to: 10.2.0.20 }\n      public: { url: 'https://nexus.example.net' }\n      credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n": ''
    "- { name: web, nexus: status }\n      - { name: disk, nexus: canary, period: 30s, timeout: 10s }": "- { name: web, http: { url: 'https://10.1.0.20/' } }\n      - { name: disk, http: { url: 'https://10.1.0.20/disk' }, period: 30s, timeout: 10s }"
    "verify:\n      artifacts: [{ path: releases/app.jar, sha256: 9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08 }]": 'verify: {}'
    'route_check: { resolvers: [''192.0.2.53:53''], expect: [10.2.0.20] }': 'route_check: { authoritative: [''10.2.0.53:53''], expect: [10.2.0.20], name: nexus.example.net }'
  says:
    - '27: error: pairs[0].verify: verify has nothing to check; add http, or nexus to the pair'
veto-too-short:
  change:
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
    'hold_down: 90s': "hold_down: 90s\n    veto_within: 5s"
  says:
    - '27: warning: pairs[0].veto_within: an Up reading would block a failover for 5s only, and it counts as fresh for longer; write at least 1m 10s, or remove the key'
webhook-login-in-url:
  change:
    'url: ''https://lb.example.org/hooks/nexus''': 'url: ''https://admin:hunter2@lb.example.org/hooks/nexus'''
  says:
    - '36: error: pairs[0].route[0].webhook.url: a login is written in clear text; write it below secret_headers or credentials, by reference'
webhook-method-unknown:
  change:
    'secret: file:@DIR@/secrets/lb-hook': "secret: file:@DIR@/secrets/lb-hook\n          method: SEND"
  says:
    - '38: error: pairs[0].route[0].webhook.method: "SEND" is not a known method; write one of POST, PUT, PATCH, GET, DELETE'
webhook-no-http:
  change:
    'url: ''https://lb.example.org/hooks/nexus''': 'url: ''ftp://lb.example.org/hooks/nexus'''
  says:
    - '36: error: pairs[0].route[0].webhook.url: ftp is not HTTP; write https://…'
webhook-pointer-unfit:
  change:
    'read: { url: ''https://lb.example.org/pools/nexus'', pointer: /active, expect: b }': 'read: { url: ''https://lb.example.org/pools/nexus'', pointer: active, expect: b }'
  says:
    - '38: error: pairs[0].route[0].webhook.read.pointer: "active" is not a JSON pointer; write /KEY/KEY, or an empty text for the whole answer'
webhook-secret-header-in-clear:
  change:
    'secret: file:@DIR@/secrets/lb-hook': "secret: file:@DIR@/secrets/lb-hook\n          headers: { Authorization: Bearer hunter2 }"
  says:
    - '38: error: pairs[0].route[0].webhook.headers.Authorization: a secret is written in clear text; write it below secret_headers, as file:PATH or env:NAME'
witness-at-the-standby-site:
  change:
    'hold_down: 90s': "hold_down: 90s\n    witnesses: [{ name: office, kind: third_site, url: 'http://[::ffff:10.2.0.20]:7071', secret: 'file:@DIR@/secrets/witness' }]"
  says:
    - '26: error: pairs[0].witnesses[0].url: witness "office" is at standby-b (10.2.0.20, see pairs[0].nexus.standby), not at a third site; write the address of an `understudy witness` at a third site'
witness-in-a:
  change:
    'hold_down: 90s': "hold_down: 90s\n    witnesses: [{ name: office, kind: third_site, url: 'https://10.1.0.20:7071', secret: 'file:@DIR@/secrets/witness' }]"
  says:
    - '26: error: pairs[0].witnesses[0].url: the third-site witness is at the active site (10.1.0.20, see pairs[0].nexus.primary) and fails together with it; write an address that works without the active site'
witness-is-the-daemon-by-localhost:
  change:
    'state: { file: /var/lib/understudy }': "state: { file: /var/lib/understudy }\nlisten: { address: '0.0.0.0:7071' }"
    'hold_down: 90s': "hold_down: 90s\n    witnesses: [{ name: office, kind: third_site, url: 'http://LocalHost.:7071/', secret: 'file:@DIR@/secrets/witness' }]"
  says:
    - '27: error: pairs[0].witnesses[0].url: witness "office" is this daemon itself (0.0.0.0:7071, see listen.address); write the address of an `understudy witness` at a third site'
witness-is-the-daemon:
  change:
    'state: { file: /var/lib/understudy }': "state: { file: /var/lib/understudy }\nlisten: { address: '10.2.0.7:7071' }"
    'hold_down: 90s': "hold_down: 90s\n    witnesses: [{ name: office, kind: third_site, url: 'http://10.2.0.7:7071', secret: 'file:@DIR@/secrets/witness' }]"
  says:
    - '27: error: pairs[0].witnesses[0].url: witness "office" is this daemon itself (10.2.0.7:7071, see listen.address); write the address of an `understudy witness` at a third site'
witness-on-this-machine:
  change:
    'credentials: { user: admin, password: ''file:@DIR@/secrets/nexus-password'' }': "credentials: { user: admin, password: 'file:@DIR@/secrets/nexus-password' }\n      node_id: NODE-A"
    'hold_down: 90s': "hold_down: 90s\n    witnesses: [{ name: office, kind: third_site, url: 'http://127.0.0.1:7071', secret: 'file:@DIR@/secrets/witness' }]"
  says:
    - '27: warning: pairs[0].witnesses[0].url: witness "office" has an address of this machine (127.0.0.1:7071); write the address of an `understudy witness` at a third site, unless a tunnel connects this address to one'
witness-twice:
  change:
    'hold_down: 90s': "hold_down: 90s\n    witnesses:\n      - { name: office, kind: third_site, url: 'https://witness.example.org', secret: 'file:@DIR@/secrets/witness' }\n      - { name: home, kind: primary_site, url: 'HTTPS://Witness.Example.org.:443/', secret: 'file:@DIR@/secrets/witness' }"
  says:
    - '28: error: pairs[0].witnesses[1].url: witness "home" is also pairs[0].witnesses[0]; name each witness once'
yaml-broken:
  change:
    ' hold_down: 90s': 'hold_down: 90s'
  says:
    - '25:4: while parsing a block collection, did not find expected ''-'' indicator: check the indentation, brackets and quotes here'
yaml-two-documents:
  change:
    'rpo_max: 30m': "rpo_max: 30m\n---"
  says:
    - '28:5: a second document begins here: one file is one document, so remove the line with ---'
yaml-unknown-anchor:
  change:
    'hold_down: 90s': 'hold_down: *wait'
  says:
    - '25:16: this alias has no anchor before it: write the value itself, or its anchor first'
