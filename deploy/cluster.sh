#!/usr/bin/env bash
# Manages a cluster of compose/host agents from a workstation. docs/guides/workstation.md describes the commands.
# The script avoids the features that Bash 3.2 lacks, because macOS ships that version.
set -euo pipefail
# The Docker CLI can exit with code 0 when it is interrupted, and Bash would then continue with the next step.
trap 'exit 130' INT

usage() {
  cat <<'END'
Usage: cluster.sh COMMAND [ARGUMENT...]

  setup HOST...                   Create a cluster with 1, 3 or 5 servers
  add HOST [SECRET]               Add a host. SECRET is host (default), server or an invitation's name
  upgrade [HOST...]               Replace the agents one at a time, and apply changed settings
  retire HOST                     Take a host out of the cluster, and uninstall its agent
  uninstall HOST                  Remove a host's agent, data, secret and rules without leaving the cluster
  rollout FILE SERVICE [HOST...]  Deploy a Compose service, one host at a time
  backup FILE                     Save a snapshot of the cluster's data. A failure leaves the file as it was
  rotate deploy|viewer            Replace a token, and revoke the previous one
  cli [-host=HOST] ARGUMENT...    Run a portolan command, by default on the first host

HOST is an SSH destination, such as 10.0.0.11 or admin@10.0.0.11. Environment variables:

  PORTOLAN_CLUSTER_DIR   The directory of the secrets and of the list of hosts (~/cluster)
  PORTOLAN_IMAGE         A local image to install instead of a build of this clone
  PORTOLAN_TIMEOUT       The seconds to wait for a new agent or container (120)
  PORTOLAN_DRAIN_WAIT    The seconds for requests to finish before a container or host is removed (10)
END
}

repository=$(cd "$(dirname "$0")/.." && pwd)
directory=${PORTOLAN_CLUSTER_DIR:-$HOME/cluster}
# Each line has a host and the name of its secret.
inventory=$directory/hosts
image=${PORTOLAN_IMAGE:-portolan}
timeout_s=${PORTOLAN_TIMEOUT:-120}
drain_wait_s=${PORTOLAN_DRAIN_WAIT:-10}
built_architecture=''

say() { echo "==> $*" >&2; }
die() {
  echo "cluster.sh: $*" >&2
  exit 1
}

# Usage: on HOST DOCKER_ARGUMENT...
on() { docker -H "ssh://$1" "${@:2}"; }

# Usage: hosts [SECRET]
hosts() { awk -v secret="${1:-}" 'NF && (secret == "" || $2 == secret) { print $1 }' "$inventory"; }
first_host() { hosts | sed -n 1p; }
secret_of() { awk -v host="$1" '$1 == host { print $2; found = 1 } END { exit !found }' "$inventory"; }
forget() { awk -v host="$1" '$1 != host' "$inventory" >"$inventory.new" && mv "$inventory.new" "$inventory"; }
remember() { secret_of "$1" >/dev/null || echo "$1 $2" >>"$inventory"; }
require_member() { secret_of "$1" >/dev/null || die "$1 is not listed in $inventory"; }

require_docker() {
  [[ $1 =~ ^([[:alnum:]_][[:alnum:]_.-]*@)?[[:alnum:]][[:alnum:]_.-]*$ ]] || die "'$1' is not of the form [USER@]HOST"
  ssh -n "$1" docker compose ls >/dev/null || die "cannot run 'docker compose' on $1 over SSH"
}

# Usage: agent HOST TOKEN_NAME PORTOLAN_ARGUMENT...
# The token is passed in the environment, because every user of a machine can read command lines.
agent() {
  CONSUL_HTTP_TOKEN=$(cat "$directory/secrets/$2.token") on "$1" exec -e CONSUL_HTTP_TOKEN portolan portolan "${@:3}"
}
has_leader() { on "$1" exec portolan portolan health -leader >/dev/null 2>&1; }

