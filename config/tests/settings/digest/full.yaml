site: standby-b
mode: confirm
state:
  file: /var/lib/understudy
  segment_bytes: 16777216
listen:
  address: 127.0.0.1:7070
  metrics: true
  public_url: https://understudy.example.net
  answer_by_link: false
  tls:
    certificate: /etc/understudy/tls/api.crt
    key: /etc/understudy/tls/api.key
  tokens:
    - subject: on-call
      role: approver
      token: file:/etc/understudy/secrets/on-call
clusters:
  primary: { kubeconfig: /etc/understudy/primary.kubeconfig }
  standby: { kubeconfig: /etc/understudy/standby.kubeconfig }
self_checks:
  - { name: own-api, kubernetes: standby, period: 5s, timeout: 3s }
  - { name: status-page, http: { url: 'https://status.example.org/' }, group: neutral }
  - { name: resolver, dns: { name: example.org, server: '192.0.2.53:53' } }
doubt:
  stall: 2s
  clock_jump: 2s
  blind_for: 5s
  page_after: 5m
  automatic_max: 1
  automatic_window: 1h
telemetry:
  log_format: text
  log_filter: info,kube_client=off
  otlp_endpoint: 'http://127.0.0.1:4318'
heartbeat:
  url: 'https://deadman.example.org/understudy'
  every: 30s
pairs:
  - name: nexus-ddrs
    mode: confirm
    namespace: nexus-dr
    nexus:
      primary: { url: 'https://nexus.example.net', connect_to: 10.1.0.20 }
      standby: { url: 'https://nexus.example.net', connect_to: '10.2.0.20:443' }
      public: { url: 'https://nexus.example.net', ca: /etc/understudy/tls/ca.crt }
      credentials:
        user: understudy
        password: file:/etc/understudy/secrets/nexus-password
      node_id: 8D5B0A1C-6F3E2D4B-9A7C8E1F-2B4D6F80-1A3C5E7F
      checks: [Lifecycle Phase, Read-Only Detector, Blob Stores Ready, File Blob Stores Path, Scheduler]
      canary_repository: dr-canary
    probes:
      - { name: web, domain: service, nexus: status, period: 5s, timeout: 3s, connect_timeout: 2s, fall: 3, rise: 2 }
      - { name: write, nexus: writable }
      - { name: health, nexus: checks, period: 15s, timeout: 10s }
      - { name: disk, nexus: canary, period: 30s, timeout: 10s }
      - { name: api, kubernetes: primary }
      - { name: peer, rbd_mirror: { pool: myblock } }
      - { name: rook-a, rook: { pool: myblock, namespace: rook-ceph }, period: 30s }
      - name: osd
        ceph:
          config: /etc/understudy/ceph/a.conf
          user: client.watch
          keyring: /etc/understudy/ceph/a.keyring
          pool: myblock
          rbd: [rbd]
        period: 10s
        timeout: 8s
      - name: front
        http:
          url: 'https://ingress.a.example.net/healthz'
          connect_to: 10.1.0.21
          expect: [200]
          contains: ok
          ca: /etc/understudy/tls/ca.crt
      - { name: bastion, domain: control_plane, tcp: { address: '10.1.0.22:22' } }
      - { name: dns-a, domain: control_plane, dns: { name: a.example.net, server: '10.1.0.53:53', expect: 10.1.0.20 } }
      - { name: own, exec: { command: [/etc/understudy/hooks/look, --site, a] } }
      - name: expiry
        kind: { name: certificate, url: 'https://nexus.example.net', connect_to: 10.1.0.20, ca: /etc/understudy/tls/ca.crt }
        period: 1h
    standby_probes:
      - { name: web-b, nexus: status }
    witnesses:
      - name: office
        kind: third_site
        url: 'https://witness.example.org:7071/'
        secret: file:/etc/understudy/secrets/witness
        period: 5s
        timeout: 3s
    site_down_when:
      at_least: 3
      of: [service, control_plane, storage]
    hold_down: 90s
    veto_within: 70s
    flap:
      changes: 4
      window: 10m
      quiet: 90s
    rpo_max: 30m
    writeback_window: 35s
    skew_max: 60s
    approval_ttl: 15m
    recovery_block: 12h
    storage:
      rbd:
        images: [myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119]
        rbd: [rbd, -c, /etc/understudy/ceph/b.conf]
        ceph: [ceph, -c, /etc/understudy/ceph/b.conf]
        timeout: 10s
        quiesce:
          deployment:
            namespace: rook-ceph
            name: rook-ceph-rbd-mirror-a
        undo_point: true
        schedule: 1m
    takeover: promote
    clone:
      rbd: [rbd, -c, /etc/understudy/ceph/a.conf]
      every: 1m
      keep: 3
      prepare: true
      licensed: false
      drill_every: 168h
      private: { spec: { ingress: null } }
    fence:
      workload: true
      demote: [rbd, -c, /etc/understudy/ceph/a.conf]
      hooks:
        - { command: { command: [/etc/understudy/hooks/power-off-a], timeout: 30s } }
      within: 2m
      polite: 30s
      refused_for: 1s
    restore:
      bundle: /etc/understudy/bundle
      storage_class: ceph-rdb
      cluster_id: rook-ceph
      pool: myblock
      pool_id: 2
      bound_within: 60s
      capture:
        every: 10m
        keep: 10
        encryption_key: file:/etc/understudy/secrets/exports
    deploy:
      manifest: /etc/understudy/nexus.yaml
      plural: nexuses
      patch: [{ spec: { externalURL: 'https://nexus.example.net' } }]
      image_registry: { registry.a.example.net: registry.b.example.net }
      conditions: [Initialized, Deployed, Running]
      ready_within: 30m
    verify:
      repositories: [maven-releases, dr-canary]
      artifacts:
        - path: maven-releases/com/example/app/1.0/app-1.0.jar
          sha256: 9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08
      within: 2m
      valid: 10m
    route:
      - webhook:
          url: 'https://lb.example.org/hooks/nexus'
          method: POST
          headers: { x-origin: understudy }
          secret_headers: { authorization: 'file:/etc/understudy/secrets/lb-token' }
          secret: file:/etc/understudy/secrets/lb-hook
          body: { pool: nexus, active: '{{site}}', run: '{{run}}' }
          secrets: { pool: 'file:/etc/understudy/secrets/lb-token' }
          expect: [200, 202]
          expect_json: { pointer: /status, equals: accepted }
          timeout: 10s
          ca: /etc/understudy/tls/ca.crt
          read:
            url: 'https://lb.example.org/pools/nexus'
            pointer: /active
            expect: standby-b
            before: primary-a
      - dns_update:
          server: 10.2.0.53:53
          zone: example.net
          name: nexus
          to: [10.2.0.20]
          from: [10.1.0.20]
          ttl: 60s
          key_name: understudy
          algorithm: hmac-sha256
          tsig: file:/etc/understudy/secrets/tsig
          timeout: 10s
      - switch:
          kind: program
          with: { command: [/etc/understudy/hooks/route] }
          from: gz
          to: sh
          timeout: 10s
    route_check:
      name: nexus.example.net
      authoritative: ['10.2.0.53:53']
      resolvers: ['192.0.2.53:53', '1.1.1.1:53']
      expect: [10.2.0.20]
      nonce_through_public: true
      within: 2m
    notify:
      - webhook: { url: 'https://hooks.example.org/pager', secret: 'file:/etc/understudy/secrets/pager' }
    limits:
      attempts: 5
      retry_after: 1s
      step_overdue: 5m
      promote_overdue: 3m
      lease: 30s
      lease_margin: 12s
      lease_namespace: default
