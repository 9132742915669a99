# An etcd member answers a serializable read from its own copy, so a leader that is cut off gives stale values to the
# client on its side. Porcupine finds that the history is not linearizable. This scenario fails; sound.yaml passes.
#
# etcd's image is not on Docker Hub. Pull it as etcd's release notes say, and tag it etcd:v3.4.23. Then:
#
#     go build -C examples/real/etcd/porcupine
#     sudo shoal sim run --real examples/real/etcd/faulty.yaml --seeds 5
duration: 16s
nodes:
  - {name: office, labels: {role: office}}
  - {name: server, labels: {role: server}}
manifests:
  - manifests.yaml
  - {apiVersion: v1, kind: ConfigMap, metadata: {name: settings}, data: {READS: serializable}}
images:
  - {match: client, program: client.mjs}
faults:
  - {at: 1s, when: {printed: became leader}, isolate: [that pod, pod client-1], for: 4s..5s}
  - {at: 7s, when: {printed: became leader}, pause: that pod, for: 3s..4s}
  - {at: 13s, kill: node server, for: 1s}
expect:
  - {pod: client-0, command: [node, finish.mjs], timeout: 60s}
  - {pod: client-1, command: [node, finish.mjs], timeout: 60s}
  - module: linearizable.mjs
