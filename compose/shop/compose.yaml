# The application of docs/optional/hosts.md. `portolan deploy` spreads it over three hosts, and
# `docker compose up` runs it on one machine.
name: shop
x-portolan: { hosts: 10.0.0.11 } # A service without x-hosts runs here.

x-database-client: &database-client
  image: postgres:17
  environment: { PGHOST: db, PGUSER: postgres, PGPASSWORD: "${DB_PASSWORD:-example}" }
  tmpfs: /var/lib/postgresql/data # The image declares a volume, which a client does not need.
  init: true

services:
  proxy:
    image: nginx:stable-alpine
    restart: unless-stopped
    ports: ["8080:80"]
    volumes: [./proxy.conf:/etc/nginx/conf.d/default.conf:ro]
    depends_on: [web]
    labels: { SERVICE_CHECK_TCP: "true", SERVICE_CHECK_INTERVAL: 2s }

  web:
    x-hosts: 10.0.0.12, 10.0.0.13
    image: nginx:${WEB_VERSION:-1.28}-alpine
    restart: unless-stopped
    depends_on:
      migrate: { condition: service_completed_successfully }
    labels: { SERVICE_CHECK_HTTP: /, SERVICE_CHECK_INTERVAL: 2s }

  worker:
    <<: *database-client
    restart: unless-stopped
    command: [sh, -c, "while :; do psql -qc 'INSERT INTO heartbeats DEFAULT VALUES'; sleep 10; done"]
    depends_on:
      db: { condition: service_healthy }
      migrate: { condition: service_completed_successfully }

  migrate:
    <<: *database-client
    command: [psql, -c, "CREATE TABLE IF NOT EXISTS heartbeats (at timestamptz DEFAULT now())"]
    depends_on:
      db: { condition: service_healthy }

  db:
    x-hosts: 10.0.0.13
    image: postgres:17
    restart: unless-stopped
    environment: { POSTGRES_PASSWORD: "${DB_PASSWORD:-example}" }
    volumes: [data:/var/lib/postgresql/data]
    healthcheck: { test: [CMD, pg_isready, -h, 127.0.0.1, -U, postgres], interval: 5s, start_period: 1m }

volumes:
  data:
