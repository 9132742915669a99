# NATS JetStream acknowledges a message before it is on disk, and by default syncs every two minutes. When all three
# replicas of a stream lose power at once, acknowledged messages are lost. This scenario fails; sound.yaml passes.
#
#     docker pull nats:2.12.1 && docker pull busybox
#     sudo shoal sim run --real examples/real/nats/faulty.yaml --seeds 5
duration: 12s
nodes:
  - {name: office, labels: {role: office}}
  - {name: server, labels: {role: server}}
manifests:
  - manifests.yaml
  - {apiVersion: v1, kind: ConfigMap, metadata: {name: settings}, data: {settings.conf: '# The defaults.'}}
images:
  - {match: client, program: client.mjs}
faults:
  - when: {apiVersion: batch/v1, kind: Job, name: flush, for: condition=Complete}
    after: 2s..4s
    kill: node server
    for: 1s
expect:
  - {pod: client, command: [node, read.mjs], timeout: 60s}
  - module: ../lost-writes.mjs
