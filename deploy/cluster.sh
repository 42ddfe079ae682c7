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
  retire [--confirm-data] HOST    Take a host out of the cluster, and uninstall its agent. A host that still holds an
                                  application's data needs the option
  uninstall HOST                  Remove a host's agent, data, secret and rules without leaving the cluster
  deploy [FILE]                   Deploy a Compose application to the hosts that its block x-portolan and x-hosts name
  rollout FILE SERVICE [HOST...]  Deploy one service to the named hosts, or to those on which it runs
  remove [FILE]                   Remove an application's containers, networks and copied files, and keep its volumes
  config [FILE]                   Print the file that each host gets, with the derived resolver, ports and files
  ps [SERVICE...]                 List the hosts, images and states of an application's services
  logs [SERVICE...]               Print the logs of all hosts
  exec SERVICE COMMAND...         Run a command in a running container
  run SERVICE [COMMAND...]        Run a command in a new container, with the image that a deployment would use
  backup FILE                     Save a snapshot of the cluster's data. A failure leaves the file as it was
  rotate deploy|viewer            Replace a token, and revoke the previous one
  cli [-host=HOST] ARGUMENT...    Run a portolan command, by default on the first server that responds

The commands for applications take Compose's options -f, -p, --profile, --env-file and --project-directory. deploy and
rollout also take these:

  --dry-run                  Pull and build the images, print the plan, and change no container
  --force-recreate           Also replace the containers that have not changed
  --pull=POLICY              Pull the images always, if they are missing, or never
  --build, --no-build        Build each image that can be built, or none
  --confirm-volumes=SERVICE  Let a service get another host or volume, even without its data
  --ignore-unlisted          Ignore the members of the cluster that the list of hosts lacks
  --remove-orphans           Remove the services that are no longer in the file
  --skip-host=HOST           Leave out a host that does not respond
  --strict, --no-strict      Give each service one image, and also stop for a failed pull and for what is probably wrong

The other options have the meanings that they have in Compose, and --host selects a host:

  For ps:    --format=table|json
  For logs:  --host, --follow (-f, so write --file for a file), --since, --until, --tail, --timestamps
  For exec:  --host, --env, --user, --workdir, -T, --index, --privileged, --detach, --strict
  For run:   --host, --env, --user, --workdir, -T, --entrypoint, --pull, --build, --no-build, --strict

HOST is an SSH destination, such as 10.0.0.11 or admin@10.0.0.11. Environment variables:

  PORTOLAN_CLUSTER_DIR   The directory of the secrets and of the list of hosts (~/cluster)
  PORTOLAN_IMAGE         A local image to install instead of a build of this clone
  PORTOLAN_TIMEOUT       The seconds to wait for a new agent or container (120, or a healthcheck's longer start)
  PORTOLAN_DRAIN_WAIT    The seconds for requests to finish before a container or host is removed (10)
END
}

repository=$(cd "$(dirname "$0")/.." && pwd)
directory=${PORTOLAN_CLUSTER_DIR:-$HOME/cluster}
# The build does not use the tag `portolan`, because the workstation may be a host whose agent runs that image.
image=${PORTOLAN_IMAGE:-portolan:next}
timeout_s=${PORTOLAN_TIMEOUT:-120}
drain_wait_s=${PORTOLAN_DRAIN_WAIT:-10}
built_architecture=''

# The installed command `portolan` starts this script with the paths of its own program. Advice names what the user types.
is_installed=${PORTOLAN_CLI_PROGRAM:+1}
program=cluster.sh host_command=cluster.sh help_command='cluster.sh --help'
if [ -n "$is_installed" ]; then
  program=portolan host_command='portolan host' help_command="portolan host ${1:-} --help"
  [[ ! ${1:-} =~ ^(deploy|rollout|remove|config|ps|logs|exec|run)$ ]] || help_command="portolan app $1 --help"
fi

say() { echo "==> $*" >&2; }
die() {
  echo "$program: $*" >&2
  exit 1
}

# shellcheck source=deploy/remote.sh
source "$repository/deploy/remote.sh"
# shellcheck source=deploy/cluster-directory.sh
source "$repository/deploy/cluster-directory.sh"
# shellcheck source=deploy/addresses.sh
source "$repository/deploy/addresses.sh"
# shellcheck source=deploy/application.sh
source "$repository/deploy/application.sh"
# shellcheck source=deploy/cli.sh
source "$repository/deploy/cli.sh"

