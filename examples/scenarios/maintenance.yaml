# Each node in turn is drained and rebooted. The web tier must stay within its disruption budget.
# The plan doesn't survive a fault on top, as `shoal sim explore` shows: a node that dies takes two web replicas at
# once, and the next drain keeps to its schedule even if a database replica is still down.
duration: 5m
nodes:
  - {count: 3, zones: [a, b, c]}
manifests: [shop.yaml]
faults:
  - {at: 10s, drain: node node-1, for: 70s}
  - {at: 45s, shutdown: node node-1, for: 25s}
  - {at: 100s, drain: node node-2, for: 70s}
  - {at: 135s, shutdown: node node-2, for: 25s}
  - {at: 190s, drain: node node-3, for: 70s}
  - {at: 225s, shutdown: node node-3, for: 25s}
expect:
  - {app: web, minReady: 5, maxBudgetViolations: 0}
  - {app: db, minReady: 2}
