# Redis #10737: SAVE doesn't sync the snapshot's folder, so a power cut undoes it. Fixed in 7.0.3.
duration: 22s
nodes: [{name: server, labels: {role: server}}]
manifests: [server.yaml]
images: [{match: redis, executable: redis-server}]
workload: {module: adapter.mjs}
faults:
  - {at: 1s, every: 4s, until: 15s, kill: node server, for: 500ms..1s}
