# The second run, which goes on until the trial creates /tmp/finish on its host.
duration: 2h
untilSettled: true
nodes: [{count: 1}]
manifests: [waiter.yaml]
faults: [{when: {printed: finishing}, degrade: node node-1, by: {latency: 1ms}, for: 1s}]
expect: [{prints: finishing}, {app: waiter, maxDowntime: 0s}]
