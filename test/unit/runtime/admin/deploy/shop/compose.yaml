# The source of config.yaml. To renew that: docker compose config | sed "s|$PWD|/shop|" > config.yaml
name: my_shop
services:
  web:
    build: .
    command: sh -c 'echo $$HOME $$(date) $$$$'
    environment: {DATABASE: "postgres://shop_db/shop", PRICE: "5$$", UNSET: }
    ports: ["80:8080", "9090:9090/udp", "127.0.0.1:9229:9229"]
    x-shoal: {domain: [shop.example.com, www.example.com], port: 8080}
    deploy: {replicas: 2, resources: {limits: {cpus: "0.5", memory: 128M}}}
    volumes: ["./conf:/etc/shop:ro"]
    configs: [{source: motd, target: /etc/motd}]
    networks: [front, back]
    depends_on:
      migrate: {condition: service_completed_successfully}
  migrate:
    image: migrate:1
    restart: on-failure:2
    networks: [back]
    depends_on:
      shop_db: {condition: service_healthy}
  shop_db:
    image: postgres:18
    container_name: database
    user: "999:999"
    secrets: [password]
    shm_size: 256m
    stop_grace_period: 1m30s
    volumes: ["db_data:/var/lib/postgresql"]
    healthcheck: {test: pg_isready, interval: 5s, timeout: 2s, retries: 4, start_period: 1m}
    logging: {driver: local}
    networks: [back]
  proxy:
    image: nginx:1
    networks: [front]
networks: {front: , back: {internal: true}}
volumes:
  db_data: {x-shoal: {size: 10Gi}}
secrets:
  password: {environment: PASSWORD}
configs:
  motd: {content: "costs $$5"}
