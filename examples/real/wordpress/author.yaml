apiVersion: v1
kind: Pod
metadata: {name: author}
spec:
  nodeSelector: {role: office}
  tolerations: [{key: office}]
  containers:
    - name: author
      image: author:1
      # The scenario's clock starts with the first post.
      startupProbe:
        exec: {command: [node, -e, "fs.statSync('/notes/acknowledged')"]}
        periodSeconds: 3
        timeoutSeconds: 10
        failureThreshold: 300
      volumeMounts: [{name: notes, mountPath: /notes}]
  volumes: [{name: notes, emptyDir: {}}]
