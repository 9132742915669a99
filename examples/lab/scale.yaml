# 5,000 nodes and 150,000 pods through a day in which about 500 nodes and one zone of ten fail.
#
#   shoal lab scale.yaml   # about 8 min of CPU time

duration: 1d
seeds: 1
rowsPerRun: 0
metrics: [unavailability, podsMoved, unplaced]

clusters:
  large:
    nodes:
      - {count: 5000, cpu: 32, memory: 128Gi, zones: [a, b, c, d, e, f, g, h, i, j]}

workloads:
  services:
    services:
      - {name: large, count: 100, replicas: 250, cpu: 2, memory: 4Gi}
      - {name: medium, count: 2500, replicas: 30, cpu: 500m, memory: 2Gi}
      - {name: small, count: 10000, replicas: 5, cpu: 250m, memory: 2Gi}

failures:
  bad-day:
    random:
      - {uptime: {exponential: 10d}, downtime: {exponential: 1h}}
    faults:
      - {at: 12h, kill: zone a, for: 1h}

policies:
  shoal: default
