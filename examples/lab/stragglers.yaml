# When a node of a training job turns slow, should the job wait, or restart without it? All figures are made up.
#
#   shoal lab stragglers.yaml   # about 20 s of CPU time

duration: 14d
seeds: 10
rowsPerRun: 0
startup: 2m
metrics: [ettr]

clusters:
  gpus:
    voters: external
    nodes:
      - {count: 20, resources: {nvidia.com/gpu: 8}}

workloads:
  job:
    tasks:
      - {count: 1, gang: 16, gpu: 8, work: 1000d, checkpoint: {every: 20m, takes: 20s, restore: 3m}}

failures:
  # Some node of the job drops to half its speed about twice a day.
  slow:
    random:
      - {action: slow, factor: 2, uptime: {exponential: 8d}, downtime: {lognormal: 30m, sigma: 0.5}}

policies:
  wait: {spares: 4}
  at-once: {spares: 4, progressWindow: 2m, scheduler: {module: &module ../policies/stragglers.mts, parameters: {patience: 0}}}
  break-even: {spares: 4, progressWindow: 2m, scheduler: {module: *module, parameters: {patience: 1}}}

sweep:
  setting: failures.slow.random[0].downtime.lognormal
  values: [4m, 8m, 15m, 30m, 1h, 2h]
  tradeoff: null
