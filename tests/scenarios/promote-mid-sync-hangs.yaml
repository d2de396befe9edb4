# Measured on Ceph, and ceph PR 24952: a forced promotion during a sync never returned; killed and repeated it left half-copied
# data. A promotion that hangs is neither killed nor repeated: an operator is paged, and nothing is deployed.
timeline:
  - { at: 0s, see: { a: down }, steps: { promote: hangs } }
  - { at: 2m, order: 'approve nexus-1 --accept-unfenced "the data centre cut its power"' }
  - { at: 4m, expect: { run: going on, steps: { promote: running } } }
  - { at: 4m, order: abandon nexus-1 --reason enough, refused: cannot be called back }
  - { at: 6m, expect: { run: stuck, steps: { promote: stuck, deploy: pending }, paged: [stuck], told: neither killed nor repeated } }
  - { at: 3h, expect: { run: stuck, steps: { promote: stuck, deploy: pending }, role: moving } }
