name: my_shop
services:
  migrate:
    depends_on:
      shop_db:
        condition: service_healthy
        required: true
    image: migrate:1
    networks:
      back: null
    restart: on-failure:2
  proxy:
    image: nginx:1
    networks:
      front: null
  shop_db:
    container_name: database
    healthcheck:
      test:
        - CMD-SHELL
        - pg_isready
      timeout: 2s
      interval: 5s
      retries: 4
      start_period: 1m0s
    image: postgres:18
    logging:
      driver: local
    networks:
      back: null
    secrets:
      - source: password
        target: /run/secrets/password
    shm_size: "268435456"
    stop_grace_period: 1m30s
    user: 999:999
    volumes:
      - type: volume
        source: db_data
        target: /var/lib/postgresql
        volume: {}
  web:
    build:
      context: /shop
      dockerfile: Dockerfile
    command:
      - sh
      - -c
      - echo $$HOME $$(date) $$$$
    configs:
      - source: motd
        target: /etc/motd
    depends_on:
      migrate:
        condition: service_completed_successfully
        required: true
    deploy:
      replicas: 2
      resources:
        limits:
          cpus: 0.5
          memory: "134217728"
    environment:
      DATABASE: postgres://shop_db/shop
      PRICE: 5$$
      UNSET: null
    networks:
      back: null
      front: null
    ports:
      - mode: ingress
        target: 8080
        published: "80"
        protocol: tcp
      - mode: ingress
        target: 9090
        published: "9090"
        protocol: udp
      - mode: ingress
        host_ip: 127.0.0.1
        target: 9229
        published: "9229"
        protocol: tcp
    volumes:
      - type: bind
        source: /shop/conf
        target: /etc/shop
        read_only: true
        bind:
          create_host_path: true
    x-shoal:
      domain:
        - shop.example.com
        - www.example.com
      port: 8080
networks:
  back:
    name: my_shop_back
    internal: true
  front:
    name: my_shop_front
volumes:
  db_data:
    name: my_shop_db_data
    x-shoal:
      size: 10Gi
secrets:
  password:
    name: my_shop_password
    environment: PASSWORD
configs:
  motd:
    name: my_shop_motd
    content: costs $$5
