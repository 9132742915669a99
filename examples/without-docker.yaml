# A server of your own without Docker: the host's Node runs a script from a ConfigMap, as a plain process.
# Try it with `curl 127.0.0.1:30090/hello`.
apiVersion: v1
kind: ConfigMap
metadata: {name: shout}
data:
  app.js: |
    require('http').createServer((q, r) => r.end(decodeURIComponent(q.url.slice(1)).toUpperCase() + ' from ' + process.env.HOSTNAME + '\n'))
      .listen(8090, process.env.POD_IP, () => console.log('listening on', process.env.POD_IP))
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shout}
spec:
  replicas: 1
  selector: {matchLabels: {app: shout}}
  template:
    metadata: {labels: {app: shout}}
    spec:
      containers:
      - name: shout
        image: shoal.dev/host:1
        command: [node, /app/app.js]
        ports: [{containerPort: 8090}]
        readinessProbe: {tcpSocket: {port: 8090}, periodSeconds: 2}
        volumeMounts: [{name: code, mountPath: /app}]
      volumes: [{name: code, configMap: {name: shout}}]
---
apiVersion: v1
kind: Service
metadata: {name: shout}
spec:
  type: NodePort
  selector: {app: shout}
  ports: [{port: 80, targetPort: 8090, nodePort: 30090}]
