# With its default settings, PostgreSQL keeps every acknowledged commit through a power cut. This scenario passes;
# faulty.yaml turns `synchronous_commit` off, and fails.
#
#     docker pull postgres:18.6
#     sudo shoal sim run --real examples/real/postgres/sound.yaml --seeds 5
duration: 8s
nodes:
  - {name: office, labels: {role: office}}
  - {name: server, labels: {role: server}}
manifests:
  - manifests.yaml
  - {apiVersion: v1, kind: ConfigMap, metadata: {name: settings}, data: {OPTIONS: ''}}
faults:
  - {when: {prints: acknowledged}, after: 2s..4s, kill: node server, for: 1s}
expect:
  - {pod: client, command: [sh, /client/run.sh, read.sql], timeout: 60s}
  - module: ../lost-writes.mjs
