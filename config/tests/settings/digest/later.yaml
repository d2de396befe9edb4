site: sh
mode: observe
state: { file: /var/lib/understudy }
self_checks: [{ name: line, http: { url: 'https://status.example.org/', user: watch, password: 'env:PASSWORD' } }]
pairs:
  - name: nexus
    probes: []
    site_down_when: { at_least: 1, of: [service] }
    rpo_max: 15m
    storage: none
    clone: { first_drill: false, drill_retry: 1h }
    verify: {}
    route:
      - dns_update: { server: '10.2.0.53:53', zone: example.net, name: nexus, to: [sh.example.net], from: [10.1.0.20], key_name: k, tsig: 'env:KEY' }
    notify:
      - { alertmanager: ['http://one.example.org:9093', 'http://two.example.org:9093'], severity: critical }
      - { wecom: 'file:/secrets/wecom', language: zh, time_zone: '+08:00', events: [page, run-ended] }
