# Three replicas look safe, but the scheduler avoids the spot nodes, so all three land on node-1.
nodes:
  - {name: node, count: 1}
  - {name: spot, count: 2, taints: [{key: spot, effect: PreferNoSchedule}]}
images: [{startup: 10s}]
manifests:
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web}
    spec:
      replicas: 3
      selector: {matchLabels: {app: web}}
      template:
        metadata: {labels: {app: web}}
        spec:
          containers: [{name: web, image: nginx}]
