# How full can five nodes be, and still survive the loss of one? Each pod replays a virtual machine of the trace
# GWA-T-12, provided by Bitbrains IT Services Inc. docs/reference/studies.md describes the three files.
#
#   shoal lab fullness.yaml --data TRACES   # about 75 s of CPU time

duration: 1d
seeds: 10
metrics: [survived, cpuUsed, cpuShortage, memoryShortage]

clusters:
  five:
    nodes:
      - {count: 5, cpu: 32, memory: 128Gi, pods: 250}

workloads:
  bitbrains:
    trace: {format: csv, file: usage/vms.csv, columns: {name: vm, cpu: cores, memory: memory_mib}, units: {memory: 1Mi}}
    use:
      - {format: csv, file: usage/cpu.csv, resource: cpu, columns: {time: minute}, units: {time: 1m, cpu: 0.1%}}
      - {format: csv, file: usage/memory.csv, resource: memory, columns: {time: minute}, units: {time: 1m, memory: 0.1%}}
    history: 3d
    sample: 40

failures:
  one-node:
    faults:
      - {at: 1h, kill: random node}

policies:
  declared: default
  learned: {requests: {cpu: learned, memory: learned}}
  # Without requests, only Shoal's own estimates of memory steer placement.
  undeclared: {requests: {cpu: 0%, memory: 0%}}

sweep:
  setting: workloads.bitbrains.sample
  values: [20, 30, 40, 50, 100, 125, 150]
  tradeoff: null
