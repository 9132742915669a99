# One PostgreSQL server, and psql as its client. Each scenario adds the ConfigMap `settings`.
apiVersion: v1
kind: Service
metadata: {name: postgres}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: postgres}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: postgres}
spec:
  serviceName: postgres
  selector: {matchLabels: {app: postgres}}
  template:
    metadata: {labels: {app: postgres}}
    spec:
      nodeSelector: {role: server}
      securityContext: {runAsUser: 999, runAsGroup: 999, fsGroup: 999, fsGroupChangePolicy: OnRootMismatch}
      containers:
        - name: postgres
          image: postgres:18.6
          envFrom: [{configMapRef: {name: settings}}]
          env: [{name: PGDATA, value: /data/postgres}]
          command:
            - sh
            - -ec
            - |
              if [ ! -d $PGDATA ]; then
                initdb --no-locale --auth=trust --no-sync --no-instructions
                echo 'host all all all trust' >>$PGDATA/pg_hba.conf
                sync -f $PGDATA
              fi
              exec postgres -c 'listen_addresses=*' $OPTIONS
          readinessProbe: {tcpSocket: {port: 5432}, periodSeconds: 1}
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {storageClassName: local, accessModes: [ReadWriteOnce], resources: {requests: {storage: 200Mi}}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: client}
data:
  # psql prints a row only once its transaction has committed. The ids are random, because a lost serial would be reused.
  write.sql: |
    create table if not exists writes (id uuid default gen_random_uuid());
    \! touch /tmp/started
    insert into writes default values returning 'acknowledged ' || id \watch 0.01
  read.sql: |
    insert into writes default values;
    select 'found ' || id from writes;
    \echo end of list
  run.sh: |
    server='host=postgres user=postgres connect_timeout=2 tcp_user_timeout=2000 keepalives_idle=1 keepalives_interval=1'
    until psql "$server" --quiet --no-align --tuples-only -v ON_ERROR_STOP=1 -f "/client/$1"; do sleep 0.5; done
---
apiVersion: v1
kind: Pod
metadata: {name: client}
spec:
  nodeSelector: {role: office}
  containers:
    - name: client
      image: postgres:18.6
      command: [sh, /client/run.sh, write.sql]
      startupProbe: {exec: {command: [test, -f, /tmp/started]}, periodSeconds: 1, failureThreshold: 120}
      volumeMounts: [{name: client, mountPath: /client}]
  volumes: [{name: client, configMap: {name: client}}]
