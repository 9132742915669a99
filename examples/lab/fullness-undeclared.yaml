# Carries the sweep of fullness.yaml on to the limit of pods without requests.
#
#   shoal lab fullness-undeclared.yaml --data TRACES   # about 25 s of CPU time

duration: 1d
seeds: 5
metrics: [survived, unplaced, cpuUsed, cpuShortage, memoryShortage]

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
  undeclared: {requests: {cpu: 0%, memory: 0%}}

sweep:
  setting: workloads.bitbrains.sample
  values: [300, 400, 450]
  tradeoff: null
