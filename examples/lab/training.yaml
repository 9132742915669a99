# A year of 2,048 nodes at 80% load: about 10,000 gangs of 1 to 512 nodes. The mix of gangs is made up.
#
#   shoal lab training.yaml   # about 16 s of CPU time on an idle machine

duration: 365d
seeds: 1
rowsPerRun: 0
startup: 2m

clusters:
  large:
    voters: external
    nodes:
      - {count: 2048, cpu: 96, memory: 1Ti, resources: {nvidia.com/gpu: 8}}

workloads:
  mix:
    checkpoint: {every: 1h, takes: 30s, restore: 3m}
    tasks:
      - &job {name: one, gang: 1, every: {exponential: 105m}, work: {exponential: 5.5d}, timeLimit: 200%, gpu: 8, toleration: 0s}
      - {<<: *job, name: two, gang: 2, every: {exponential: 263m}}
      - {<<: *job, name: small, gang: 8, every: {exponential: 263m}}
      - {<<: *job, name: medium, gang: 32, every: {exponential: 12.5h}}
      - {<<: *job, name: large, gang: 128, every: {exponential: 35h}}
      - {<<: *job, name: huge, gang: 512, every: {exponential: 7.3d}}

failures:
  # 6.5 failures in 1,000 node-days.
  steady:
    random:
      - {uptime: {exponential: 153.846d}, downtime: {exponential: 1d}}

policies:
  backfill: {queue: backfill, spares: 8}
