# The study of docs/simulating/lab.md: does packing pods tightly cost uptime?
#
#   shoal lab first.yaml   # about 3 s of CPU time

duration: 30d
seeds: 10
metrics: [downtime]
clusters:
  small:
    nodes: [{count: 30, cpu: 16, memory: 64Gi, zones: [a, b, c]}]
workloads:
  shop:
    services: [{name: web, count: 20, replicas: 2, cpu: 1}]
failures:
  zones:
    random: [{domain: zone, uptime: {exponential: 10d}, downtime: 30m}]
policies:
  shoal: default
  packing: packing
