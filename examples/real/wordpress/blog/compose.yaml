name: blog
services:
  wordpress:
    image: wordpress:6
    restart: always
    ports: ['8080:80']
    environment:
      WORDPRESS_DB_HOST: db
      WORDPRESS_DB_NAME: wordpress
      WORDPRESS_DB_USER: wordpress
      WORDPRESS_DB_PASSWORD: ${PASSWORD:-example}
    volumes: ['site:/var/www/html']
    depends_on:
      db: {condition: service_healthy}
  db:
    image: mariadb:10.11
    restart: always
    environment:
      MARIADB_DATABASE: wordpress
      MARIADB_USER: wordpress
      MARIADB_PASSWORD: ${PASSWORD:-example}
      MARIADB_RANDOM_ROOT_PASSWORD: '1'
    volumes: ['database:/var/lib/mysql']
    healthcheck:
      test: [CMD, healthcheck.sh, --connect, --innodb_initialized]
      interval: 10s
      start_period: 2m
volumes:
  site: {x-shoal: {size: 384Mi}}
  database: {x-shoal: {size: 384Mi}}
