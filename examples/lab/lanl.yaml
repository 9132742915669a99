# Replays the failures of LANL's system 20 over a service cluster. Each seed picks a window of the trace.
# The trace has no racks or zones: the zones, their outages and the workload are synthetic.
#
#   shoal lab lanl.yaml --data TRACES   # about 2 min of CPU time

duration: 90d
seeds: 10
rowsPerRun: 0
startup: 20s

clusters:
  system-20:
    nodes:
      - {count: 512, cpu: 8, memory: 32Gi, zones: [synthetic-a, synthetic-b, synthetic-c, synthetic-d]}

workloads:
  services:
    services:
      - {name: web, count: 300, replicas: 2, cpu: 1, memory: 4Gi}
      - {name: quorum, count: 200, replicas: 3, minReady: 2, cpu: 2, memory: 8Gi}

failures:
  lanl:
    trace: &lanl {format: lanl, file: lanl/failures.csv, system: 20}
  lanl-and-synthetic-zone-outages:
    trace: *lanl
    faults:
      - {at: 45d, kill: random zone, for: 1h}

policies:
  shoal: default
  shoal-zones: {spread: zone}
  shoal-packed: packing
  kubernetes: kubernetes
  kubernetes-zones: {platform: kubernetes, spread: zone}
  kubernetes-packed: {platform: kubernetes, scheduler: packing}
