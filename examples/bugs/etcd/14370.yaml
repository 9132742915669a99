# etcd #14370: a single member acknowledges a write before it is on disk. Fixed in 3.5.5.
duration: 22s
nodes:
  - {name: office, labels: {role: office}}
  - {name: server, labels: {role: server}}
manifests:
  - one-member.yaml
  - client.yaml
  - apiVersion: v1
    kind: ConfigMap
    metadata: {name: settings}
    data: {MEMBERS: etcd-0, WRITERS: '2', PAUSE_MS: '100'}
images:
  - {match: etcd, executable: etcd}
  - {match: client, program: client.mjs}
faults:
  - {at: 1s, every: 4s, until: 15s, kill: node server, for: 500ms..1s}
spare: [pod client]
expect:
  - neverPrints: VIOLATION
  - {prints: acknowledged, after: 17s}
