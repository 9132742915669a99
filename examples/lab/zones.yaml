# How much do placement and timings matter when whole zones fail? Needs no download.
#
#   shoal lab zones.yaml   # about 25 s of CPU time

duration: 30d
seeds: 10
startup: 20s

clusters:
  three-zones:
    nodes:
      - {count: 30, cpu: 16, memory: 64Gi, zones: [a, b, c]}

workloads:
  shop:
    services:
      - {name: web, count: 20, replicas: 2, cpu: 1, memory: 2Gi}
      - {name: queue, count: 10, replicas: 3, minReady: 2, cpu: 2, memory: 8Gi}
    tasks:
      - {every: {exponential: 2h}, for: {weibull: 4h, shape: 0.8}, cpu: 4, memory: 8Gi}

failures:
  nodes-and-zones:
    random:
      - {domain: node, uptime: {weibull: 40d, shape: 0.7}, downtime: {exponential: 2h}}
      - {domain: zone, uptime: {exponential: 30d}, downtime: 30m}

policies:
  shoal: default
  kubernetes: kubernetes
  packing: packing
  zone-spread: {spread: zone}
  custom: {scheduler: {module: ../policies/zone-spread.mts}}
