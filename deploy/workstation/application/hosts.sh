# shellcheck shell=bash
# Connects to the hosts, and reports their state to the planner. Each function that reports prints its sections.

# The hosts that respond, and those of them whose agents have a leader, starting with the servers.
reachable=() agents=()
# The sections of the hosts that are not examined.
absent_sections=''
# This is set for a command that changes no service. It continues without a host that does not respond within this time.
is_inspection='' inspection_timeout_s=10

# Each container is one line of JSON. Its environment and other labels are omitted, because they can hold secrets.
container_format='{"id":{{json .Id}},"name":{{json .Name}},"image":{{json .Config.Image}},"imageId":{{json .Image}}'
container_format+=',"project":{{json (index .Config.Labels "com.docker.compose.project")}}'
container_format+=',"service":{{json (index .Config.Labels "com.docker.compose.service")}}'
container_format+=',"oneOff":{{json (index .Config.Labels "com.docker.compose.oneoff")}}'
container_format+=',"number":{{json (index .Config.Labels "com.docker.compose.container-number")}}'
container_format+=',"restart":{{json .HostConfig.RestartPolicy.Name}}'
container_format+=',"worker":{{json (index .Config.Labels "portolan-may-be-worker")}}'
container_format+=',"configFiles":{{json (index .Config.Labels "com.docker.compose.project.config_files")}}'
container_format+=',"created":{{json .Created}},"restartCount":{{json .RestartCount}},"state":{{json .State}}'
container_format+=',"binds":{{json (index .HostConfig "Binds")}},"tmpfs":{{json (index .HostConfig "Tmpfs")}}'
# shellcheck disable=SC2016
container_format+=',"mountTargets":[{{range $index, $mount := index .HostConfig "Mounts"}}{{if $index}},{{end}}{{json $mount.Target}}{{end}}]'
container_format+=',"mounts":{{json .Mounts}},"ports":{{json .HostConfig.PortBindings}},"dns":{{json (index .HostConfig "Dns")}}}'

