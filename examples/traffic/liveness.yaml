# Requests peak for 30 s. The liveness probe waits in the same queue as they do, so the kubelets restart busy servers.
# These come back cold, fall behind and are restarted again. liveness-cure.yaml lets the probe skip the queue.
duration: 5m
nodes: [{count: 3, cpu: 4}]
manifests: [web-probed.yaml]
images: [{startup: 10s}]
traffic:
  clients: [{service: web, timeout: 2s, rate: [{at: 0s, rate: 400}, {at: 30s, rate: 700}, {at: 1m, rate: 400}]}]
  applications: [{app: web, time: 20ms, cpuTime: 10ms, warmUp: {for: 30s, slowdown: 2}}]
expect: [{client: web, recoversWithin: 1m}]
