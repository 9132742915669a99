# etcd #17780: after a crash during compaction, the revision decreases. Fixed in 3.5.14.
# The moment is rare, so search for it: shoal sim explore --run-images 17780.yaml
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
    data: {MEMBERS: etcd-0, WRITERS: '1', PAUSE_MS: '100', MAINTENANCE: compact, ETCD_EXPERIMENTAL_COMPACTION_BATCH_LIMIT: '2'}
images:
  - {match: etcd, executable: etcd}
  - {match: client, program: client.mjs}
faults:
  - {at: 1s, every: 4s, until: 15s, kill: node server, for: 500ms..1s}
spare: [pod client]
expect:
  - neverPrints: VIOLATION
  - {prints: acknowledged, after: 17s}
