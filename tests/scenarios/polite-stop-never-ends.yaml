# Measured on Nexus: with a full disk it ignored SIGTERM for more than ten minutes. If the fence does not end, an operator is
# paged and orders the next try; nothing is promoted meanwhile.
timeline:
  - { at: 0s, see: { a: down }, steps: { fence: [hangs, confirmed] } }
  - { at: 2m, order: approve nexus-1 --accept-loss 15m }
  - { at: 6m, expect: { run: going on, steps: { fence: running, promote: pending } } }
  - { at: 8m, expect: { run: stuck, steps: { fence: stuck }, paged: [stuck] } }
  - { at: 8m, order: skip nexus-1 fence --reason slow, refused: cannot be skipped }
  - { at: 8m, order: retry nexus-1 fence }
  - { at: 9m, expect: { run: succeeded } }
