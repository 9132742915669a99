# A database on a replicated volume, whose node is cut off. `failover.mts` measures where the seconds go.
duration: 40s
nodes:
  - {count: 3}
manifests: [database.yaml]
images:
  - {pull: 0s, startup: 2s}
faults:
  - {at: 5s, isolate: [node node-2]}
