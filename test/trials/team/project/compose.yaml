name: shop
services:
  web:
    build: .
    command: [apache2, -DFOREGROUND, -f, /etc/apache.conf]
    environment:
      SIGNING_KEY: ${SIGNING_KEY}
      DOMAIN: ${DOMAIN:-wordpress.example.test}
    volumes: ['uploads:/data']
    depends_on:
      mariadb: {condition: service_healthy}
    x-shoal: {domain: '${DOMAIN:-wordpress.example.test}', port: 8080, check: /wp-login.php}
  mariadb:
    image: mariadb
    user: app
    command: [sh, /start]
    configs: [{source: mariadb, target: /start}]
    volumes: ['database:/data']
    healthcheck:
      test: [CMD, mariadb, -h, 127.0.0.1, -u, wordpress, -pexample, -e, SELECT 1]
      interval: 30s
      start_period: 5m
configs:
  mariadb: {file: mariadb.sh}
volumes:
  uploads: {x-shoal: {size: 32Mi, class: '${STORAGE:-replicated}'}}
  database: {x-shoal: {size: 160Mi, class: '${STORAGE:-replicated}'}}
x-shoal: {restore_point: required}
