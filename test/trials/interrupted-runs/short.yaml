# The clean run after a killed one.
duration: 1s
nodes: [{count: 1}]
manifests: [waiter.yaml]
expect: [{app: waiter, maxDowntime: 0s}]
