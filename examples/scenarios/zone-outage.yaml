# One of three zones loses power for a minute. Add `timings: kubernetes` to compare with Kubernetes' defaults.
duration: 150s
nodes:
  - {count: 6, cpu: 2, memory: 4Gi, zones: [a, b, c]}
manifests: [shop.yaml]
images:
  - {match: postgres, pull: 15s, startup: 8s}
  - {pull: 5s, startup: 3s}
faults:
  - {at: 30s, kill: zone a, for: 1m}
expect:
  - {app: web, minReady: 4, recoversWithin: 40s}
  - {app: db, minReady: 2}
  - maxTimeWithoutQuorum: 5s
