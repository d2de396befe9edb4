# A watchdog: it alerts while a web service is down. Run it on a machine that does not fail with that service.
# `understudy check --explain` prints all that follows from these lines; docs/watchdog.md shows what else a probe can demand.
pairs:
  - nexus: { url: 'https://nexus.example.net' } # a Nexus; no login is needed
  - url: 'https://www.example.net/'             # any other web service, which is up while it answers with 2xx
notify: [{ alertmanager: 'http://alertmanager.example.org:9093' }] # who gets alerts
# heartbeat: { url: 'https://deadman.example.org/understudy' } # a service that pages when the watchdog itself is down
