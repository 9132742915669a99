# A Redis primary on the node `edge` and two replicas on `office`, each with a Sentinel, and a client on both nodes.
# Each scenario adds the ConfigMap `settings`.
apiVersion: v1
kind: ConfigMap
metadata: {name: redis}
data:
  redis.conf: |
    dir /data
    protected-mode no
    appendonly yes
    repl-diskless-sync-delay 0
  sentinel.conf: |
    sentinel resolve-hostnames yes
    sentinel monitor example primary-0.redis 6379 2
    sentinel down-after-milliseconds example 2000
    sentinel failover-timeout example 3000
  # A Sentinel asks the primary for its replicas only every ten seconds, so it first waits for them.
  sentinel.sh: |
    if [ ! -f /data/sentinel.conf ]; then
      until [ "$(redis-cli -h primary-0.redis info replication | grep -c state=online)" = 2 ]; do sleep 0.5; done
      cat /config/sentinel.conf >/data/sentinel.conf
    fi
    exec redis-server /data/sentinel.conf --sentinel
---
apiVersion: v1
kind: Service
metadata: {name: redis}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: redis}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: primary}
spec:
  serviceName: redis
  replicas: 1
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: redis, role: primary}}
  template:
    metadata: {labels: {app: redis, role: primary}}
    spec:
      nodeSelector: {role: edge}
      securityContext: {runAsUser: 999, runAsGroup: 999, fsGroup: 999}
      containers:
        - name: redis
          image: redis:8.8.0
          command: [redis-server, /config/redis.conf]
          volumeMounts: &mounts [{name: data, mountPath: /data}, {name: config, mountPath: /config}]
        - name: sentinel
          image: redis:8.8.0
          command: [sh, /config/sentinel.sh]
          readinessProbe: {tcpSocket: {port: 26379}, periodSeconds: 1}
          volumeMounts: *mounts
      volumes: [{name: config, configMap: {name: redis}}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {storageClassName: local, accessModes: [ReadWriteOnce], resources: {requests: {storage: 100Mi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: replica}
spec:
  serviceName: redis
  replicas: 2
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: redis, role: replica}}
  template:
    metadata: {labels: {app: redis, role: replica}}
    spec:
      nodeSelector: {role: office}
      securityContext: {runAsUser: 999, runAsGroup: 999, fsGroup: 999}
      containers:
        - name: redis
          image: redis:8.8.0
          command: [redis-server, /config/redis.conf, --replicaof, primary-0.redis, '6379']
          volumeMounts: &mounts [{name: data, mountPath: /data}, {name: config, mountPath: /config}]
        - name: sentinel
          image: redis:8.8.0
          command: [sh, /config/sentinel.sh]
          readinessProbe: {tcpSocket: {port: 26379}, periodSeconds: 1}
          volumeMounts: *mounts
      volumes: [{name: config, configMap: {name: redis}}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {storageClassName: local, accessModes: [ReadWriteOnce], resources: {requests: {storage: 100Mi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: edge-client}
spec:
  nodeSelector: {role: edge}
  containers:
    - name: client
      image: client:1
      env: [{name: SENTINEL, value: primary-0.redis}]
      envFrom: [{configMapRef: {name: settings}}]
      readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
---
apiVersion: v1
kind: Pod
metadata: {name: office-client}
spec:
  nodeSelector: {role: office}
  containers:
    - name: client
      image: client:1
      env: [{name: SENTINEL, value: replica-0.redis}]
      envFrom: [{configMapRef: {name: settings}}]
      readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
