# A Redis primary that is cut off goes on acknowledging the writes of the client beside it, while the Sentinels on the
# other side promote a replica. Those writes are lost when it rejoins. This scenario fails; sound.yaml passes.
#
#     docker pull redis:8.8.0
#     sudo shoal sim run --real examples/real/redis/faulty.yaml --seeds 5
duration: 18s
nodes:
  - {name: office, labels: {role: office}}
  - {name: edge, labels: {role: edge}}
manifests:
  - manifests.yaml
  - {apiVersion: v1, kind: ConfigMap, metadata: {name: settings}, data: {WAIT_FOR_REPLICAS: '0'}}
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
