# NATS #6888: a few crashes delete a replicated stream. Fixed in 2.10.23.
duration: 40s
nodes: [{name: server, labels: {role: server}}]
manifests: [servers.yaml]
images: [{match: nats, executable: nats-server}]
# A new leader may not have applied its log yet.
workload: {module: adapter.mjs, within: 30s}
faults:
  - {at: 1s, every: 10s, until: 30s, crash: pod app=nats}
  - {at: 1s, every: 15s, until: 30s, crash: all pods app=nats}
