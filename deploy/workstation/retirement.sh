# shellcheck shell=bash
# The commands `retire` and `uninstall` of cluster.sh, which sources this file.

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
  # These bind mounts only give access to the host. src/base/model/containers/data-mounts.ts has the same list.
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
