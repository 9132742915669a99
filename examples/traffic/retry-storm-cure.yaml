# retry-storm.yaml with at most one retry for ten requests. The queues drain once the servers are back.
# It survives one node's outage. It doesn't survive a second at the same time: all six servers then move to the last
# node, whose four cores are too few, and they stay there. `shoal sim explore` finds that.
duration: 3m
nodes: [{count: 3, cpu: 4}]
manifests: [web.yaml]
images: [{startup: 10s}]
traffic:
  clients: [{service: web, rate: 450, timeout: 1s, retries: {max: 3, backoff: 100ms, jitter: 100%, budget: 10%}}]
  applications: [{app: web, time: 20ms, cpuTime: 10ms, queue: 300}]
faults: [{at: 30s, kill: node node-3, for: 20s}]
expect: [{client: web, recoversWithin: 1m}]
