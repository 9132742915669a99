# Which checkpoint interval is best for a job of a given size? The failure rate is the one that Kokolis et al. (HPCA 2025)
# report. The times of checkpoints, restarts and repairs are made up.
#
#   shoal lab checkpoints.yaml   # about 2 min of CPU time

duration: 90d
seeds: 3
rowsPerRun: 0
startup: 2m
detection: 0s
metrics: [ettr, checkpointInterval, timeBetweenFailures]

clusters:
  # Even the largest job leaves enough nodes to replace those that are down.
  large:
    voters: external
    nodes:
      - {count: 2112, cpu: 96, memory: 1Ti, resources: {nvidia.com/gpu: 8}}

workloads:
  job:
    tasks:
      - {count: 1, gang: 128, gpu: 8, work: 1000d, toleration: 0s, checkpoint: {every: 1h, takes: 2m, restore: 3m}}

failures:
  # 6.5 failures in 1,000 node-days.
  steady:
    random:
      - {uptime: {exponential: 153.846d}, downtime: 1d}

policies:
  daly: {scheduler: {module: &module ../policies/checkpoint-interval.mts, parameters: {failuresPerNodeDay: 0.0065}}}
  every-10m: {scheduler: {module: *module, parameters: {minutes: 10}}}
  every-20m: {scheduler: {module: *module, parameters: {minutes: 20}}}
  every-30m: {scheduler: {module: *module, parameters: {minutes: 30}}}
  every-45m: {scheduler: {module: *module, parameters: {minutes: 45}}}
  every-80m: {scheduler: {module: *module, parameters: {minutes: 80}}}
  every-160m: {scheduler: {module: *module, parameters: {minutes: 160}}}

sweep:
  setting: workloads.job.tasks[0].gang
  values: [32, 128, 512, 1024, 2048]
  tradeoff: null
