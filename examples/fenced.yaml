# A pod that moves by itself when its node is lost, and never runs twice. See docs/guides/fencing.md.
#
#   kubectl apply -f examples/fenced.yaml
#   kubectl get pod singleton-0 -o wide --watch     # then kill the peer on that node
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: singleton}
spec:
  selector: {matchLabels: {app: singleton}}
  template:
    metadata:
      labels: {app: singleton}
      annotations:
        shoal.dev/fenced-failover-seconds: "15"
    spec:
      containers:
      - name: hello
        image: shoal.dev/hello:1
