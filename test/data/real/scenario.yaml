# Each fault waits for the end of the one before, so a slow computer changes nothing but the times.
duration: 2m
untilSettled: true
nodes:
  - {name: office, labels: {role: client}}
  - {name: store, labels: {role: server}}
manifests: [manifests.yaml]
images:
  - {match: server, program: server.js, startup: 1s}
  - {match: client, program: client.js}
faults:
  - {when: {printed: the server answers}, kill: node store, for: 1s}
expect:
  - {prints: 'started with its synced writes, and without the others'}
  - {pod: client, command: [node, client.js, once]}
  - {app: server, minReady: 1}
