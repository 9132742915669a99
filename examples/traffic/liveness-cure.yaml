# liveness.yaml with a health check that skips the queue. Overload still fails requests, but it ends with the peak.
# That is all it cures, as `shoal sim explore` shows. Cold servers can't carry this load, so a rollout drops requests.
# The expected minute counts from the end of the peak, and is missed if a fault starts the clock before the peak.
duration: 5m
nodes: [{count: 3, cpu: 4}]
manifests: [web-probed.yaml]
images: [{startup: 10s}]
traffic:
  clients: [{service: web, timeout: 2s, rate: [{at: 0s, rate: 400}, {at: 30s, rate: 700}, {at: 1m, rate: 400}]}]
  applications: [{app: web, time: 20ms, cpuTime: 10ms, warmUp: {for: 30s, slowdown: 2}, probes: direct}]
expect: [{client: web, recoversWithin: 1m}]
