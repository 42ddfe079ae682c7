#!/bin/bash
# Installs a Portolan agent next to the ECS agent on an ECS container instance. The script targets the ECS-optimised
# Amazon Linux 2 and 2023 images. cloud-init runs it as root at the first boot, after Docker has started and before the
# ECS agent starts. The script is idempotent, and its output is in /var/log/cloud-init-output.log.
#
# Export these variables before the script to configure it (see README.md):
#
#   PORTOLAN_IMAGE       the agent's image, in a registry that this instance can pull from
#   PORTOLAN_JOIN        the members to join, one per line: a query for the servers' tag, or addresses
#   PORTOLAN_NETWORK     host (default) or bridge; bridge uses published ports and is for client agents only
#   PORTOLAN_ARGS        additional agent flags, such as "-datacenter=eu -server -bootstrap-expect=3"
#   PORTOLAN_OPEN_FILES  the open file limit; Docker must have permission to set it
#   ECS_CLUSTER          the ECS cluster that this instance joins
#
# The agent reads any files in /etc/portolan as configuration. Put certificates, keys and tokens there, because every
# process on the instance can read the user data.
set -euo pipefail

: "${PORTOLAN_IMAGE:=portolan}"
: "${PORTOLAN_JOIN:=provider=aws tag_key=portolan tag_value=server}"
: "${PORTOLAN_NETWORK:=host}"
: "${PORTOLAN_ARGS:=}"
: "${PORTOLAN_OPEN_FILES:=65536}"
: "${ECS_CLUSTER:=default}"
: "${DOCKER_SOCKET:=/var/run/docker.sock}"

readonly container=portolan
readonly metadata=http://169.254.169.254/latest
readonly docker_limit_s=120
readonly agent_limit_s=60

log() { echo "portolan: $*"; }
die() {
  log "$*" >&2
  exit 1
}

# Waits until a command succeeds. The arguments are the timeout in seconds, a description and the command.
await() {
  local limit=$1 what=$2
  shift 2
  for ((second = 0; second < limit; second++)); do
    if "$@" >/dev/null 2>&1; then return; fi
    sleep 1
  done
  log "timed out after $limit s waiting for $what"
  return 1
}

# Sets KEY=VALUE in the ECS agent's configuration and replaces any earlier value.
ecs_setting() {
  local key=$1 line="$1=$2" file=/etc/ecs/ecs.config
  grep -qxF "$line" "$file" && return
  sed -i "/^$key=/d" "$file"
  echo "$line" >>"$file"
  log "$file: $line"
}

# Sends a request to the instance metadata service (IMDSv2). The script runs on the host, so the token arrives even with
# the common hop limit of 1.
imds_request() {
  curl -sSf --noproxy '*' --connect-timeout 2 --max-time 5 --retry 5 --retry-connrefused "$@"
}
instance_metadata() {
  imds_request -H "X-aws-ec2-metadata-token: $token" "$metadata/meta-data/$1"
}

case "$PORTOLAN_NETWORK $PORTOLAN_ARGS" in
  'bridge '*' -server'* | 'bridge -server'*) die 'a server requires PORTOLAN_NETWORK=host' ;;
  'host '* | 'bridge '*) ;;
  *) die "invalid PORTOLAN_NETWORK=$PORTOLAN_NETWORK: expected host or bridge" ;;
esac

# 1. Configure the ECS agent: reserve Portolan's ports, and let tasks read their host's address and use IAM roles.
mkdir -p /etc/ecs
touch /etc/ecs/ecs.config
ecs_setting ECS_CLUSTER "$ECS_CLUSTER"
ecs_setting ECS_ENABLE_CONTAINER_METADATA true
ecs_setting ECS_ENABLE_TASK_IAM_ROLE true
ecs_setting ECS_ENABLE_TASK_IAM_ROLE_NETWORK_HOST true
ecs_setting ECS_RESERVED_PORTS '[22,53,2375,2376,51678,51679,8300,8301,8302,8500,8600]'
ecs_setting ECS_RESERVED_PORTS_UDP '[53,8301,8302,8600]'

