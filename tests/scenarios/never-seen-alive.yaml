# A daemon sees a site that is down from its first minute on. It asks, although the cause may be a wrong address, and says so. It cannot
# tell what a failover would lose.
healthy_before: 0s
timeline:
  - { at: 0s, see: { a: down } }
  - { at: 10m, expect: { verdict: SiteDown, asked: failover, closed: [rpo] } }
