# Nodes reboot and lose their network at times drawn from the seed. Try --seeds 1..20 --keep-going -o csv.
duration: 10m
nodes:
  - {count: 6, zones: [a, b, c]}
manifests: [shop.yaml]
faults:
  - {every: 2m, until: 8m, kill: random node, for: 45s}
  - {every: 3m, until: 8m, isolate: leader, for: 15s}
expect:
  - {app: web, maxDowntime: 0s}
  - {app: '*', recoversWithin: 3m}
