# With `synchronous_commit=off`, PostgreSQL acknowledges a commit up to 600 ms before its log is on disk, so a power
# cut loses the last commits. This scenario fails; sound.yaml passes.
#
#     docker pull postgres:18.6
#     sudo shoal sim run --real examples/real/postgres/faulty.yaml --seeds 5
duration: 8s
nodes:
  - {name: office, labels: {role: office}}
  - {name: server, labels: {role: server}}
manifests:
  - manifests.yaml
  - {apiVersion: v1, kind: ConfigMap, metadata: {name: settings}, data: {OPTIONS: '-c synchronous_commit=off'}}
faults:
  - {when: {prints: acknowledged}, after: 2s..4s, kill: node server, for: 1s}
expect:
  - {pod: client, command: [sh, /client/run.sh, read.sql], timeout: 60s}
  - module: ../lost-writes.mjs
