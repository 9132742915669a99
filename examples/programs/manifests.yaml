apiVersion: v1
kind: Service
metadata: {name: tickets}
spec:
  selector: {app: tickets}
  ports: [{port: 80, targetPort: 8080}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: tickets}
spec:
  serviceName: tickets
  selector: {matchLabels: {app: tickets}}
  template:
    metadata: {labels: {app: tickets}}
    spec:
      nodeSelector: {role: server}
      containers:
        - name: tickets
          image: tickets:1
          readinessProbe: {httpGet: {path: /, port: 8080}, periodSeconds: 2}
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {storageClassName: local, accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: customer}
spec:
  selector: {matchLabels: {app: customer}}
  template:
    metadata: {labels: {app: customer}}
    spec:
      nodeSelector: {role: office}
      containers: [{name: customer, image: 'customer:1'}]
