# With two zones, one of them holds a majority of the voters, and the cluster can't recover from losing it.
nodes:
  - {count: 4, zones: [a, b]}
manifests:
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: api}
    spec:
      replicas: 4
      selector: {matchLabels: {app: api}}
      template:
        metadata: {labels: {app: api}}
        spec:
          containers: [{name: api, image: caddy}]
