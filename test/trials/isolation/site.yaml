# The neighbour, which sets no limits. It shares one machine with the careless project.
name: site
x-here: &here {placement: {constraints: [node.hostname == host-1]}}
services:
  web:
    image: postgres
    entrypoint: [httpd, -f, -p, '8080', -h, /www]
    environment: {PGHOST: db, PGUSER: postgres, PGPASSWORD: example}
    configs: [{source: rows, target: /www/cgi-bin/rows, mode: 0555}]
    ports: ['9080:8080']
    deploy: *here
    depends_on:
      db: {condition: service_healthy}
    x-shoal: {domain: site.example.test, port: 8080}
  db:
    image: postgres
    environment: {POSTGRES_PASSWORD: example, PGDATA: /var/lib/postgresql/data/main}
    stop_signal: SIGINT
    volumes: ['data:/var/lib/postgresql/data']
    deploy: *here
    healthcheck: {test: [CMD, pg_isready, -U, postgres], interval: 10s}
configs:
  rows: {file: ../guestbook/rows.sh}
volumes:
  data: {x-shoal: {class: local, size: 256Mi}}
