# Does replacing pods after 5 s ever fail more requests than waiting as long as Kubernetes does?
#
#   shoal lab failover.yaml   # about 6 min of CPU time

scenario: ../traffic/node-cut.yaml
workloads:
  start-1s: {images.0.startup: 1s}
  start-20s: {images.0.startup: 20s}
  start-2m: {images.0.startup: 2m}
failures:
  for-2s: {faults.0.for: 2s}
  for-5s: {faults.0.for: 5s}
  for-15s: {faults.0.for: 15s}
  for-1m: {faults.0.for: 1m}
  for-3m: {faults.0.for: 3m, duration: 4m}
  for-good: {faults.0: {at: 10s, isolate: node node-3}, duration: 9m}
policies:
  kubernetes: {timings: kubernetes}
  shoal: {}
metrics: [failedRequests]
seeds: 5
