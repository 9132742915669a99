# Does least attained service help when most jobs are short and a few are very long? The jobs are made up.
#
#   shoal lab preemption.yaml   # about 15 s of CPU time

duration: 30d
seeds: 5
startup: 1m
rowsPerRun: {events: 0}
metrics: [boundedSlowdown, completionTime, workLost]
logScale: [boundedSlowdown]

clusters:
  gpus:
    voters: external
    nodes:
      - {count: 32, resources: {nvidia.com/gpu: 8}}

workloads:
  # Jobs arrive for about 20 days.
  mix:
    checkpoint: {every: 15m, takes: 10s, restore: 1m}
    requeue: true
    tasks:
      - &job {name: small, gang: 1, count: 480, every: {exponential: 1h}, work: {weibull: 3h, shape: 0.6}, timeLimit: 1d, gpu: 8, toleration: 0s}
      - {<<: *job, name: medium, gang: 4, count: 240, every: {exponential: 2h}}
      - {<<: *job, name: large, gang: 16, count: 80, every: {exponential: 6h}}

failures:
  worn:
    random:
      - {uptime: {weibull: 15d, shape: 0.7}, downtime: 4h, ages: random}

policies:
  backfill: {queue: backfill}
  least-attained: {queue: preemptive, scheduler: {module: ../policies/least-attained-service.mts}}
