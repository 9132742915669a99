# How many applications keep their critical services as capacity is lost? After Phoenix (Agrawal and Abdu Jyothi,
# ASPLOS 2025), with made-up applications whose priorities stand for its criticality tags. Needs no download.
#
#   shoal lab degradation.yaml   # about 60 s of CPU time

duration: 15m
seeds: 10
metrics: [applicationsServed, servicesUp]

clusters:
  thirty:
    nodes:
      - {count: 30, cpu: 8, memory: 32Gi}
    voters: external

workloads:
  tiers:
    trace: {format: csv, file: applications.csv}
    sample: 12

failures:
  loss:
    faults:
      - {at: 10s, kill: 10%}

policies:
  kubernetes: {platform: kubernetes, priorities: false}
  kubernetes-priorities: kubernetes
  shoal: {priorities: false}
  shoal-priorities: default

sweep:
  setting: failures.loss.faults[0].kill
  values: [10%, 20%, 30%, 40%, 50%, 60%, 70%, 80%, 90%]
  tradeoff: null
