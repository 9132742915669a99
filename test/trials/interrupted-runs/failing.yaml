# Its cluster is kept.
duration: 1s
nodes: [{count: 1}]
manifests: [waiter.yaml]
expect: [{prints: finishing}]