require_docker() {
  [[ $1 =~ ^([[:alnum:]_][[:alnum:]_.-]*@)?[[:alnum:]][[:alnum:]_.-]*$ ]] || die "'$1' is not of the form [USER@]HOST"
  ssh -n "$1" docker compose ls >/dev/null || die "cannot run 'docker compose' on $1 over SSH"
}

# Usage: agent_with_token HOST TOKEN PORTOLAN_ARGUMENT...
# The token is passed in the environment, because every user of a machine can read command lines.
agent_with_token() { CONSUL_HTTP_TOKEN=$2 on "$1" exec -e CONSUL_HTTP_TOKEN portolan portolan "${@:3}"; }
# Usage: agent HOST TOKEN_NAME PORTOLAN_ARGUMENT...
agent() { agent_with_token "$1" "$(read_token "$2")" "${@:3}"; }
is_running() { on "$1" exec portolan portolan health >/dev/null 2>&1; }
has_agent() { on "$1" exec portolan true >/dev/null 2>&1; }
has_leader() { on "$1" exec portolan portolan health -leader >/dev/null 2>&1; }

# Prints the first server that has a leader, or else the first one whose agent runs. Usage: first_server [EXCEPT_HOST]
first_server() {
  local condition host
  for condition in has_leader has_agent; do
    for host in $(hosts server); do
      if [ "$host" != "${1:-}" ] && "$condition" "$host"; then echo "$host" && return; fi
    done
  done
  die "none of the servers in $inventory responds"
}

# Usage: node_name HOST TOKEN_NAME
node_name() {
  CONSUL_HTTP_TOKEN=$(read_token "$2") on "$1" exec -e CONSUL_HTTP_TOKEN portolan node -e '
    fetch("http://127.0.0.1:8500/v1/agent/self", { headers: { "X-Consul-Token": process.env.CONSUL_HTTP_TOKEN } })
      .then((response) => response.json()).then((self) => console.log(self.Config.NodeName))'
}

# Prints the name, address, status and type of each member that a server knows. Usage: members SERVER TOKEN_NAME
members() { agent "$1" "$2" members | awk 'NR > 1 { print $1, $2, $3, $4 }'; }

# Prints the names of the alive members that the list of hosts lacks. A third argument counts as a host that it lacks.
# Usage: unlisted_members TOKEN_NAME [SERVER [EXCEPT_HOST]]
unlisted_members() {
  local server host names=' '
  server=${2:-$(first_server)} || exit
  for host in $(hosts); do
    [ "$host" = "${3:-}" ] || names+="$(node_name "$host" "$1" 2>/dev/null || true) "
  done
  members "$server" "$1" | awk -v names="$names" '$3 == "alive" && !index(names, " " $1 " ") { print $1 }'
}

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

# A call to a broken service is a problem of the caller's agent too, but it must not block an upgrade.
agent_works() {
  local report
  ! agent "$1" viewer doctor || return 0
  report=$(agent "$1" viewer doctor -format=json 2>/dev/null) || true
  [[ $report == *'"state": "read"'* ]] &&
    ! grep '"code": ' <<<"$report" | grep -vE '"(name_without_instance|instance_unreachable|public_address)"' >/dev/null
}

