# Three replicas look safe, but they prefer the one node with an SSD, so they all fail together.
nodes:
  - {name: node-1}
  - {name: node-2, labels: {disk: ssd}}
  - {name: node-3}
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
          affinity:
            nodeAffinity:
              preferredDuringSchedulingIgnoredDuringExecution:
                - {weight: 100, preference: {matchExpressions: [{key: disk, operator: In, values: [ssd]}]}}
          containers: [{name: web, image: nginx}]
