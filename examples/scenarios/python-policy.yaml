# A zone outage in which a Python program places the pods.
duration: 1m
nodes:
  - {count: 6, zones: [a, b, c]}
manifests: [shop.yaml]
scheduler: {program: [python3, ../policies/zone_spread.py]}
faults:
  - {at: 10s, kill: zone b}
expect:
  - {app: web, minReady: 4, recoversWithin: 30s}
