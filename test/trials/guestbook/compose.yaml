services:
  web:
    build: .
    # With two replicas, one connection pool survives the loss of the database's host.
    deploy: {replicas: 2}
    depends_on:
      db: {condition: service_healthy}
    x-shoal: {domain: guestbook.example.test, port: 8080}
  db:
    image: postgres
    environment:
      POSTGRES_PASSWORD: example
      # Use a subfolder: PostgreSQL syncs all of PGDATA when it recovers, and the site's files must stay unsynced.
      PGDATA: /var/lib/postgresql/data/main
    # Stop with SIGINT, as the official image does. After SIGTERM, PostgreSQL would wait for its clients to disconnect.
    stop_signal: SIGINT
    volumes: ['data:/var/lib/postgresql/data']
    healthcheck:
      test: [CMD, pg_isready, -U, postgres]
      interval: 10s
volumes:
  data:
    x-shoal: {size: 256Mi}