# Runs the CLI on the workstation, in the cluster's directory. Usage: local_cli DOCKER_OPTION... IMAGE ARGUMENT...
local_cli() { docker run --rm --network none -u "$(id -u):$(id -g)" -v "$(cd "$directory" && pwd):/work" -w /work "$@"; }

# Repeats a command until it succeeds. After the timeout, it prints the command's last output and fails.
await() {
  local output deadline=$((SECONDS + timeout_s))
  until output=$("$@" 2>&1); do
    [ "$SECONDS" -lt "$deadline" ] || { echo "$output" >&2 && return 1; }
    sleep 1
  done
}

await_doctor() {
  say "$1: waiting until the agent reports no problem"
  await agent "$1" viewer doctor || die "$1 reports the problem above. Correct it, and run this command again."
}

# Builds the image for the CPU architecture of a host.
build_image() {
  local architecture
  architecture=$(on "$1" version --format '{{.Server.Arch}}')
  [ -z "${PORTOLAN_IMAGE:-}" ] && [ "$architecture" != "$built_architecture" ] || return 0
  say "building the image for $architecture"
  docker build --quiet --platform "linux/$architecture" -t "$image" "$repository" >/dev/null
  built_architecture=$architecture
}

# Writes standard input to a private file in a host's directory ~/agent. An interrupted copy leaves the file as it was.
# shellcheck disable=SC2029
copy_to() { ssh "$1" "umask 077 && mkdir -p agent && cat >agent/incoming && mv agent/incoming agent/$2"; }

# Usage: install_agent HOST SECRET
install_agent() {
  local host=$1 id path settings=''
  ssh -n "$host" '[ ! -e agent/compose.yaml ] || [ -e agent/cluster.secret ]' ||
    die "the directory ~/agent on $host belongs to another application"
  build_image "$host"
  id=$(docker image inspect --format '{{.Id}}' "$image")
  if ! on "$host" tag "$id" portolan 2>/dev/null; then
    say "$host: copying the image"
    docker save "$image" | on "$host" load --quiet >/dev/null
    on "$host" tag "$image" portolan
  fi
  copy_to "$host" cluster.secret <"$directory/secrets/$2.secret"
  copy_to "$host" compose.yaml <"$repository/compose/host/compose.yaml"
  for path in "$directory/agent.env" "$directory/$host.env"; do
    [ ! -e "$path" ] || settings+=$(cat "$path")$'\n'
  done
  [ -z "$settings" ] || copy_to "$host" .env <<<"$settings"
}

start_agent() {
  say "$1: starting the agent"
  ssh -n "$1" 'cd agent && docker compose up -d --force-recreate'
}

# An agent that already works is left alone, so that the command can be repeated. Usage: join_host HOST SECRET
join_host() {
  ! has_leader "$1" || return 0
  install_agent "$1" "$2"
  start_agent "$1"
}

