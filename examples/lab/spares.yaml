# What do spares gain under the faults of 400 GPU servers, and does it help to avoid nodes that have failed? The faults
# are the trace that StepFun published with InfiniteHBD. The jobs and all their times are made up.
# Choose the policies' parameters by the first half of the trace, and judge them by the second.
#
#   shoal lab spares.yaml --data TRACES   # about 90 s of CPU time

duration: 174d
seeds: 3
rowsPerRun: 0
startup: 2m
metrics: [ettrLargest, timeUseful, timeBetweenFailures]

clusters:
  servers:
    voters: external
    nodes:
      - {count: 400, cpu: 96, memory: 1Ti, resources: {nvidia.com/gpu: 8}}

workloads:
  # One large job runs throughout, and a backlog of smaller ones fills the other nodes. With a count, a stream starts
  # on an empty cluster, so the large job is placed first.
  full:
    checkpoint: {every: 1h, takes: 1m, restore: 3m}
    tasks:
      - {name: large, count: 1, gang: 256, work: 10000d, gpu: 8, toleration: 0s}
      - &small {name: small, count: 1000, every: 7h, gang: 8, work: {exponential: 6d}, gpu: 8, toleration: 0s}
      - {<<: *small, every: 1s, count: 30}

failures:
  first-half:
    trace: {format: infinitehbd, file: infinitehbd/fault_trace.json}
  second-half:
    trace: {format: infinitehbd, file: infinitehbd/fault_trace.json, from: 174d}

policies:
  any-node: {}
  failed-once: {scheduler: {module: &module ../policies/avoid-failed.mts, parameters: {failures: 1}}}
  failed-3-times: {scheduler: {module: *module, parameters: {failures: 3}}}
  rest-2d: {scheduler: {module: *module, parameters: {days: 2}}}
  rest-16d: {scheduler: {module: *module, parameters: {days: 16}}}

sweep:
  setting: policies.*.spares
  values: [0, 4, 8, 16]
  tradeoff: null
