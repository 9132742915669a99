apiVersion: apps/v1
kind: StatefulSet
metadata: {name: writer}
spec:
  selector: {matchLabels: {app: writer}}
  template:
    metadata: {labels: {app: writer}}
    spec:
      containers:
        - name: main
          image: busybox:1
          command:
            - sh
            - -c
            - |
              if [ -s /data/mark ]; then echo found its data; else echo 1 >/data/mark; sync -f /data; echo first start; fi
              while echo 1 >>/data/log; do echo 1 >>/host/written-by-a-pod; sleep 0.2; done
          volumeMounts: [{name: data, mountPath: /data}, {name: host, mountPath: /host}]
      volumes: [{name: host, hostPath: {path: /etc}}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {storageClassName: replicated, accessModes: [ReadWriteOnce], resources: {requests: {storage: 64Mi}}}
