# etcd #15271: a watch goes back in time when its member catches up from a snapshot. Fixed in 3.5.8.
duration: 16s
nodes:
  - {name: office, labels: {role: office}}
  - {name: server, labels: {role: server}}
manifests:
  - three-members.yaml
  - client.yaml
  - apiVersion: v1
    kind: ConfigMap
    metadata: {name: settings}
    data: {MEMBERS: etcd-0 etcd-1 etcd-2, WRITERS: '90', PAUSE_MS: '30', WATCH: all, ETCD_SNAPSHOT_COUNT: '100'}
images:
  - {match: etcd, executable: etcd}
  - {match: client, program: client.mjs}
faults:
  - {at: 1s, isolate: pod app=etcd, from: all pods app=etcd, for: 5s..10s}
spare: [pod client]
expect:
  - neverPrints: VIOLATION
  - {prints: acknowledged, after: 12s}
