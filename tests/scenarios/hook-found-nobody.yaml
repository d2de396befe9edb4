# ramen#897: a hook that found no pod to run in reported success. A check that checked nothing has failed, and the name does not
# move.
timeline:
  - { at: 0s, see: { a: down }, steps: { verify: breaks(no artifact was checked) } }
  - { at: 2m, order: 'approve nexus-1 --accept-unfenced "the data centre cut its power"' }
  - { at: 4m, expect: { run: stuck, steps: { verify: stuck, route-0: pending }, paged: [stuck] } }
  - { at: 4m, order: skip nexus-1 verify --reason "it looks well", refused: cannot be skipped }
