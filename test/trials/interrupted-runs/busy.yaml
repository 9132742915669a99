# The run that is interrupted. It uses all that could be left behind: a replicated claim, a slow link, a cut, a frozen pod.
duration: 5m
untilSettled: true
nodes: [{count: 2}]
manifests: [writer.yaml]
faults:
  - {when: {printed: first start}, degrade: node node-2, by: {latency: 20ms}, for: 4s}
  - {when: {printed: first start}, pause: that pod, for: 4s}
  - {when: {printed: first start}, after: 2s, isolate: node node-2, for: 1s}
  - {when: {printed: first start}, after: 5s, kill: all, for: 1s}
expect:
  - prints: found its data
  - {app: writer, minReady: 0}
