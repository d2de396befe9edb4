site: sh
other_site: gz
mode: auto
state: { file: /var/lib/understudy }
listen:
  address: '[::1]:7070'
  tokens: [{ subject: ci, role: viewer, token: 'env:TOKEN' }]
  login_proxy: { from: [10.2.0.0/28], user_header: x-user }
  witness: { kind: third_site, secret: 'env:WITNESS' }
clusters: { standby: { in_cluster: true } }
self_checks: [{ name: line, tcp: { address: '192.0.2.1:179' } }]
telemetry: { log_format: json }
pairs:
  - name: hooks
    nexus:
      primary: { url: 'http://10.1.0.20:8081/' }
      standby: { url: 'http://10.2.0.20:8081/' }
      public: { url: 'https://nexus.example.net' }
      node_id: [ONE, TWO]
    probes: [{ name: expiry, kind: certificate }]
    site_down_when: { at_least: 1, of: [service] }
    rpo_max: 1500ms
    storage:
      hooks:
        status: { command: { command: [role] } }
        promote: { webhook: { url: 'https://san.example.org/promote?pool=1', proxy: 'http://proxy.example.org:3128' } }
    verify: { http: { url: 'http://10.2.0.20:8081/' } }
    route: []
    notify:
      - alertmanager: 'http://alertmanager.example.org:9093'
      - slack: 'file:/secrets/slack'
      - teams: { url: 'file:/secrets/teams', ca: /ca.crt }
      - feishu: { url: 'file:/secrets/feishu', secret: 'env:SIGNS' }
      - dingtalk: 'file:/secrets/dingtalk'
      - wecom: 'file:/secrets/wecom'
      - pagerduty: 'file:/secrets/pagerduty'
      - command: [sendmail, on-call@example.org]
  - name: addons
    probes: []
    site_down_when: { at_least: 1, of: [storage] }
    rpo_max: 15m
    storage:
      volume_replication:
        class: mirror
        volumes: [{ claim: data }, { claim: db, name: database }]
        rbd: { images: [pool/data, pool/db], quiesce: { command: { stop: [halt], start: [resume] } } }
    takeover: clone
    verify: {}
    route: []
