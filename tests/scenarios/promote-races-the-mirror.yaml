# ramen#788, and measured: a forced promotion ran while the local mirror daemon still wrote. The mirror is stopped first. If
# that fails nothing is promoted, and the step cannot be skipped.
timeline:
  - { at: 0s, see: { a: down }, steps: { quiesce: "breaks(a mirror daemon still watches myblock/nexus)" } }
  - { at: 2m, order: 'approve nexus-1 --accept-unfenced "the data centre cut its power"' }
  - { at: 5m, expect: { run: stuck, steps: { quiesce: stuck, promote: pending }, paged: [stuck] } }
  - { at: 5m, order: skip nexus-1 quiesce --reason hurry, refused: cannot be skipped }
  - { at: 6m, order: abandon nexus-1 --reason "mend the daemon first" }
  - { at: 7m, expect: { run: stopped, role: A, steps: { mirror-back: done } } }
never:
  - { steps: { promote: running } }