# Calls a function once for each argument, all at the same time, and prints their output in order.
# Usage: in_parallel FUNCTION [ARGUMENT...]
in_parallel() {
  [ $# -gt 1 ] || return 0
  (set -e && "$1" "$2") </dev/null | {
    rest=$(set -e && in_parallel "$1" "${@:3}")
    cat
    [ -z "$rest" ] || printf '%s\n' "$rest"
  }
}

# Usage: section HEADING [TEXT]
section() { printf '### %s\n%s\n' "$1" "${2:-}"; }

# Runs a short-lived container of the agent's image, which the agent does not register.
# Usage: run_helper HOST DOCKER_OPTION... IMAGE ARGUMENT...
run_helper() {
  on "$1" run --rm --pull never --label SERVICE_IGNORE=true --no-healthcheck --log-driver none --read-only \
    --tmpfs /portolan/data --user 0 --cap-drop ALL --entrypoint tini "${@:2}"
}

is_skipped() {
  local name
  for name in $skipped_hosts; do [ "${name#*@}" != "${1#*@}" ] || return 0; done
  return 1
}

# Prints the state of a host, its name, and how Docker is reached there. The exit code 255 is an error of SSH itself.
print_state() {
  local status=0 output script='docker --version'
  ! is_skipped "$1" || { echo "skipped $1" && return; }
  is_logged_in "$1" || { echo "unreachable $1" && return; }
  if [ -n "$is_inspection" ]; then
    script+="; timeout $inspection_timeout_s docker version >/dev/null 2>&1; [ \$? != 124 ] || exit 255"
  else
    script+="; docker info --format '{{.DockerRootDir}}' 2>/dev/null; docker exec portolan portolan health -leader >/dev/null 2>&1 || exit 1"
  fi
  output=$(run_over_ssh "$1" "$script") || status=$?
  [ "$status" != 255 ] || { echo "unreachable $1" && return; }
  warn_of_login_output "$1" "$output"
  if [[ $output == 'Docker version '* ]]; then
    printf '%s\n' "$output" | sed -n '\|^/|p' >"$scratch/$1.root"
    if [ "$status" = 0 ]; then echo "agent $1 cli"; else echo "reachable $1 cli"; fi
  elif [ -z "$is_inspection" ] && has_leader "$1"; then
    echo "agent $1 api"
  else
    echo "reachable $1 api"
  fi
}

# Prints the directory of Docker's data on a host.
docker_directory() {
  if [ -s "${scratch:-}/$1.root" ]; then cat "$scratch/$1.root"; else on "$1" info --format '{{.DockerRootDir}}'; fi
}

find_hosts() {
  local states state name transport servers=() clients=()
  for name in $skipped_hosts; do
    hosts | sed 's/.*@//' | grep -xF -e "${name#*@}" >/dev/null || die "$name is not listed in $inventory"
  done
  # shellcheck disable=SC2046
  log_in_to_all $(for name in $(hosts); do is_skipped "$name" || echo "$name"; done)
  # shellcheck disable=SC2046
  states=$(set -e && in_parallel print_state $(hosts))
  while read -r state name transport; do
    case $state in
      agent) if is_server "$name"; then servers+=("$name"); else clients+=("$name"); fi ;;
      skipped | unreachable) absent_sections+=$(section "$state $name")$'\n' && continue ;;
    esac
    reachable+=("$name")
    [ "$transport" != cli ] || hosts_with_cli+="$name "
  done <<<"$states"
  agents=(${servers[@]+"${servers[@]}"} ${clients[@]+"${clients[@]}"})
  [ ${#reachable[@]} != 0 ] || die "no host in $inventory responds"
  [ ${#agents[@]} != 0 ] || [ -n "$is_inspection" ] || die "no host in $inventory has an agent with a leader"
}

# A container of any project can be removed between the two commands, so a failure counts only if the list is unchanged.
# shellcheck disable=SC2016
report_host() {
  local sections status=0
  sections=$(script_on "$1" 'failed_ids=
    while ids=$(docker ps --all --quiet --filter label=com.docker.compose.config-hash) || exit 255; do
      containers=
      if [ -z "$ids" ] || containers=$(docker inspect --format "$2" $ids); then break; fi
      [ "$ids" != "$failed_ids" ] || exit 1
      failed_ids=$ids
    done
    printf "### containers %s\n%s\n### volumes %s\n" "$1" "$containers" "$1"
    docker volume ls --quiet' "$1" "$container_format") || status=$?
  case $status in
    0) printf '%s\n' "$sections" ;;
    255) section "unreachable $1" ;;
    *) die "the containers of $1 cannot be inspected, so $outcome" ;;
  esac
}

print_node_name() { node_name "$1" deploy 2>/dev/null || true; }

# Reports the members that are not among the examined hosts, and what the cluster knows of their containers.
report_members() {
  local all names='' unlisted cluster
  [ -z "$ignores_unlisted" ] || return 0
  all=$(members "${agents[0]}" deploy)
  [ "$(grep -c ' alive ' <<<"$all")" = ${#agents[@]} ] || names=" $(in_parallel print_node_name "${reachable[@]}" | xargs) "
  unlisted=$(awk -v names="$names" '$3 == "failed" || $3 == "alive" && names != "" && !index(names, " " $1 " ") {
    sub(/:[0-9]+$/, "", $2); print "### unlisted", $1, $3, $2 }' <<<"$all")
  [ -n "$unlisted" ] || return 0
  echo "$unlisted"
  cluster=$(agent "${agents[0]}" deploy ps -cluster -format=json 2>/dev/null) || true
  [[ $cluster != '['*']' ]] || section cluster "$cluster"
}

# Usage: report_part HOST|-members
report_part() { if [ "$1" = -members ]; then report_members; else report_host "$1"; fi; }