# 2. Look up the instance's address, region and ID, and the gateway of the Docker bridge.
token=$(imds_request -X PUT -H 'X-aws-ec2-metadata-token-ttl-seconds: 300' "$metadata/api/token") ||
  die 'cannot reach the instance metadata service: run this script on an EC2 instance with HttpEndpoint=enabled'
address=$(instance_metadata local-ipv4)
region=$(instance_metadata placement/region)
name=$(instance_metadata instance-id)
await "$docker_limit_s" 'the Docker daemon' docker info || exit 1
gateway=$(docker network inspect bridge --format '{{(index .IPAM.Config 0).Gateway}}')
# Docker versions before 25 do not report the gateway until the first container has run.
[ -n "$gateway" ] || gateway=$(ip -4 -o address show docker0 | awk '{ sub("/.*", "", $4); print $4; exit }')

# 3. Define the container. Its only privilege is the Docker socket's group, which is equivalent to root access.
run=(
  --name "$container" --restart unless-stopped --stop-timeout 30
  --read-only --cap-drop ALL --security-opt no-new-privileges --ulimit "nofile=$PORTOLAN_OPEN_FILES"
  --group-add "$(stat -c %g "$DOCKER_SOCKET")"
  # A mounted socket file would become stale when the daemon restarts, so its directory is mounted.
  -v "${DOCKER_SOCKET%/*}:/host/run:ro" -e "DOCKER_HOST=unix:///host/run/${DOCKER_SOCKET##*/}"
  -v "$container:/portolan/data"
  -e "AWS_REGION=$region"
)
[ ! -d /etc/portolan ] || run+=(-v /etc/portolan:/portolan/config:ro)
agent=(-registrator -node "$name" -advertise "$address")
if [ "$PORTOLAN_NETWORK" = host ]; then
  run+=(--network host)
  # Containers reach their host at the bridge gateway: HTTP at http://172.17.0.1:8500, and DNS on port 8600.
  agent+=(-client "127.0.0.1 $gateway")
else
  # Gossip is published on all addresses. HTTP and DNS are reachable only from this instance and its containers.
  run+=(
    -p 8301:8301 -p 8301:8301/udp
    -p 127.0.0.1:8500:8500 -p "$gateway:8500:8500"
    -p 127.0.0.1:8600:8600 -p 127.0.0.1:8600:8600/udp
    -p "$gateway:53:8600" -p "$gateway:53:8600/udp"
  )
  agent+=(-client 0.0.0.0)
fi
while IFS= read -r member; do
  [ -z "$member" ] || agent+=(-retry-join "$member")
done <<<"$PORTOLAN_JOIN"
read -r -a more <<<"$PORTOLAN_ARGS"
agent+=(${more[@]+"${more[@]}"})

# 4. Start the container. An existing container is recreated only if its settings have changed.
settings=$(printf '%s\0' "${run[@]}" "$PORTOLAN_IMAGE" "${agent[@]}" | sha256sum | cut -d ' ' -f 1)
running=$(docker container inspect --format '{{index .Config.Labels "user-data.settings"}}' "$container" 2>/dev/null || true)
if [ "$running" = "$settings" ]; then
  log 'the settings are unchanged; keeping the existing container'
  docker start "$container" >/dev/null
else
  if docker container inspect "$container" >/dev/null 2>&1; then
    log 'the settings have changed; recreating the container'
    docker stop "$container" >/dev/null
    docker rm "$container" >/dev/null
  fi
  docker run -d --label "user-data.settings=$settings" "${run[@]}" "$PORTOLAN_IMAGE" agent "${agent[@]}" >/dev/null
fi
is_healthy() { docker exec "$container" portolan health; }
# Succeeds if the agent responds, or if it has restarted so often that further waiting is pointless.
is_healthy_or_crashing() { is_healthy || [ "$(docker container inspect --format '{{.RestartCount}}' "$container")" -gt 2 ]; }
if ! await "$agent_limit_s" 'the agent' is_healthy_or_crashing || ! is_healthy >/dev/null; then
  docker logs --tail 50 "$container" >&2
  exit 1
fi
log "started node $name at $address (image $PORTOLAN_IMAGE, network $PORTOLAN_NETWORK)"
