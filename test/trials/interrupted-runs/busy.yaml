# The run that is interrupted. It uses all that could be left behind: a replicated claim, a slow link, a cut, a frozen pod.
duration: 10s
nodes: [{count: 2}]
manifests: [writer.yaml]
faults:
  - {at: 0s, degrade: node node-2, by: {latency: 20ms}, for: 4s}
  - {at: 1s, pause: pod writer-0, for: 4s}
  - {at: 2s, isolate: node node-2, for: 2s}
  - {at: 6s, kill: all, for: 1s}
expect:
  - prints: first start
