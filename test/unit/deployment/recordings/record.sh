#!/usr/bin/env bash
# Stores what the installed Compose prints for compose.yaml, in the file VERSION.txt. Run it on a disposable Docker host
# that has the image busybox. Usage: record.sh VERSION
set -euo pipefail
cd "$(dirname "$0")"
exec >"$1.txt"

dry_run() {
  echo "### $1"
  docker compose --dry-run --ansi never --progress plain up --no-start --no-deps --no-build --pull never "${@:2}" 2>&1 || true
}

echo '### config'
docker compose config
for service in db web; do docker compose --progress quiet up --detach --no-deps "$service"; done
dry_run 'unchanged db' db
dry_run 'unchanged web' web
dry_run 'unchanged db web' db web
VERSION=2 dry_run 'new version' web
REPLICAS=1 dry_run 'fewer replicas' web
MTU=1400 dry_run 'changed network' web
TIER=fast dry_run 'changed volume' db
docker compose --progress quiet stop
docker network rm shop_default >&2
dry_run 'missing network' db
docker compose --progress quiet down --volumes