cmd_setup() {
  local host joins=()
  [[ $# =~ ^[135]$ ]] || die 'setup needs 1, 3 or 5 hosts, which become the servers. Add other hosts afterwards.'
  for host; do
    require_docker "$host"
    joins+=("-retry-join=${host#*@}")
  done
  mkdir -p "$directory"
  touch "$inventory"
  for host; do
    [ ! -s "$inventory" ] || [ "$(secret_of "$host")" = server ] ||
      die "$directory belongs to a cluster with other servers. Use 'add', or set PORTOLAN_CLUSTER_DIR to a new directory."
  done
  if [ ! -e "$directory/secrets/server.secret" ]; then
    build_image "$1"
    say "creating the secrets in $directory/secrets"
    local_cli "$image" cluster init "-servers=$#" "${joins[@]}" secrets >/dev/null
  fi
  for host; do remember "$host" server; done
  for host; do join_host "$host" server; done
  for host; do await_doctor "$host"; done
  say "The cluster is ready. Keep $directory private, and back it up."
}

cmd_add() {
  local host=$1 secret=${2:-host}
  [ -e "$directory/secrets/$secret.secret" ] || die "$directory/secrets/$secret.secret does not exist"
  [ "$(secret_of "$host" || echo "$secret")" = "$secret" ] || die "$host has another secret. Retire it first."
  # The secret of a single server would make the new server create a separate cluster.
  [ "$secret" != server ] || [ "$(hosts server | wc -l)" -gt 1 ] || die 'a cluster with one server cannot get another'
  require_docker "$host"
  join_host "$host" "$secret"
  remember "$host" "$secret"
  await_doctor "$host"
  say "$host has joined the cluster."
}

# Fails if stopping a working server could cost the cluster its quorum.
require_other_servers() {
  local other
  [ "$(secret_of "$1")" = server ] && has_leader "$1" || return 0
  for other in $(hosts server); do
    [ "$other" = "$1" ] || has_leader "$other" || die "the server $other is not working. Repair or upgrade it first."
  done
}

has_leader_or_crashed() { has_leader "$1" || [ "$(on "$1" inspect --format '{{.RestartCount}}' portolan)" -gt 0 ]; }

upgrade_host() {
  local host=$1
  require_other_servers "$host"
  # Only a working agent is saved, so that a repeated upgrade does not return to a broken one.
  if has_leader "$host"; then
    ssh -n "$host" 'docker tag "$(docker inspect -f {{.Image}} portolan)" portolan:previous && cd agent &&
      touch .env && tar -cf previous.tar compose.yaml cluster.secret .env && chmod 600 previous.tar'
  fi
  install_agent "$host" "$(secret_of "$host")"
  if ! { start_agent "$host" && await has_leader_or_crashed "$host" && has_leader "$host"; }; then
    on "$host" logs --tail=20 portolan >&2 || true
    ssh -n "$host" 'cd agent && tar -xf previous.tar && docker tag portolan:previous portolan' ||
      die "the new agent on $host found no leader, and there is no previous agent to return to"
    start_agent "$host"
    await has_leader "$host" || die "neither the new nor the previous agent on $host found a leader"
    die "the new agent on $host found no leader, so the previous one runs again. The log of the new one is above."
  fi
  await_doctor "$host"
}

cmd_upgrade() {
  local host targets=$*
  for host; do require_member "$host"; done
  for host in ${targets:-$(hosts)}; do upgrade_host "$host"; done
  say 'The agents are upgraded.'
}

cmd_retire() {
  local host=$1
  require_member "$host"
  if [ "$(secret_of "$host")" = server ] && [ "$(hosts server | wc -l)" -le 3 ]; then
    die "$host is a server. Add its replacement first: cluster.sh add NEW_HOST server"
  fi
  require_docker "$host"
  require_other_servers "$host"
  if on "$host" exec portolan portolan health >/dev/null 2>&1; then
    say "$host: taking its services out of service"
    agent "$host" admin maint -enable -reason='The host is being retired'
    sleep "$drain_wait_s"
    say "$host: leaving the cluster"
    # The container ends with its agent, which can kill the command (137) before it has printed the result.
    agent "$host" admin leave || [ $? = 137 ]
  else
    say "$host: the agent is not running. If it is listed as failed, run: cluster.sh cli force-leave -prune NODE"
  fi
  cmd_uninstall "$host"
}

cmd_uninstall() {
  require_docker "$1"
  say "$1: removing the agent, its data, its secret and its rules"
  ssh -n "$1" 'set -e
    [ -e agent/cluster.secret ] || exit 0
    cd agent
    docker compose stop
    docker compose run --rm -T portolan virtual-addresses remove
    docker compose down --volumes
    docker rmi portolan:previous portolan >/dev/null 2>&1 || true
    rm -f compose.yaml .env previous.tar incoming cluster.secret
    rmdir ../agent 2>/dev/null || true'
  forget "$1"
  say "$1 is no longer part of the cluster. Its other containers are still running."
}

# The functions of a rollout share the variables file, project, service, host, old and serving.

# Prints the names of the service's containers on the host, without those of `docker compose run`. With --all, it
# includes stopped ones.
containers() {
  local label=--filter=label=com.docker.compose
  on "$host" ps --format '{{.Names}}' "$label.project=$project" "$label.service=$service" "$label.oneoff=False" "$@"
}
new_containers() { containers --all | awk -v old=" ${old//$'\n'/ } " '!index(old, " " $0 " ")'; }

replicas() {
  docker compose -f "$file" config "$service" | awk -v heading="  $service:" '
    /^ ? ?[^ ]/ { inside = $0 == heading }
    /^    [^ ]/ { key = $1 }
    inside && (/^    scale: / || key == "deploy:" && /^      replicas: /) { count = $2 }
    END { print count == "" ? 1 : count }'
}

# Prints what two containers cannot use at the same time: fixed host ports, the host's network and writable mounts.
exclusive_resources() {
  on "$host" inspect --format '{{range .HostConfig.PortBindings}}{{range .}}{{.HostPort}} {{end}}{{end}}
    {{- if eq .HostConfig.NetworkMode "host"}}network {{end}}
    {{- range .Mounts}}{{if and .RW (ne .Type "tmpfs")}}{{or .Name .Source}} {{end}}{{end}}' "$@" | xargs
}

# Container names contain no spaces, so lists of them are split into words on purpose.
# shellcheck disable=SC2086
restore_old_containers() {
  local new
  say "$host: removing the new containers"
  new=$(new_containers)
  [ -z "$new" ] || { on "$host" stop $new && on "$host" rm $new; } >/dev/null
  if [ -n "$serving" ]; then
    on "$host" start $serving >/dev/null
    agent "$host" deploy drain -undo $serving >/dev/null || true
  fi
  die "the rollout stopped at $host, which keeps its previous containers. Any hosts before it run the new version."
}

# Usage: roll_out_on_host MIN_HEALTHY
# shellcheck disable=SC2086
roll_out_on_host() {
  local new name count exclusive='' waits=()
  old=$(containers --all)
  serving=$(containers)
  count=$(replicas)
  [ "$count" -gt 0 ] || die "$service has no replicas in $file"
  [ -z "$old" ] || exclusive=$(exclusive_resources $old)
  if [[ $exclusive =~ (^| )[0-9a-f]{64}( |$) ]]; then
    die "$service has an anonymous volume on $host, whose data a new container would not get. Use a named volume or tmpfs."
  fi

  # From here on, an error or an interruption restores the previous state.
  trap restore_old_containers EXIT
  say "$host: creating the new containers of $service"
  count=$((count + $(wc -w <<<"$old")))
  on "$host" compose -f "$file" up --no-start --no-recreate --no-deps --scale "$service=$count" "$service"
  new=$(new_containers)
  if [ -n "$exclusive" ] && [ -n "$serving" ]; then
    say "$host: stopping the previous containers first, because they use: $exclusive"
    agent "$host" deploy drain "-min-healthy=$1" "-wait=${drain_wait_s}s" $serving
    on "$host" stop $serving >/dev/null
  fi
  on "$host" start $new >/dev/null
  say "$host: waiting until the new containers are healthy"
  for name in $new; do waits+=("-container=$name"); done
  # The output is checked too, because `docker exec` can report success after it has lost its connection.
  if ! agent "$host" deploy wait "-timeout=${timeout_s}s" "${waits[@]}" | grep '^Passing'; then
    for name in $new; do on "$host" logs --tail=20 "$name" >&2; done
    exit 1
  fi
  trap - EXIT

  if [ -z "$exclusive" ] && [ -n "$serving" ]; then agent "$host" deploy drain "-wait=${drain_wait_s}s" $serving; fi
  [ -z "$old" ] || { on "$host" stop $old && on "$host" rm $old; } >/dev/null
}

cmd_rollout() {
  local targets=("${@:3}")
  file=$1 service=$2
  project=$(docker compose -f "$file" config "$service" | sed -n 's/^name: //p' | tr -d '"')
  if [ $# = 2 ]; then
    for host in $(hosts); do
      old=$(containers --all)
      [ -z "$old" ] || targets+=("$host")
    done
    [ ${#targets[@]} != 0 ] || die "$service runs on no host yet. Name its hosts: cluster.sh rollout $file $service HOST..."
  fi
  for host in "${targets[@]}"; do require_member "$host"; done
  # A service on one host has no other instance that could serve while its container is stopped.
  for host in "${targets[@]}"; do roll_out_on_host $((${#targets[@]} > 1)); done
  say "$service runs the new version on: ${targets[*]}"
}

# The cluster commands need both the API and the secrets. They run here through a tunnel, so the CA's key stays here.
cli_with_secrets() (
  tunnel=$(mktemp -d)
  trap 'ssh -q -S "$tunnel/control" -O exit "$1" || true; rm -r "$tunnel"' EXIT
  ssh -fNM -S "$tunnel/control" -o ExitOnForwardFailure=yes -L "$tunnel/http:127.0.0.1:8500" "$1"
  local_cli -v "$tunnel:/tunnel" -e CONSUL_HTTP_ADDR=unix:///tunnel/http -e CONSUL_HTTP_TOKEN "$image" "${@:2}"
)

cmd_cli() {
  local host terminal=-i
  host=$(first_host)
  [[ $1 != -host=* ]] || { host=${1#-host=} && shift; }
  require_member "$host"
  CONSUL_HTTP_TOKEN=${CONSUL_HTTP_TOKEN:-$(cat "$directory/secrets/admin.token")}
  export CONSUL_HTTP_TOKEN
  if [ "${1:-}" = cluster ]; then
    build_image "$host"
    cli_with_secrets "$host" "$@"
  else
    [ ! -t 0 ] || [ ! -t 1 ] || terminal=-it
    on "$host" exec "$terminal" -e CONSUL_HTTP_TOKEN portolan portolan "$@"
  fi
}

cmd_backup() {
  (umask 077 && agent "$(first_host)" admin snapshot save - >"$1.new") || { rm -f "$1.new" && exit 1; }
  mv "$1.new" "$1"
}

# The previous token is kept in a file until it is revoked, so that an interrupted rotation can be completed.
cmd_rotate() {
  local token=$directory/secrets/$1 host previous
  [[ $1 == deploy || $1 == viewer ]] || die 'rotate needs the name of a token: deploy or viewer'
  host=$(first_host)
  [ -e "$token-previous.token" ] || mv "$token.token" "$token-previous.token"
  CONSUL_HTTP_TOKEN='' cmd_cli cluster tokens secrets
  if previous=$(agent "$host" "$1-previous" acl token read -self 2>&1); then
    agent "$host" admin acl token delete -id "$(awk '$1 == "AccessorID:" { print $2 }' <<<"$previous")"
  elif [[ $previous != *'ACL not found'* ]]; then
    die "cannot revoke the previous token: $previous"
  fi
  rm "$token-previous.token"
  say "$token.token is new. Make a backup now, because restoring an older one makes the previous token valid again."
}

case ${1:-}:$# in
  setup:*) ;;
  add:[23] | upgrade:* | retire:2 | uninstall:2 | rollout:[3-9] | rollout:?? | backup:2 | rotate:2 | cli:[2-9] | cli:??)
    [ -s "$inventory" ] || die "$inventory lists no hosts. Run 'cluster.sh setup' first, or set PORTOLAN_CLUSTER_DIR."
    ;;
  -h:1 | --help:1 | help:1) usage && exit ;;
  *) usage >&2 && exit 1 ;;
esac
[[ $timeout_s$drain_wait_s =~ ^[0-9]+$ ]] || die 'PORTOLAN_TIMEOUT and PORTOLAN_DRAIN_WAIT must be whole numbers of seconds'
"cmd_$1" "${@:2}"