await_doctor() {
  say "$1: waiting until the agent reports no problem"
  await agent_works "$1" || die "$1 reports the problem above. Correct it, and run this command again."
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

# Prints the directory from which Compose has started a host's agent, "none" if the agent was started in another way,
# and nothing if the host has no agent. The filter also matches a container that Compose is replacing.
container_directory() {
  on "$1" ps --all --filter 'name=^/?([0-9a-f]{12}_)?portolan$' \
    --format '{{or (.Label "com.docker.compose.project.working_dir") "none"}}' | sed -n 1p
}

# Runs a shell script in the directory of a host's agent, once any replacement of that agent has ended. Another user may
# have installed the agent, so its container knows the directory. Usage: in_agent_directory HOST SCRIPT
in_agent_directory() {
  local path
  path=$(container_directory "$1" </dev/null) || die "cannot run 'docker' on $1 over SSH"
  [ "$path" != none ] || die "Compose did not start the container portolan on $1. Remove that container first."
  run_over_ssh "$1" "set -e; umask 077; directory=\$1
    if ! { mkdir -p \"\$directory\" && cd \"\$directory\" && [ -w . ]; } 2>/dev/null; then
      echo \"$program: the agent on $1 is installed in \$directory. Log in as the owner of that directory.\" >&2
      exit 1
    elif [ -e compose.yaml ] && [ ! -e cluster.secret ]; then
      echo \"$program: the directory \$PWD on $1 belongs to another application\" >&2
      exit 1
    fi
    flock . true
    $2" "${path:-agent}"
}

# Fails unless this user can manage the agent of a host.
require_agent_directory() { require_docker "$1" && in_agent_directory "$1" : </dev/null; }

# Fails if a host has an agent whose secret differs from a file, which need not exist. Usage: require_secret HOST FILE
require_secret() {
  local installed
  installed=$(in_agent_directory "$1" '[ ! -e cluster.secret ] || LC_ALL=C tr -cd "!-~" <cluster.secret | cksum' </dev/null)
  [ -n "$installed" ] || return 0
  [ -e "$2" ] || die "$1 already has an agent, but $2 is missing. Restore that directory, or set PORTOLAN_CLUSTER_DIR."
  [ "$installed" = "$(visible_characters <"$2" | cksum)" ] ||
    die "$1 has an agent with another secret than $2. If it is a member, add it to $inventory. Otherwise, uninstall it."
}

# Copies standard input to the folder of a host's next agent. Usage: stage HOST FILE_NAME
stage() { in_agent_directory "$1" "mkdir -p next && cat >next/$2"; }

# Copies the image and the files of a host's next agent, and leaves the running one as it is.
# Usage: stage_agent HOST SECRET SETTINGS
stage_agent() {
  local host=$1 id
  build_image "$host"
  id=$(docker image inspect --format '{{.Id}}' "$image")
  if ! on "$host" tag "$id" portolan:next 2>/dev/null; then
    say "$host: copying the image"
    docker save "$image" | on "$host" load --quiet >/dev/null
    on "$host" tag "$image" portolan:next
  fi
  plain_text <"$directory/secrets/$2.secret" | stage "$host" cluster.secret
  stage "$host" compose.yaml <"$repository/compose/host/compose.yaml"
  stage "$host" .env <<<"$3"
  stage "$host" replace-agent.sh <"$repository/deploy/replace-agent.sh"
}

# Starts the staged agent. The host completes that even if the connection ends. With SECONDS, it returns to the running
# agent unless the new one finds a leader within that time. Usage: replace_agent HOST [SECONDS]
replace_agent() {
  say "$1: starting the agent"
  in_agent_directory "$1" "setsid flock . sh next/replace-agent.sh ${2:-} >replace.log 2>&1 &
    status=0; wait \$! || status=\$?; cat replace.log >&2; exit \$status" </dev/null ||
    die "the new agent on $1 did not start. Correct the cause above, and run this command again."
}

# Gives the only host of a cluster a fixed address, at which a second one can join it. Its agent keeps its version.
fix_address() {
  local installed lines
  installed=$(installed_settings "$1")
  follows_network "$installed" || return 0
  lines=$(choose_address "$1" "$1" named)
  in_agent_directory "$1" 'rm -rf next' </dev/null
  printf '%s\n' "$lines" "$(without_chosen_lines "$installed")" | stage "$1" .env
  stage "$1" replace-agent.sh <"$repository/deploy/replace-agent.sh"
  replace_agent "$1" "$timeout_s"
}

# An agent that already works is left alone, so that the command can be repeated.
# Usage: join_host HOST SECRET SERVER [named]
join_host() {
  local lines settings
  ! has_leader "$1" || return 0
  if [ "$1" = "$3" ]; then lines=$(single_server_lines "$1"); else lines=$(choose_address "$1" "${@:3}"); fi
  settings=$(new_settings "$1" "$lines")
  stage_agent "$1" "$2" "$settings"
  replace_agent "$1"
}

cmd_setup() {
  local address host peer joins=() secret=$directory/secrets/server.secret
  [[ $# =~ ^[135]$ ]] || die 'setup needs 1, 3 or 5 hosts, which become the servers. Add other hosts afterwards.'
  mkdir -p "$directory"
  touch "$inventory"
  for host; do
    ! has_hosts || is_server "$host" ||
      die "$directory belongs to a cluster with other servers. Use 'add', or set PORTOLAN_CLUSTER_DIR to a new directory."
    require_agent_directory "$host"
    # A listed server may have an older secret, which `cluster renew` has replaced.
    { [ -e "$secret" ] && is_server "$host"; } || require_secret "$host" "$secret"
    # An agent listens only on the address that its settings name.
    address=$(advertised_in "$(workstation_settings "$host" || true)")
    joins+=("-retry-join=${address:-${host#*@}}")
  done
  if [ ! -e "$secret" ]; then
    build_image "$1"
    say "creating the secrets in $directory/secrets"
    local_cli "$image" cluster init "-servers=$#" "${joins[@]}" secrets >/dev/null
  fi
  for host; do remember "$host" server; done
  peer=${!#}
  for host; do
    join_host "$host" server "$peer" named
    peer=$host
  done
  for host; do await_doctor "$host"; done
  say "The cluster is ready. Keep $directory private, and back it up."
}

cmd_add() {
  local host=$1 secret=${2:-host} listed server
  listed=$(secret_of "$host") || true
  require_secret_file "$secret"
  [ "${listed:-$secret}" = "$secret" ] || die "$host is listed with the secret $listed. Name that secret, or retire it first."
  # The secret of a single server would make the new server create a separate cluster.
  [ "$secret" != server ] || [ "$(hosts server | wc -l)" -gt 1 ] || die 'a cluster with one server cannot get another'
  require_agent_directory "$host"
  [ -n "$listed" ] || require_secret "$host" "$directory/secrets/$secret.secret"
  server=$(first_server "$host")
  fix_address "$server"
  join_host "$host" "$secret" "$server"
  remember "$host" "$secret"
  await_doctor "$host"
  say "$host has joined the cluster."
}

# Fails if stopping a working server could cost the cluster its quorum. The list of hosts may lack a server, so the
# members are checked too.
require_other_servers() {
  local other failed
  is_server "$1" && has_leader "$1" || return 0
  for other in $(hosts server); do
    [ "$other" = "$1" ] || has_leader "$other" || die "the server $other is not working. Repair or upgrade it first."
  done
  failed=$(members "$1" viewer | awk '$3 == "failed" && $4 == "server" { print $1 }' | xargs)
  [ -z "$failed" ] || die "the server $failed has failed. Repair it first, or run: $host_command cli force-leave -prune NODE"
}

# Usage: upgrade_agent HOST [SECONDS]
upgrade_agent() {
  local settings
  settings=$(new_settings "$1")
  stage_agent "$1" "$(secret_of "$1")" "$settings"
  replace_agent "$@"
}

has_crashed() { [ "$(on "$1" inspect --format '{{.RestartCount}}' portolan)" -gt 0 ]; }
has_leader_or_crashed() { has_leader "$1" || has_crashed "$1"; }

# Replaces agents that have no leader. All of them start first, because a server may need the others for an election.
repair_agents() {
  local host
  for host; do upgrade_agent "$host"; done
  for host; do
    say "$host: waiting for a leader"
    if ! { await has_leader_or_crashed "$host" && has_leader "$host"; }; then
      on "$host" logs --tail=20 portolan >&2 || true
      die "the new agent on $host found no leader. Its log is above. It stays installed, because the previous one had no leader either."
    fi
  done
}

cmd_upgrade() {
  local host secret targets=$* broken_servers='' broken_clients='' working='' unlisted
  for host; do require_member "$host"; done
  for host in ${targets:-$(hosts)}; do
    secret=$(secret_of "$host")
    [ -n "$secret" ] || die "$inventory does not name the secret of $host. Write 'server' or 'host' after it."
    require_secret_file "$secret"
    require_agent_directory "$host"
    if has_leader "$host"; then
      working+=" $host"
    elif is_server "$host"; then
      broken_servers+=" $host"
    else
      broken_clients+=" $host"
    fi
  done
  # Broken agents come first, because a working server is not restarted while another one is down.
  # shellcheck disable=SC2086
  {
    repair_agents $broken_servers
    repair_agents $broken_clients
  }
  for host in $broken_servers $broken_clients; do await_doctor "$host"; done
  for host in $working; do
    require_other_servers "$host"
    upgrade_agent "$host" "$timeout_s"
    await_doctor "$host"
  done
  if [ $# = 0 ]; then
    unlisted=$(unlisted_members viewer | xargs)
    [ -z "$unlisted" ] ||
      die "these members were not upgraded: $unlisted. Add them to $inventory, or name the hosts to upgrade."
  fi
  say 'The agents are upgraded.'
}

has_stopped() { [ "$(on "$1" inspect --format '{{.State.Running}}' portolan)" = false ]; }

retire_server() {
  say "$1: taking its services out of service"
  agent "$1" admin maint -enable -reason='The host is being retired'
  sleep "$drain_wait_s"
  say "$1: leaving the cluster"
  # The container ends with its agent, which can kill the command (137) before it has printed the result.
  agent "$1" admin leave || [ $? = 137 ]
}

# Only servers receive admin.token, which `maint` and `leave` need. A client agent also leaves when it is interrupted.
retire_client() {
  local server node containers
  server=$(first_server)
  node=$(node_name "$1" viewer)
  containers=$(on "$1" ps --format '{{.Names}}' | sed '/^portolan$/d')
  say "$1: taking its services out of service"
  # Container names contain no spaces.
  # shellcheck disable=SC2086
  [ -z "$containers" ] || agent "$1" deploy drain "-wait=${drain_wait_s}s" -reason='The host is being retired' $containers ||
    say "$1: the drain has failed, so its services stay in service until it has left"
  say "$1: leaving the cluster"
  on "$1" update --restart=no portolan >/dev/null
  on "$1" kill --signal=INT portolan >/dev/null
  await has_stopped "$1" || die "the agent on $1 does not stop"
  # This covers an agent that is configured not to leave, or whose message was lost.
  agent "$server" admin force-leave "$node"
}

# Succeeds only if a volume is known to be empty. The agent's image reads it, because the user need not be root.
# Usage: is_empty_volume HOST VOLUME
is_empty_volume() {
  local files
  files=$(on "$1" run --rm --pull=never --network=none --user=0 --security-opt=label=disable --label=SERVICE_IGNORE=true \
    "--mount=type=volume,source=$2,target=/volume,readonly,volume-nocopy" --entrypoint=ls portolan -A /volume 2>/dev/null) &&
    [ -z "$files" ]
}

# Describes the data of Compose applications on a host, with one line for each mount or volume.
application_data() {
  local label=com.docker.compose.project containers mounts='' volumes project volume listed
  # These bind mounts only give access to the host. src/base/lib/containers/data-mounts.ts has the same list.
  local host_interface='^/(dev|proc|sys|run|var/run)(/|$)|^/etc/(localtime|timezone)$|[.]sock$'
  local format='{{range .Mounts}}{{if .RW}}{{index $.Config.Labels "'$label'"}} {{$.Name}} {{.Type}} {{or .Name .Source}}
{{end}}{{end}}'
  containers=$(on "$1" ps --quiet --all "--filter=label=$label") || exit
  # shellcheck disable=SC2086
  [ -z "$containers" ] || mounts=$(on "$1" inspect --format "$format" $containers) || exit
  volumes=$(on "$1" volume ls "--filter=label=$label" --format "{{.Label \"$label\"}} {{.Name}}") || exit
  awk -v host_interface="$host_interface" '$1 != "portolan" {
    source = substr($0, length($1 $2 $3) + 4)
    if ($3 == "volume") print "  the volume " source " of the container " substr($2, 2)
    if ($3 == "bind" && source !~ host_interface) print "  the path " source " of the container " substr($2, 2)
  }' <<<"$mounts"
  # Compose creates all volumes of a project on each of its hosts, so an empty one that no container writes is no data.
  while read -r project volume; do
    [[ -n $volume && $project != portolan && $mounts$'\n' != *" volume $volume"$'\n'* ]] || continue
    is_empty_volume "$1" "$volume" </dev/null || echo "  the volume $volume of the project $project"
  done <<<"$volumes"
  # The data of a relative path outlives its containers too. Without the agent's image, nothing can read it.
  # shellcheck disable=SC2016
  listed=$(read_data "$1" portolan 'for name in portolan-data/*; do
    [ -z "$(find "$name" ! -type d ! -empty -print -quit 2>/dev/null)" ] || echo "$name"; done' 2>/dev/null) ||
    say "Warning: the directory portolan-data of Docker on $1 was not examined."
  awk -F / 'NR == 1 { root = $0 } $1 == "portolan-data" { print "  the directory " root "/" $0 " of the project " $2 }' <<<"$listed"
}

cmd_retire() {
  local argument host='' is_confirmed='' data
  for argument; do
    if [ "$argument" = --confirm-data ]; then is_confirmed=1; else host+=${host:+ }$argument; fi
  done
  [[ -n $host && $host != *' '* ]] || die 'retire needs one host, and its only option is --confirm-data'
  require_member "$host"
  if is_server "$host" && [ "$(hosts server | wc -l)" -le 3 ]; then
    die "$host is a server. Add its replacement first: $host_command add NEW_HOST server"
  fi
  require_agent_directory "$host"
  require_other_servers "$host"
  if [ -z "$is_confirmed" ]; then
    data=$(application_data "$host")
    [ -z "$data" ] || die "$host still holds the data of applications:
$data
A deployment does not see the data of a retired host, and would start these services empty on another one. Move or delete
the data first, or leave it on the host with: $host_command retire --confirm-data $host"
  fi
  if ! is_running "$host"; then
    say "$host: the agent is not running. If it is listed as failed, run: $host_command cli force-leave -prune NODE"
  elif is_server "$host"; then
    retire_server "$host"
  else
    retire_client "$host"
  fi
  remove_agent "$host"
}

# This command only warns about data, because it also removes a whole cluster.
cmd_uninstall() {
  local data
  require_docker "$1"
  data=$(application_data "$1")
  [ -z "$data" ] || say "$1: warning: this data of applications stays on the host, where no deployment will see it:
$data"
  remove_agent "$1"
}

remove_agent() {
  say "$1: removing the agent, its data, its secret and its rules"
  # shellcheck disable=SC2016
  in_agent_directory "$1" 'if [ -e cluster.secret ]; then
      docker compose stop
      docker compose run --rm -T portolan virtual-addresses remove
      docker compose down --volumes
      docker rmi portolan:previous portolan:next portolan:installed portolan >/dev/null 2>&1 || true
      rm -f compose.yaml .env previous.tar replace.log incoming cluster.secret
    fi
    rm -f next/cluster.secret next/compose.yaml next/.env next/replace-agent.sh
    rmdir next 2>/dev/null || true
    rmdir "$PWD" 2>/dev/null || true' </dev/null
  [ -z "$(container_directory "$1")" ] || die "the container portolan still exists on $1, but its files are missing"
  [ ! -e "$inventory" ] || forget "$1"
  say "$1 is no longer part of the cluster. Its other containers are still running."
}

cmd_backup() {
  local host
  host=$(first_server)
  (umask 077 && agent "$host" admin snapshot save - >"$1.new") || { rm -f "$1.new" && exit 1; }
  mv "$1.new" "$1"
}

# The previous token is kept in a file until it is revoked, so that an interrupted rotation can be completed.
cmd_rotate() {
  local token=$directory/secrets/$1 host previous
  [[ $1 == deploy || $1 == viewer ]] || die 'rotate needs the name of a token: deploy or viewer'
  host=$(first_server)
  [ -e "$token-previous.token" ] || mv "$token.token" "$token-previous.token"
  CONSUL_HTTP_TOKEN='' cmd_cli "-host=$host" cluster tokens secrets
  if previous=$(agent "$host" "$1-previous" acl token read -self 2>&1); then
    agent "$host" admin acl token delete -id "$(awk '$1 == "AccessorID:" { print $2 }' <<<"$previous")"
  elif [[ $previous != *'ACL not found'* ]]; then
    die "cannot revoke the previous token: $previous"
  fi
  rm "$token-previous.token"
  say "$token.token is new. Make a backup now, because restoring an older one makes the previous token valid again."
}

case ${1:-}:$# in
  setup:* | uninstall:2) require_valid_inventory ;;
  add:[23] | upgrade:* | retire:[23] | deploy:* | config:* | remove:* | rollout:[3-9] | rollout:?? | backup:2 | rotate:2 | cli:[2-9] | cli:?? | \
    ps:* | logs:* | exec:* | run:*)
    require_valid_inventory
    has_hosts || die "$inventory lists no hosts. Run '$host_command setup' first, or set PORTOLAN_CLUSTER_DIR."
    ;;
  -h:1 | --help:1 | help:1) usage && exit ;;
  *)
    [ -z "$is_installed" ] || die "$1 has the wrong number of arguments. See: $help_command"
    usage >&2 && exit 1
    ;;
esac
[[ $timeout_s$drain_wait_s =~ ^[0-9]+$ ]] || die 'PORTOLAN_TIMEOUT and PORTOLAN_DRAIN_WAIT must be whole numbers of seconds'
"cmd_$1" "${@:2}"
