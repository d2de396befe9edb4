# velero#2519, and measured: a PVC that was copied with its bind annotation is Lost. An operator is paged at once, and the step
# cannot be skipped.
timeline:
  - { at: 0s, see: { a: down }, steps: { bound: ["breaks(PVC nexus-data is Lost)", done] } }
  - { at: 2m, order: 'approve nexus-1 --accept-unfenced "the data centre cut its power"' }
  - { at: 3m, expect: { run: stuck, steps: { bound: stuck, promote: pending }, paged: [stuck] } }
  - { at: 3m, order: skip nexus-1 bound --reason "later", refused: can not be skipped }
  - { at: 4m, order: retry nexus-1 }
  - { at: 5m, expect: { run: succeeded } }
