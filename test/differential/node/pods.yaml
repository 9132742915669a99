# The pods that both nodes run. Containers without a command sleep.
metadata: { name: plain }
spec:
  containers: [{ name: main }]
---
metadata:
  name: full
  labels: { app: full }
  annotations: { example.com/note: kept }
spec:
  hostname: host
  subdomain: group
  dnsConfig: { options: [{ name: edns0 }] }
  securityContext:
    runAsUser: 1000
    runAsGroup: 2000
    fsGroup: 3000
    supplementalGroups: [4000]
    seccompProfile: { type: RuntimeDefault }
    sysctls: [{ name: kernel.shm_rmid_forced, value: '1' }]
  volumes:
    - { name: scratch, emptyDir: {} }
    - { name: memory, emptyDir: { medium: Memory, sizeLimit: 8Mi } }
    - { name: facts, downwardAPI: { items: [{ path: name, fieldRef: { fieldPath: metadata.name } }] } }
  containers:
    - name: main
      command: [sleep]
      args: [$(SECONDS)]
      workingDir: /tmp
      env: [{ name: SECONDS, value: '3600' }]
      ports: [{ containerPort: 80, hostPort: 18080 }]
      resources: { requests: { cpu: 100m, memory: 16Mi }, limits: { cpu: 500m, memory: 64Mi } }
      readinessProbe: { exec: { command: [echo] } }
      terminationMessagePolicy: FallbackToLogsOnError
      securityContext:
        readOnlyRootFilesystem: true
        allowPrivilegeEscalation: false
        capabilities: { drop: [ALL], add: [NET_BIND_SERVICE] }
      volumeMounts:
        - { name: scratch, mountPath: /scratch }
        - { name: scratch, mountPath: /part, subPath: part, readOnly: true }
        - { name: memory, mountPath: /memory }
        - { name: facts, mountPath: /facts }
---
metadata: { name: guaranteed }
spec:
  shareProcessNamespace: true
  containers:
    - { name: main, stdin: true, stdinOnce: true, tty: true, resources: { limits: { cpu: 200m, memory: 32Mi } } }
---
metadata: { name: host }
spec:
  hostNetwork: true
  hostPID: true
  hostIPC: true
  containers: [{ name: main, securityContext: { privileged: true } }]
---
# This pod fails once. Its second run logs a long line, a line on stderr and a line without a newline, and succeeds.
metadata: { name: talker }
spec:
  restartPolicy: OnFailure
  volumes: [{ name: scratch, emptyDir: {} }]
  containers:
    - name: main
      volumeMounts: [{ name: scratch, mountPath: /scratch }]
      command:
        - sh
        - -c
        - |
          [ -e /scratch/ran ] || { echo >/scratch/ran; echo first run; exit 1; }
          printf '%020000d\n' 0
          for n in $(seq 40); do echo $n; usleep 100000; done
          echo error >&2; sleep 1; printf last
---
metadata: { name: unscheduled }
spec:
  nodeSelector: { nowhere: 'true' }
  containers: [{ name: main }, { name: other }]
---
metadata: { name: waiting }
spec:
  containers: [{ name: main, image: 'localhost/absent:1' }]
---
metadata: { name: restarted }
spec:
  volumes: [{ name: scratch, emptyDir: {} }]
  containers:
    - name: main
      volumeMounts: [{ name: scratch, mountPath: /scratch }]
      command: [sh, -c, '[ -e /scratch/ran ] || exec mkdir -v /scratch/ran; echo second run; sleep 3600']
