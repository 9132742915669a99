# etcd #13766: after a crash under load, a member skips a write. Fixed in 3.5.3.
# The crash must come while one thread is held, so search for it: shoal sim explore --run-images 13766.yaml
duration: 3s
nodes:
  - {name: office, labels: {role: office}}
  - {name: server, labels: {role: server}}
manifests:
  - three-members.yaml
  - client.yaml
  - apiVersion: v1
    kind: ConfigMap
    metadata: {name: settings}
    data: {MEMBERS: etcd-0 etcd-1 etcd-2, WRITERS: '3', PAUSE_MS: '50'}
images:
  - {match: etcd, executable: etcd}
  - {match: client, program: client.mjs}
spare: [pod client]
expect:
  - neverPrints: VIOLATION
  - prints: acknowledged
