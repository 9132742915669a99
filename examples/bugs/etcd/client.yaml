# The scenarios' client, on a node that no fault hits.
apiVersion: v1
kind: Pod
metadata: {name: client}
spec:
  nodeSelector: {role: office}
  containers:
    - name: client
      image: client:1
      envFrom: [{configMapRef: {name: settings, optional: true}}]
      readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
