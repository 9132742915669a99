# Three programs that rewrite their data, each on a local claim.
name: stores
services:
  db:
    image: postgres
    environment: {POSTGRES_PASSWORD: example, PGDATA: /var/lib/postgresql/data/main}
    stop_signal: SIGINT
    volumes: ['db:/var/lib/postgresql/data']
  valkey:
    image: stores
    command: >-
      valkey-server --dir /data --appendonly yes --auto-aof-rewrite-percentage 0 --save ''
      --rdbcompression no --enable-debug-command local
    volumes: ['valkey:/data']
  etcd:
    image: stores
    command: etcd --data-dir /data/etcd --log-level error
    volumes: ['etcd:/data']
volumes:
  db: &local {x-shoal: {class: local, size: 256Mi}}
  valkey: *local
  etcd: *local
