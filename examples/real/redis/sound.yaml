# These clients count a write only once `WAIT` says that a replica has it, so a Redis primary that is cut off confirms
# nothing. That suffices for this cut, though not for every failover. This scenario passes; faulty.yaml fails.
#
#     docker pull redis:8.8.0
#     sudo shoal sim run --real examples/real/redis/sound.yaml --seeds 5
duration: 18s
nodes:
  - {name: office, labels: {role: office}}
  - {name: edge, labels: {role: edge}}
manifests:
  - manifests.yaml
  - {apiVersion: v1, kind: ConfigMap, metadata: {name: settings}, data: {WAIT_FOR_REPLICAS: '1'}}
images:
  - {match: client, program: client.mjs}
faults:
  - {at: 3s, isolate: node edge, for: 11s..13s}
expect:
  - {pod: office-client, command: [node, read.mjs], timeout: 60s}
  - module: ../lost-writes.mjs
  - {prints: acknowledged, pod: edge-client}
  - {prints: +switch-master}
  - {prints: acknowledged, pod: office-client, after: 5s}
