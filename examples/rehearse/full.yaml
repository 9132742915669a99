# The replicas are well spread, but the nodes are full: those of a failed node have nowhere to go.
nodes:
  - {count: 3, memory: 10Gi}
manifests:
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: search}
    spec:
      replicas: 6
      selector: {matchLabels: {app: search}}
      template:
        metadata: {labels: {app: search}}
        spec:
          containers: [{name: search, image: solr, resources: {requests: {memory: 4Gi}}}]
