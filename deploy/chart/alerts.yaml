# Rules for a Prometheus that scrapes /metrics of understudy (`listen: { metrics: true }`). They are a second path for the daemon's alerts,
# which also works if the pager's webhook is wrong or the daemon is gone. In Kubernetes the groups are the `spec` of a PrometheusRule.
# Scrape the daemon as the job `understudy`, as a ServiceMonitor of its Service does, and a witness, which is the same program, as another job.
# Two replicas export the same state of a pair, so its rules drop `instance` and `pod`, and fire once.
# `runbook_url` names the runbook that the packages install. To link to a copy on your own web server:
#   sed 's|file:///usr/share/doc/understudy|https://git.example.org/understudy/docs|' alerts.yaml
groups:
  - name: understudy
    rules:
      - alert: UnderstudyGone
        # One that fails its scrape; all; or one of several that has left the targets, as a pod does, for up to half a day.
        expr: up{job="understudy"} == 0 or on () absent(understudy_blind{job="understudy"}) or on () count(understudy_blind{job="understudy"}) < quantile_over_time(0.5, count(understudy_blind{job="understudy"})[1d:1m])
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "A daemon of understudy is down, and may have been the only one that watches the active site. {{ $labels.instance }}"
          runbook_url: "file:///usr/share/doc/understudy/on-call.md#the-daemon-is-gone"
      - alert: UnderstudyTwoWriters
        expr: max without (instance, pod) (understudy_protection{job="understudy",state="two_writers"} == 1)
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.pair }}: Two writers. Both sites may take writes. Keep users away from the old site, and stop its Nexus."
          runbook_url: "file:///usr/share/doc/understudy/on-call.md#old_primary_returned"
      - alert: UnderstudyUnprotected
        expr: max without (instance, pod) (understudy_protection{job="understudy",state="unprotected"} == 1 unless on (pair) understudy_silenced{job="understudy"} == 1)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.pair }}: Unprotected. There is no standby. `understudy status {{ $labels.pair }}` shows the next command."
          runbook_url: "file:///usr/share/doc/understudy/on-call.md#no_standby"
      - alert: UnderstudyAtRisk
        expr: max without (instance, pod) (understudy_protection{job="understudy",state="at_risk"} == 1 unless on (pair) understudy_silenced{job="understudy"} == 1)
        # Longer than a drill that follows a change of the exported objects may wait.
        for: 7h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.pair }}: At risk. A failover would miss a target or is not proven. `understudy status {{ $labels.pair }}` shows why."
          runbook_url: "file:///usr/share/doc/understudy/on-call.md#a-pair-is-at-risk"
      - alert: UnderstudyDrillTooOld
        # 31 days, whatever `drill_every` says. Set it to what your runbook demands.
        expr: max without (instance, pod) (understudy_last_drill_age_seconds{job="understudy"} > 31 * 86400)
        labels: { severity: warning }
        annotations:
          summary: "The last successful drill of {{ $labels.pair }} is more than 31 days old. Run `understudy drill {{ $labels.pair }} --wait`."
          runbook_url: "file:///usr/share/doc/understudy/on-call.md#a-pair-is-at-risk"
      - alert: UnderstudyBlind
        expr: understudy_blind{job="understudy"} == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The self-check of understudy fails, and failover is suspended. `understudy status` names the check."
          runbook_url: "file:///usr/share/doc/understudy/on-call.md#self_check"
      - alert: UnderstudySiteDown
        expr: max without (instance, pod) (understudy_verdict{job="understudy",verdict="SiteDown"} == 1 unless on (pair) understudy_silenced{job="understudy"} == 1)
        labels: { severity: critical }
        annotations:
          summary: "The active site of {{ $labels.pair }} is down. `understudy why {{ $labels.pair }}` shows what is needed for a failover."
          runbook_url: "file:///usr/share/doc/understudy/on-call.md#outage"
      - alert: UnderstudyOutage
        # What the verdict does not show: a service that is unreachable, or fails by turns.
        expr: max without (instance, pod) (understudy_alerts_open{job="understudy",kind="outage"} > 0 unless on (pair) understudy_verdict{job="understudy",verdict=~"SiteDown|ServiceDown|StorageDown"} == 1)
        # The alert outlives a restart, and the verdict takes a hold-down to come back.
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Users of {{ $labels.pair }} are not served. `understudy status {{ $labels.pair }}` shows why."
          runbook_url: "file:///usr/share/doc/understudy/on-call.md#outage"
      - alert: UnderstudyServiceDown
        # The daemon opens its own alert after the hold-down, so that a restart of Nexus pages nobody.
        expr: max without (instance, pod) (understudy_verdict{job="understudy",verdict="ServiceDown"} == 1 and on (pair) understudy_alerts_open{job="understudy",kind="outage"} > 0 unless on (pair) understudy_role{job="understudy",role="at_b"} == 1 unless on (pair) understudy_silenced{job="understudy"} == 1)
        labels: { severity: critical }
        annotations:
          summary: "Nexus of {{ $labels.pair }} is down. Its site is up, so no failover starts: repair Nexus there."
          runbook_url: "file:///usr/share/doc/understudy/on-call.md#outage"
      - alert: UnderstudyStorageDown
        expr: max without (instance, pod) (understudy_verdict{job="understudy",verdict="StorageDown"} == 1 unless on (pair) understudy_silenced{job="understudy"} == 1)
        labels: { severity: critical }
        annotations:
          summary: "Ceph at the active site of {{ $labels.pair }} is down, and its API server is up. See `understudy why {{ $labels.pair }}`."
          runbook_url: "file:///usr/share/doc/understudy/on-call.md#outage"
      - alert: UnderstudyStandbyDown
        expr: max without (instance, pod) (understudy_verdict{job="understudy",verdict="ServiceDown"} == 1 and on (pair) understudy_alerts_open{job="understudy",kind="outage"} > 0 and on (pair) understudy_role{job="understudy",role="at_b"} == 1 unless on (pair) understudy_silenced{job="understudy"} == 1)
        labels: { severity: critical }
        annotations:
          summary: "Nexus of {{ $labels.pair }} is down at the site that took over. Repair it there: there is no site to fail over to."
          runbook_url: "file:///usr/share/doc/understudy/on-call.md#outage"
      - alert: UnderstudyOldPrimaryReturned
        expr: max without (instance, pod) (understudy_signal_state{job="understudy",site="a",domain="service",state="up"} == 1 and on (pair) understudy_role{job="understudy",role=~"moving|at_b"} == 1)
        # A forced failover may start while the old site serves, and then fences it.
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Both sites may take writes: the old site serves {{ $labels.pair }} again (probe {{ $labels.probe }}). Keep users away from it, and stop its Nexus."
          runbook_url: "file:///usr/share/doc/understudy/on-call.md#old_primary_returned"
      - alert: UnderstudyHalfWay
        expr: max without (instance, pod) (understudy_role{job="understudy",role="moving"} == 1)
        # Longer than a failover in which Nexus needs all of `ready_within`.
        for: 1h
        labels: { severity: critical }
        annotations:
          summary: "The failover of {{ $labels.pair }} is not complete. `understudy status` names the next step."
          runbook_url: "file:///usr/share/doc/understudy/on-call.md#stuck"
      - alert: UnderstudyQuestionWaits
        expr: max without (instance, pod) (understudy_request_open{job="understudy"} == 1)
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "An approval request for {{ $labels.pair }} is not answered: use `understudy approve` or `deny`."
          runbook_url: "file:///usr/share/doc/understudy/on-call.md#approval"
      - alert: UnderstudyStuck
        expr: max without (instance, pod) (understudy_steps_stuck{job="understudy"} > 0)
        labels: { severity: critical }
        annotations:
          summary: "An operator must act on the failover of {{ $labels.pair }}. See `understudy status`."
          runbook_url: "file:///usr/share/doc/understudy/on-call.md#stuck"
      - alert: UnderstudyStandbyNotReady
        expr: max without (instance, pod) (understudy_gate_open{job="understudy",gate="readiness"} == 0 and on (pair) understudy_role{job="understudy",role="at_a"} == 1)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The standby site is not ready for a failover of {{ $labels.pair }}. `understudy why {{ $labels.pair }}` shows what is missing."
          runbook_url: "file:///usr/share/doc/understudy/on-call.md#not_ready"
      - alert: UnderstudyFailoverWouldStop
        expr: max without (instance, pod) (understudy_readiness_faults{job="understudy"} > 0)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "A failover of {{ $labels.pair }} would stop. `understudy preflight {{ $labels.pair }}` shows at what, and how to fix it."
          runbook_url: "file:///usr/share/doc/understudy/on-call.md#not_ready"
      - alert: UnderstudyNotDrilled
        expr: max without (instance, pod) (understudy_drill_state{job="understudy",state=~"failed|overdue"} == 1)
        # Longer than the first repetition of a failed drill takes.
        for: 3h
        labels: { severity: warning }
        annotations:
          summary: "No recent drill proves the takeover of {{ $labels.pair }} ({{ $labels.state }}). `understudy status` shows why, and what to do."
          runbook_url: "file:///usr/share/doc/understudy/on-call.md#a-pair-is-at-risk"
      - alert: UnderstudyStaleCopy
        expr: max without (instance, pod) (understudy_gate_open{job="understudy",gate="rpo"} == 0 and on (pair) understudy_role{job="understudy",role="at_a"} == 1)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "A failover of {{ $labels.pair }} would lose more than `rpo_max`. Check that rbd-mirror runs at the standby site and that the active site takes mirror snapshots."
          runbook_url: "file:///usr/share/doc/understudy/on-call.md#stale_copy"
      - alert: UnderstudyCopyDiffers
        expr: max without (instance, pod) (understudy_copy_state{job="understudy",state="differs"} == 1)
        labels: { severity: warning }
        annotations:
          summary: "The standby's copy of {{ $labels.pair }} lacks data. `understudy repair {{ $labels.pair }}` repairs it while Nexus runs."
          runbook_url: "file:///usr/share/doc/understudy/on-call.md#stale_copy"
      - alert: UnderstudyPaused
        expr: max without (instance, pod) (understudy_paused{job="understudy"} == 1)
        for: 24h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.pair }} has been paused for a day. To end that: `understudy resume {{ $labels.pair }}`."
          runbook_url: "file:///usr/share/doc/understudy/on-call.md#a-pair-is-at-risk"
      - alert: UnderstudyNoticesFail
        expr: increase(understudy_notices_total{job="understudy",result="failed"}[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "Alerts and approval requests of understudy are not delivered. Check the daemon's log and the webhooks under `notify`."
          runbook_url: "file:///usr/share/doc/understudy/on-call.md#undelivered"
