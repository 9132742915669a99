services:
  web:
    build: .
    environment:
      PGHOST: db
      PGUSER: postgres
      PGPASSWORD: example
    depends_on:
      db: {condition: service_healthy}
    x-shoal: {domain: guestbook.example.test, port: 8080}
  db:
    image: postgres
    environment:
      POSTGRES_PASSWORD: example
    volumes: ['data:/var/lib/postgresql/data']
    healthcheck:
      test: [CMD, pg_isready, -U, postgres]
      interval: 10s
volumes:
  data:
    x-shoal: {size: 256Mi}
