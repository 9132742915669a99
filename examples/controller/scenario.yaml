# Two Backups must lead to exactly two Jobs. Change the module to fixed.mts or machine.mts to make every seed pass.
duration: 30s
nodes: [{count: 3}]
manifests: [crd.yaml]
controllers:
  - {module: ./buggy.mts, crashRate: 0.05, lostReplyRate: 0.05, watchDelay: 500ms}
changes:
  - {at: 5s, apply: [backups.yaml]}
faults:
  - {every: 10s, until: 15s, crash: leader, for: 3s}
expect:
  - {objects: {apiVersion: batch/v1, kind: Job}, atMost: 2, finally: 2}
