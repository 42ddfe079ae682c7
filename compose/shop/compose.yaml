# The application of docs/tutorial-cluster.md. `deploy/cluster.sh deploy` runs each service on the hosts in its x-hosts,
# and `docker compose up` runs all of them on one machine.
name: shop

x-database-client: &database-client
  image: postgres:17
  dns: 172.17.0.1 # The agent resolves `db` to this project's service, on whichever host it runs.
  environment: { PGHOST: db, PGUSER: postgres, PGPASSWORD: "${DB_PASSWORD:-example}" }
  tmpfs: /var/lib/postgresql/data # The image declares a volume, which a client does not need.
  init: true

services:
  proxy:
    x-hosts: 10.0.0.11
    image: nginx:stable-alpine
    restart: unless-stopped
    dns: 172.17.0.1
    ports: ["8080:80"]
    configs: [{ source: proxy, target: /etc/nginx/conf.d/default.conf }]
    depends_on: [web]
    labels: { SERVICE_NAME: shop-proxy, SERVICE_CHECK_TCP: "true", SERVICE_CHECK_INTERVAL: 2s }

  web:
    x-hosts: 10.0.0.12, 10.0.0.13
    image: nginx:${WEB_VERSION:-1.28}-alpine
    restart: unless-stopped
    depends_on:
      migrate: { condition: service_completed_successfully }
    labels: { SERVICE_CLUSTER_PORTS: "80", SERVICE_CHECK_HTTP: /, SERVICE_CHECK_INTERVAL: 2s }

  worker:
    <<: *database-client
    x-hosts: 10.0.0.11
    restart: unless-stopped
    command: [sh, -c, "while :; do psql -qc 'INSERT INTO heartbeats DEFAULT VALUES'; sleep 10; done"]
    depends_on:
      db: { condition: service_healthy }
      migrate: { condition: service_completed_successfully }

  migrate:
    <<: *database-client
    x-hosts: 10.0.0.11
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
    labels: { SERVICE_CLUSTER_PORTS: "5432" }

configs:
  proxy:
    # With a variable in proxy_pass, nginx looks the name up again instead of remembering its address.
    content: |
      server {
        listen 80;
        resolver 127.0.0.11 valid=1s ipv6=off;
        set $$upstream web;
        location / { proxy_pass http://$$upstream; }
      }

volumes:
  data:
