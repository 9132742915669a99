# A server that spends CPU on each request, its autoscaler, and a client.
# `kubectl scale deployment load --replicas=1` starts the load, and `--replicas=0` ends it.
apiVersion: apps/v1
kind: Deployment
metadata: {name: hasher}
spec:
  selector: {matchLabels: {app: hasher}}
  template:
    metadata: {labels: {app: hasher}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: main
          image: busybox:1
          command: [nc, -ll, -p, "8080", -e, sh, -c, "dd if=/dev/zero bs=1M count=16 2>/dev/null | md5sum"]
          resources: {requests: {cpu: 50m}}
---
apiVersion: v1
kind: Service
metadata: {name: hasher}
spec:
  selector: {app: hasher}
  ports: [{port: 8080}]
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: hasher}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: hasher}
  maxReplicas: 6
  metrics:
    - type: Resource
      resource: {name: cpu, target: {type: Utilization, averageUtilization: 80}}
  behavior:
    scaleDown: {stabilizationWindowSeconds: 30}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: load}
spec:
  replicas: 0
  selector: {matchLabels: {app: load}}
  template:
    metadata: {labels: {app: load}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: main
          image: busybox:1
          command: [sh, -c, "while sleep 0.5; do nc hasher 8080 & done"]
