# A node is away for 20 s. The servers that remain fall behind, clients time out and retry, and from then on the
# retries alone overload all six servers. retry-storm-cure.yaml gives the retries a budget.
duration: 3m
nodes: [{count: 3, cpu: 4}]
manifests: [web.yaml]
images: [{startup: 10s}]
traffic:
  clients: [{service: web, rate: 450, timeout: 1s, retries: 3}]
  applications: [{app: web, time: 20ms, cpuTime: 10ms, queue: 300}]
faults: [{at: 30s, kill: node node-3, for: 20s}]
expect: [{client: web, recoversWithin: 1m}]
