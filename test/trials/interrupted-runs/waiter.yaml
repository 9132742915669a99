apiVersion: v1
kind: Pod
metadata: {name: waiter}
spec:
  containers:
    - name: main
      image: busybox:1
      command: [sh, -c, 'echo waiting; until [ -e /host/finish ]; do sleep 1; done; echo finishing; sleep 9999']
      volumeMounts: [{name: host, mountPath: /host}]
  volumes: [{name: host, hostPath: {path: /tmp}}]
