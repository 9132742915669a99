# What a user does with a Database. It names no faults: `shoal sim operator` derives them.
#
#   shoal sim operator scenario.yaml -- python3 buggy.py
#   shoal sim operator scenario.yaml -- python3 fixed.py
nodes: [{count: 1}]
manifests: [crd.yaml]
changes:
  - apply: [orders.yaml]
  - wait: {apiVersion: v1, kind: Pod, name: orders-0, for: condition=Ready}
  - patch: [{apiVersion: example.com/v1, kind: Database, metadata: {name: orders}, spec: {replicas: 2}}]
  - delete: [orders.yaml]
