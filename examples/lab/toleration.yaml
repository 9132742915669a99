# How long should replicas stay on a silent node? Patience saves needless replacements, and prolongs real outages.
#
#   shoal lab toleration.yaml          # tables and plots, in about 30 s of CPU time
#   shoal lab verify toleration.yaml   # the first seeds again, in the full simulator

duration: 15m
seeds: 100
images:
  - {pull: 20s, startup: 25s}

clusters:
  ten:
    nodes:
      - {count: 10, cpu: 8, memory: 32Gi}

workloads:
  shop:
    services:
      - {name: web, count: 20, cpu: 1, memory: 2Gi}

failures:
  short:
    random:
      - {action: isolate, uptime: {exponential: 8m}, downtime: {exponential: 12s}}
  long:
    random:
      - {action: kill, uptime: {exponential: 45m}, downtime: 8m}

policies:
  shoal: {scheduler: {ties: name}}

sweep:
  setting: toleration
  values: [1s, 5s, 15s, 30s, 60s, 300s]
