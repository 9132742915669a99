# Every key that the translation claims to handle, as `docker compose config` prints it. No value is a default.
services:
  web:
    platform: linux/arm64
    pull_policy: daily
    logging: {driver: syslog}
    attach: false
    develop: {watch: [{path: .}]}
    entrypoint: [serve]
    command: [quickly]
    environment: {A: b}
    working_dir: /www
    user: '5'
    group_add: ['6']
    labels: {a: b}
    annotations: {c: d}
    restart: always
    scale: 2
    depends_on:
      db: {condition: service_started, restart: true, required: false, a_future_key: 1}
    healthcheck: {test: [CMD, check], interval: 5s, timeout: 4s, retries: 7, start_period: 9s, start_interval: 2s}
    stop_grace_period: 3s
    stop_signal: SIGINT
    post_start: [{command: [hello]}]
    pre_stop: [{command: [bye]}]
    expose: ['81']
    links: ['db:store']
    container_name: front
    hostname: www
    extra_hosts: [a=192.0.2.1]
    dns_search: [example.com]
    dns_opt: [use-vc]
    tmpfs: [/tmp]
    shm_size: '1024'
    secrets: [{source: key, target: /key, uid: '7', gid: '8', mode: '0440'}, {source: token}, {source: theirs}]
    configs: [{source: motd, target: /hi, uid: '7', gid: '8', mode: '0440'}, {source: site}, {source: flag}, {source: ours}]
    cpus: 1
    cpu_shares: 512
    pids_limit: 100
    ulimits: {nofile: 2048}
    mem_limit: '9000000'
    mem_reservation: '8000000'
    privileged: true
    read_only: true
    cap_add: [NET_ADMIN]
    cap_drop: [CHOWN]
    security_opt: [no-new-privileges]
    sysctls: {net.core.somaxconn: 9}
    init: true
    ipc: host
    stdin_open: true
    tty: true
    networks: {inner: {aliases: [shop]}}
    ports:
      - {target: 53, published: '53', protocol: udp, mode: host, name: dns, app_protocol: dns}
      - {target: 90, published: '90', host_ip: 127.0.0.1}
    volumes:
      - {type: tmpfs, target: /run, tmpfs: {size: 1024}}
      - {type: volume, source: media, target: /media, read_only: true, consistency: cached, volume: {subpath: a}}
      - {type: bind, source: /shop/key, target: /copy, bind: {create_host_path: false}}
  db:
    pid: host
    logging: {options: {mode: non-blocking}}
    healthcheck: {disable: true}
    devices: [/dev/kvm]
    networks: {outer: null}
    volumes:
      - {type: volume, source: data, target: /data, volume: {nocopy: true}}
      - {type: volume, source: old, target: /old}
      - {type: bind, source: /mnt, target: /mnt, bind: {propagation: rslave, selinux: z}}
    deploy:
      replicas: 3
      endpoint_mode: dnsrr
      labels: {traefik.enable: 'true', traefik.http.routers.site.rule: 'Host(`labels.example.com`)', traefik.http.services.site.loadbalancer.server.port: '81'}
      placement: {constraints: [node.hostname==a]}
      restart_policy: {condition: on-failure, max_attempts: 2}
      update_config: {order: stop-first, parallelism: 2, failure_action: rollback, monitor: 30s}
      resources: {limits: {cpus: 2, memory: '9000000', pids: 50}, reservations: {cpus: 1, memory: '8000000'}}
  task:
    network_mode: none
    healthcheck: {test: [CMD, check]}
    deploy: {mode: replicated-job, update_config: {order: start-first}}
  model:
    gpus: [{count: 2}]
    deploy: {placement: {max_replicas_per_node: 1}, resources: {reservations: {devices: [{device_ids: [amd.com/gpu=0], driver: cdi}]}}}
  vision: {runtime: nvidia, environment: {NVIDIA_VISIBLE_DEVICES: '1'}}
networks:
  inner: {internal: true, attachable: true, labels: {a: b}}
  outer: {external: true}
volumes:
  data: {name: rows, labels: {a: b}}
  old: {external: true}
  media: {driver_opts: {type: nfs, o: addr=192.0.2.1, device: ':/media'}}
secrets:
  key: {file: /shop/key, labels: {a: b}}
  token: {environment: TOKEN}
  theirs: {external: true, name: other}
configs:
  motd: {content: hello, labels: {a: b}}
  site: {file: /shop/key}
  flag: {environment: TOKEN}
  ours: {external: true, name: another}
