# A web application with a database: three web servers count their visitors in Redis.
# Needs a container engine that can pull the public busybox and redis images.
apiVersion: v1
kind: Secret
metadata: {name: db}
stringData: {password: change-me}
---
# Pods find the database under this name.
apiVersion: v1
kind: Service
metadata: {name: db}
spec:
  clusterIP: None
  selector: {app: db}
  ports: [{name: redis, port: 6379}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  serviceName: db
  selector:
    matchLabels: {app: db}
  template:
    metadata:
      labels: {app: db}
    spec:
      securityContext: {runAsUser: 999, runAsGroup: 999, fsGroup: 999}
      containers:
        - name: redis
          image: redis:8-alpine
          command: [redis-server]
          args: [--dir, /data, --appendonly, 'yes', --appendfsync, always, --requirepass, $(REDISCLI_AUTH)]
          env:
            - name: REDISCLI_AUTH
              valueFrom: {secretKeyRef: {name: db, key: password}}
          resources:
            requests: {cpu: 50m, memory: 64Mi}
          readinessProbe:
            tcpSocket: {port: 6379}
            periodSeconds: 2
          volumeMounts: [{name: data, mountPath: /data}]
  # Three nodes keep a copy, if they run as root and have QEMU. Otherwise it stays on the pod's first node.
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 1Gi}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: web}
data:
  index.cgi: |
    #!/bin/sh
    count=$(printf 'AUTH %s\r\nINCR visits\r\nQUIT\r\n' "$(cat /secret/password)" |
      nc -w 2 db 6379 | sed -n 's/^:\([0-9]*\).*/\1/p')
    if [ -n "$count" ]; then
      printf 'Content-Type: text/plain\r\n\r\nVisit %s, served by %s\n' "$count" "$(hostname)"
    else
      printf 'Status: 503 Service Unavailable\r\n\r\nThe database is not available\n'
    fi
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 3
  selector:
    matchLabels: {app: web}
  template:
    metadata:
      labels: {app: web}
    spec:
      securityContext: {runAsUser: 65534}
      terminationGracePeriodSeconds: 5
      containers:
        - name: web
          image: busybox:1.37
          command: [httpd, -f, -p, '8080', -h, /www]
          resources:
            requests: {cpu: 10m, memory: 16Mi}
          readinessProbe:
            tcpSocket: {port: 8080}
            periodSeconds: 2
          lifecycle:
            # Keeps serving until every node has stopped sending requests here.
            preStop: {sleep: {seconds: 2}}
          volumeMounts:
            - {name: code, mountPath: /www/cgi-bin}
            - {name: secret, mountPath: /secret}
      volumes:
        - {name: code, configMap: {name: web, defaultMode: 0755}}
        - {name: secret, secret: {secretName: db}}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  type: NodePort
  selector: {app: web}
  ports: [{port: 80, targetPort: 8080, nodePort: 30081}]
