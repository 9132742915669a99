# With `sync_interval: always`, NATS JetStream keeps every acknowledged message when all three replicas of a stream
# lose power at once. This scenario passes; faulty.yaml has the default setting, and fails.
#
#     docker pull nats:2.12.1 && docker pull busybox
#     sudo shoal sim run --real examples/real/nats/sound.yaml --seeds 5
duration: 12s
nodes:
  - {name: office, labels: {role: office}}
  - {name: server, labels: {role: server}}
manifests:
  - manifests.yaml
  - {apiVersion: v1, kind: ConfigMap, metadata: {name: settings}, data: {settings.conf: 'sync_interval: always'}}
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
