# Three NATS servers with JetStream, and a client. Each scenario adds the ConfigMap `settings`.
apiVersion: v1
kind: ConfigMap
metadata: {name: nats}
data:
  nats.conf: |
    server_name: $POD
    jetstream {
      store_dir: /data
      max_file_store: 100MB
      include settings.conf
    }
    cluster {
      name: example
      port: 6222
      routes: ["nats://nats-0.nats:6222", "nats://nats-1.nats:6222", "nats://nats-2.nats:6222"]
    }
---
apiVersion: v1
kind: Service
metadata: {name: nats}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: nats}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: nats}
spec:
  serviceName: nats
  replicas: 3
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: nats}}
  template:
    metadata: {labels: {app: nats}}
    spec:
      nodeSelector: {role: server}
      containers:
        - name: nats
          image: nats:2.12.1
          args: [--config, /etc/nats/nats.conf]
          env: [{name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]
          readinessProbe: {tcpSocket: {port: 4222}, periodSeconds: 1}
          volumeMounts: [{name: data, mountPath: /data}, {name: config, mountPath: /etc/nats}]
      volumes:
        - {name: config, projected: {sources: [{configMap: {name: nats}}, {configMap: {name: settings}}]}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {storageClassName: local, accessModes: [ReadWriteOnce], resources: {requests: {storage: 100Mi}}}
---
apiVersion: v1
kind: Service
metadata: {name: client}
spec:
  clusterIP: None
  selector: {app: client}
---
apiVersion: v1
kind: Pod
metadata: {name: client, labels: {app: client}}
spec:
  nodeSelector: {role: office}
  containers:
    - name: client
      image: client:1
      readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
---
# Syncs the servers' disk once the client has created the stream. A power cut could otherwise undo the whole stream.
apiVersion: batch/v1
kind: Job
metadata: {name: flush}
spec:
  template:
    spec:
      restartPolicy: Never
      nodeSelector: {role: server}
      containers:
        - name: flush
          image: busybox
          command: [sh, -c, 'until nc client 8080 </dev/null; do sleep 0.5; done; sync -f /data']
          volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: data-nats-0}}]
