# web.yaml with a liveness probe.
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 6
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
        - name: web
          image: web:1
          resources: {requests: {cpu: 500m}, limits: {cpu: 1}}
          readinessProbe: {tcpSocket: {port: 80}, periodSeconds: 2}
          livenessProbe: {httpGet: {port: 80}, initialDelaySeconds: 15, periodSeconds: 5}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  selector: {app: web}
  ports: [{port: 80}]
