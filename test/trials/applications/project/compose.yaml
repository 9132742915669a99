# Each program runs with its defaults for syncing, except that Gitea's SQLite syncs every commit.
name: applications
services:
  wordpress:
    image: wordpress
    command: [apache2, -DFOREGROUND, -f, /etc/apache.conf]
    environment: {PHPRC: /etc/php.ini}
    configs:
      - {source: apache, target: /etc/apache.conf}
      - {source: php, target: /etc/php.ini}
      - {source: wordpress, target: /usr/share/wordpress/wp-config.php}
    volumes: ['uploads:/data']
    depends_on:
      mariadb: {condition: service_healthy}
    x-shoal: {domain: wordpress.example.test, port: 8080}
  mariadb:
    image: mariadb
    user: app
    command: [sh, /start]
    configs: [{source: mariadb, target: /start}]
    volumes: ['database:/data']
    healthcheck:
      test: [CMD, mariadb, -h, 127.0.0.1, -u, wordpress, -pexample, -e, SELECT 1]
      interval: 10s
      start_period: 5m
  gitea:
    image: gitea
    user: app
    command: [sh, /start]
    environment: {GITEA_WORK_DIR: /data}
    configs: [{source: gitea, target: /start}]
    volumes: ['forge:/data']
    x-shoal: {domain: gitea.example.test, port: 3000}
configs:
  apache: {file: apache.conf}
  php: {file: php.ini}
  wordpress: {file: wp-config.php}
  mariadb: {file: mariadb.sh}
  gitea: {file: gitea.sh}
volumes:
  uploads: {x-shoal: {size: 256Mi}}
  database: {x-shoal: {size: 256Mi}}
  forge: {x-shoal: {size: 256Mi}}
