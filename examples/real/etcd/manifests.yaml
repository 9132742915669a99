# Three etcd members, and two clients that each use all of them. Each scenario adds the ConfigMap `settings`.
apiVersion: v1
kind: Service
metadata: {name: etcd}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: etcd}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: etcd}
spec:
  serviceName: etcd
  replicas: 3
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: etcd}}
  template:
    metadata: {labels: {app: etcd}}
    spec:
      nodeSelector: {role: server}
      containers:
        - name: etcd
          image: etcd:v3.4.23
          command:
            - etcd
            - --name=$(POD)
            - --data-dir=/data/etcd
            - --pre-vote
            - --listen-peer-urls=http://0.0.0.0:2380
            - --listen-client-urls=http://0.0.0.0:2379
            - --initial-advertise-peer-urls=http://$(POD).etcd:2380
            - --advertise-client-urls=http://$(POD).etcd:2379
            - --initial-cluster=etcd-0=http://etcd-0.etcd:2380,etcd-1=http://etcd-1.etcd:2380,etcd-2=http://etcd-2.etcd:2380
          env: [{name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]
          readinessProbe: {tcpSocket: {port: 2379}, periodSeconds: 1}
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {storageClassName: local, accessModes: [ReadWriteOnce], resources: {requests: {storage: 200Mi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: client}
spec:
  serviceName: client
  replicas: 2
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: client}}
  template:
    metadata: {labels: {app: client}}
    spec:
      nodeSelector: {role: office}
      containers:
        - name: client
          image: client:1
          envFrom: [{configMapRef: {name: settings}}]
          readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
