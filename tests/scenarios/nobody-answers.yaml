# cloudnative-pg#5000 and others: a decision was carried out long after its reasons were gone. An unanswered question is sent
# again, then it expires and is replaced by a new one with the current possible loss. The old one cannot be answered any more.
timeline:
  - { at: 0s, see: { a: down } }
  - { at: 5m, expect: { asked: failover, told: is still unanswered } }
  - { at: 7m, expect: { asked: failover, told: it expired unanswered } }
  - { at: 7m, order: approve nexus-1, refused: is not open }
  - { at: 7m, order: 'approve nexus-2 --accept-loss 1h --accept-unfenced "power is cut"' }
  - { at: 8m, expect: { run: succeeded, authority: approved } }
