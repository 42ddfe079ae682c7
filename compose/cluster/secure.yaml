# Adds gossip encryption, TLS and ACLs to the cluster in compose.yaml. Run these commands in this directory:
#
#   export COMPOSE_FILE=compose.yaml:secure.yaml
#   docker compose up -d --build --wait
#   docker compose exec client portolan wait shop
#   curl -s 'localhost:8500/v1/health/service/shop?passing'
#   export CONSUL_HTTP_TOKEN="$(docker compose run --rm -T init cat /secrets/admin.token)"
#   docker compose exec -e CONSUL_HTTP_TOKEN client portolan operator raft list-peers
#
# Every shell that runs Compose here needs COMPOSE_FILE, unless you put it into .env.
# Lookups need no token. `docker compose down -v` deletes the secrets together with the data.
x-server: &server
  depends_on: &initialized { init: { condition: service_completed_successfully } }
  environment:
    PORTOLAN_CLUSTER_SECRET_FILE: /secret/server.secret
  volumes: ["server-secret:/secret:ro"]

services:
  # Creates the secrets at the first start. Each kind of agent gets a volume that holds only its own secret.
  init:
    image: portolan
    pull_policy: never # The service `client` builds the image.
    user: "0:0" # New volumes belong to root.
    read_only: true
    cap_drop: [ALL]
    cap_add: [CHOWN]
    security_opt: ["no-new-privileges:true"]
    network_mode: none
    healthcheck: { disable: true }
    labels:
      SERVICE_IGNORE: "yes"
    entrypoint: []
    command:
      - sh
      - -ec
      - |
        [ -e /secrets/server.secret ] || portolan cluster init /secrets
        for kind in server host; do
          [ ! -e "/$$kind/$$kind.secret" ] || continue
          cp "/secrets/$$kind.secret" "/$$kind/$$kind.secret"
          chown 8500:8500 "/$$kind/$$kind.secret"
        done
    volumes: ["secrets:/secrets", "server-secret:/server", "host-secret:/host"]

  server-1: *server
  server-2: *server
  server-3: *server

  client:
    depends_on: *initialized
    environment:
      PORTOLAN_CLUSTER_SECRET_FILE: /secret/host.secret
    volumes: ["host-secret:/secret:ro"]

volumes:
  secrets:
  server-secret:
  host-secret:
