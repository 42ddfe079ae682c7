# shellcheck shell=bash
# The commands `deploy` and `rollout` of cluster.sh, which sources this file. docs/guides/deployments.md describes them.
#
# The script reports the resolved Compose file and the state of the hosts to `portolan deployment-plan`, which makes all
# decisions (src/deployment). That command prints one step per line, and each step is a function `step_NAME` below.
# shellcheck disable=SC2154

compose_directory=.
compose_options=()
plan_options=()
# The resolved Compose file holds secrets, so the report is kept only in this variable.
report=''
# The hosts whose agents have a leader, starting with the servers.
agents=()
unpulled_hosts=''

# Each container is one line of JSON. Its environment and other labels are omitted, because they can hold secrets.
container_format='{"id":{{json .Id}},"name":{{json .Name}},"image":{{json .Config.Image}},"imageId":{{json .Image}}'
container_format+=',"project":{{json (index .Config.Labels "com.docker.compose.project")}}'
container_format+=',"service":{{json (index .Config.Labels "com.docker.compose.service")}}'
container_format+=',"oneOff":{{json (index .Config.Labels "com.docker.compose.oneoff")}}'
container_format+=',"created":{{json .Created}},"restartCount":{{json .RestartCount}},"state":{{json .State}}'
container_format+=',"mounts":{{json .Mounts}}}'
state_format='{{.Name}} is {{.State.Status}}{{if not .State.Running}} with code {{.State.ExitCode}}{{end}}'
state_format+=', {{.RestartCount}} restarts{{with index .State "Health"}}, {{.Status}}{{end}}'

# Runs a command in the directory in which Compose looks for its files. A file that uses $PWD still gets the user's.
in_compose_directory() (CDPATH='' cd -- "$compose_directory" && export PWD=$OLDPWD && "$@")

# Bash 3.2 takes an empty array for an unset variable, which explains the form of these expansions.
compose() { in_compose_directory docker compose ${compose_options[@]+"${compose_options[@]}"} "$@"; }
compose_on() { in_compose_directory on "$1" compose ${compose_options[@]+"${compose_options[@]}"} "${@:2}"; }

# Docker opens several SSH connections for each command. This puts an `ssh` on the PATH that shares one connection to each
# host, which makes a deployment several times faster. The directory is in /tmp, because the path of a socket must be short.
# shellcheck disable=SC2016
share_connections() {
  connections=$(mktemp -d /tmp/portolan.XXXXXX)
  trap 'for socket in "$connections"/*.socket; do ssh -S "$socket" -O exit host 2>/dev/null || true; done; rm -rf "$connections"' EXIT
  printf '#!/bin/sh\nexec "$PORTOLAN_SSH" %s "$@"\n' \
    "-o ControlMaster=auto -o ControlPersist=60 -o ServerAliveInterval=10 -o ControlPath=$connections/%C.socket" >"$connections/ssh"
  chmod +x "$connections/ssh"
  PORTOLAN_SSH=$(command -v ssh) || die 'ssh is not installed'
  export PORTOLAN_SSH PATH=$connections:$PATH
}

# Usage: add_section HEADING [TEXT]
add_section() { report+="### $1"$'\n'"${2:-}"$'\n'; }

# With this PWD, a path that begins with that variable is relative too.
print_relative_paths() { env PWD=. docker compose ${compose_options[@]+"${compose_options[@]}"} config --no-path-resolution "$@"; }

# Runs a command in the directory of the first file, or in --project-directory. Without path resolution, Compose looks for an
# env_file in the working directory. Call it in a subshell, because it makes the paths in compose_options absolute.
in_project_directory() {
  local index path project_directory=''
  for ((index = 0; index < ${#compose_options[@]}; index += 2)); do
    path=${compose_options[index + 1]}
    [[ $path == /* ]] || path=$(pwd)/$path
    case ${compose_options[index]} in
      -f | --file) project_directory=${project_directory:-$(dirname "$path")} ;;
      --project-directory) project_directory=$path ;;
      *) continue ;;
    esac
    compose_options[index + 1]=$path
  done
  (CDPATH='' cd -- "${project_directory:-$compose_directory}" && "$@")
}

# Usage: report_project [SERVICE]
report_project() {
  local text
  # Naming the service activates its profile, but omits the services that wait for it.
  if [ $# = 1 ] && compose config --services 2>/dev/null | grep -xF "$1" >/dev/null; then shift; fi
  text=$(compose config "$@")
  add_section project "$text"
  text=$(in_compose_directory print_relative_paths "$@" 2>/dev/null || in_project_directory print_relative_paths "$@") ||
    die "Compose cannot print the relative paths of the file. Run this command in the file's directory, with Compose 2.26 or later."
  add_section project-with-relative-paths "$text"
  if [ -n "$is_named" ] || compose config --no-interpolate --no-normalize 2>/dev/null | grep '^name:' >/dev/null; then
    add_section named
  fi
}

# shellcheck disable=SC2086
report_host() {
  local ids failed_ids='' containers volumes
  # A container of any project can be removed between the two commands, so a failure counts only if the list is unchanged.
  while :; do
    if ! ids=$(on "$1" ps --all --quiet --filter label=com.docker.compose.config-hash); then
      add_section "unreachable $1"
      return
    fi
    containers=''
    if [ -z "$ids" ] || containers=$(on "$1" inspect --format "$container_format" $ids); then break; fi
    [ "$ids" != "$failed_ids" ] || die "the containers of $1 cannot be inspected, so no container was changed"
    failed_ids=$ids
  done
  volumes=$(on "$1" volume ls --quiet)
  add_section "containers $1" "$containers"
  add_section "volumes $1" "$volumes"
  has_leader "$1" || return 0
  if is_server "$1"; then agents=("$1" ${agents[@]+"${agents[@]}"}); else agents+=("$1"); fi
}

# Reports the members that the list of hosts lacks, and what the cluster knows of their containers.
report_members() {
  local all unlisted='' name cluster
  [ ${#agents[@]} != 0 ] || die "no host in $inventory has an agent with a leader"
  [ -z "$ignores_unlisted" ] || return 0
  all=$(members "${agents[0]}" deploy)
  [ "$(grep -c ' alive ' <<<"$all")" = ${#agents[@]} ] || unlisted=$(unlisted_members deploy "${agents[0]}")
  for name in $unlisted; do add_section "unlisted $name alive"; done
  for name in $(awk '$3 == "failed" { print $1 }' <<<"$all" | xargs); do
    add_section "unlisted $name failed"
    unlisted+=" $name"
  done
  [ -n "$unlisted" ] || return 0
  cluster=$(agent "${agents[0]}" deploy ps -cluster -format=json 2>/dev/null) || true
  [[ $cluster != '['*']' ]] || add_section cluster "$cluster"
}

has_planner() { on "$1" exec portolan portolan deployment-plan -help 2>&1 | grep -e -prepare >/dev/null; }

# The report goes only to a server, which is already trusted with the cluster's keys. Agents of version 0.3.0 have no
# planner, so the image of this clone then runs it on the workstation.
choose_planner() {
  local server
  for server in "${agents[@]}"; do
    planner=(on "$server" exec -i portolan portolan)
    if is_server "$server" && has_planner "$server"; then return; fi
  done
  docker version >/dev/null 2>&1 ||
    die "no server in $inventory can plan a deployment, and Docker does not run here. Run 'cluster.sh upgrade' first."
  say 'no server can plan a deployment, so the image of this clone does'
  [ -n "${PORTOLAN_IMAGE:-}" ] || docker build --quiet -t "$image" "$repository" >/dev/null
  planner=(docker run --rm -i --network none --log-driver none "$image")
}

# Prints the steps. The last line is checked, because `docker exec` can report success after it has lost its connection.
plan() {
  local steps
  steps=$(printf '%s### end\n' "$report" | "${planner[@]}" deployment-plan ${plan_options[@]+"${plan_options[@]}"} "$@") || true
  [ "${steps##*$'\n'}" = end ] || die 'no container was changed'
  printf '%s' "${steps%end}"
}

run_steps() {
  local line word text arguments IFS=$'\n'
  for line in $1; do
    IFS=$' \t\n' arguments=()
    for word in $line; do
      text='' && printf -v text %b "$word"
      arguments+=("$text")
    done
    "step_${arguments[0]}" "${arguments[@]:1}" </dev/null
  done
}

# These steps prepare the plan. Their first argument is the host.

# Usage of the next four: step_NAME HOST IMAGES SERVICE...
step_pull() {
  say "$1: pulling $2"
  compose_on "$1" pull --quiet "${@:3}"
}

step_try_pull() {
  local output
  say "$1: pulling $2"
  if output=$(compose_on "$1" pull --quiet "${@:3}" 2>&1); then return; fi
  say "$1: a pull failed, so that image is used as the host has it: ${output##*$'\n'}"
  unpulled_hosts+=" $1"
  # The first failure has cancelled the other pulls.
  [ $# = 3 ] || compose_on "$1" pull --quiet --ignore-pull-failures "${@:3}" 2>/dev/null
}

step_pull_or_build() { step_pull "$@" 2>/dev/null || step_build "$@"; }

# An attestation has a timestamp, which would give an unchanged image a new ID.
step_build() {
  say "$1: building $2"
  BUILDX_NO_DEFAULT_ATTESTATIONS=1 compose_on "$1" build "${@:3}" >&2
}

step_inspect_images() {
  local images
  images=$(on "$1" image inspect --format '[{{json .Id}},{{json .Config}}]' "${@:2}") ||
    die "$1 lacks an image, so no container was changed"
  add_section "images $*" "$images"
}

# The exit code of `ps` is 1 if a service is unhealthy.
step_list_services() {
  local services
  services=$(agent "$1" deploy ps -format=json) || true
  [[ $services != '['*']' ]] || add_section "services $1" "$services"
}

step_measure_volumes() {
  local sizes
  sizes=$(on "$1" system df --verbose --format '{{range .Volumes}}{{println .Name .Size}}{{end}}')
  add_section "volume-sizes $1" "$sizes"
}

compose_dry_run() { compose_on "$1" --dry-run --ansi never up --no-start --no-deps --no-build --pull never "${@:2}" 2>&1; }

# Compose looks for external networks and volumes first. Later errors are ignored, because a dry run can fail for a new
# service that needs a container of the same deployment.
step_check_external() {
  local output missing
  if output=$(compose_dry_run "$@"); then return; fi
  missing=$(grep -E 'declared as external|external volume' <<<"$output") || return 0
  die "$1: $missing. Create it there, also if only a dependency of that host's services uses it. No container was changed."
}

# Older versions of Compose fail after they have reported a change to a service with an inline config.
step_dry_run() {
  local output service
  if output=$(compose_dry_run "$@") || [[ $# = 2 && $output == *Recreate* ]]; then
    add_section "dry-run $1" "$output"
  else
    [ $# -gt 2 ] || die "Compose cannot compare $2 with its containers on $1: $output"
    for service in "${@:2}"; do step_dry_run "$1" "$service"; done
  fi
}

# Prints a file of a container, and a dot that keeps its last line break. Usage: container_file HOST CONTAINER PATH
container_file() {
  { on "$1" cp --follow-link "$2:$3" - | tar -xOf -; } 2>/dev/null || on "$1" version >/dev/null || return
  echo .
}

# Usage: step_compare_content HOST CONTAINER PATH CONTENT
step_compare_content() {
  local content
  content=$(container_file "$@")
  [ "$content" = "$4." ] || add_section "changed-file $1 $2"
}

# Compose prints the variables that it has read from the environment and from .env files. Before version 2.27, only the
# environment can be compared. Usage: step_compare_variable HOST CONTAINER PATH VARIABLE
step_compare_variable() {
  local content variables next=$'^[[:alnum:]_.-]+='
  content=$(container_file "$@")
  variables=$'\n'$(compose config --environment 2>/dev/null || env)$'\nEND='
  [[ $variables == *$'\n'"$4="* ]] || return 0
  [[ ${variables#*$'\n'"$4=${content%.}"$'\n'} =~ $next ]] || add_section "changed-file $1 $2"
}

# These steps change containers. They share the variables host, service, trial, advice, drained and kept. The last two
# hold a host and the names of containers, which contain no spaces and are split into words on purpose.
# shellcheck disable=SC2086
{
  stop_if_interrupted() { if [ -n "$is_interrupted" ] || ! kill -0 $$ 2>/dev/null; then exit 130; fi; }

  # Prints the service's containers on the host, except those that are kept.
  new_containers() {
    local label=--filter=label=com.docker.compose except=''
    [ -z "$trial" ] || { echo "$trial" && return 0; }
    [ "${kept%% *}" != "$host" ] || except=$kept
    on "$host" ps --all --format '{{.Names}}' "$label.project=$project" "$label.service=$service" "$label.oneoff=False" |
      awk -v except=" $except " '!index(except, " " $0 " ")'
  }

  step_begin() {
    stop_if_interrupted
    host=$1 project=$2 service=$3 trial='' advice='' drained=''
    say "$host: $service: $4"
  }

  step_keep() { kept=$*; }
  step_commit() { kept='' trial=''; }
  step_advise() { advice=$1; }
  step_up() { compose_on "$host" --progress quiet up --detach --no-deps --no-build --pull never "$@" "$service"; }
  step_rename() { on "$1" rename "$2" "$3"; }
  step_stop() { on "$1" stop "${@:2}" >/dev/null; }
  step_remove() { step_stop "$@" && on "$1" rm "${@:2}" >/dev/null; }

  step_resume() {
    [ $# -gt 1 ] || return 0
    on "$1" start "${@:2}" >/dev/null || return 1
    # The agent may not know a container that has no services.
    agent "$1" deploy drain -undo "${@:2}" >/dev/null 2>&1 || true
  }

  step_start_new() {
    local new
    new=$(new_containers)
    on "$host" start $new >/dev/null
  }

  step_trial() {
    trial=$1
    compose_on "$host" --progress quiet run --detach --no-deps --service-ports --use-aliases --name "$trial" \
      --label SERVICE_REGISTER=true "$service" >/dev/null
  }

  # Usage: step_drain HOST MINIMUM CONTAINER...
  step_drain() {
    local output
    drained="$1 ${*:3}"
    output=$(agent "$1" deploy drain "-min-healthy=$2" "-wait=${drain_wait_s}s" "${@:3}" 2>&1) || true
    case $output in
      *'Refusing to drain'*) say "$1: no other instance is healthy, so nothing is drained" ;;
      *"Drained $3"*) echo "$output" ;;
      *) die "$output" ;;
    esac
    [ -z "$kept" ] || stop_if_interrupted
  }

  # Waits until the new containers meet a condition, and have not changed their state for some seconds. After a failure,
  # it prints their logs. Usage: step_await CONDITION STABLE_SECONDS
  step_await() {
    local new name
    new=$(new_containers)
    [ -n "$new" ] || die "$service has no new container on $host"
    if await_condition "$@" $new; then return; fi
    for name in $new; do on "$host" logs --tail=20 "$name" || true; done
    exit 1
  }

  # Usage: await_condition CONDITION STABLE_SECONDS CONTAINER...
  await_condition() {
    local condition=$1 stable_s=$2 states previous='' since reason deadline=$((SECONDS + timeout_s + $2))
    shift 2
    while stop_if_interrupted; do
      states=$(on "$host" inspect --format "$state_format" "$@") || return
      [ "$states" = "$previous" ] || since=$SECONDS previous=$states
      reason=$states
      if [[ $condition == *completed ]] && all_match 'is exited with code 0' "$states"; then
        return
      elif [[ $states =~ is\ exited\ with\ code\ [1-9] ]]; then
        break
      elif [ "$condition" != completed ] && all_match 'is running.* restarts(, healthy)?$' "$states"; then
        reason=$(agent "$host" deploy wait -timeout=2s "${@/#/-container=}" 2>&1) || true
        reason=${reason#Timed out after *: }
        if [[ $reason == Passing* ]] || [[ $condition != registered && $reason == *'is not in service'* ]]; then
          [ $((SECONDS - since)) -lt "$stable_s" ] || return 0
          reason=$states
        fi
      fi
      # A migration may take any time, unless it has failed and Docker keeps restarting it.
      if [[ $condition != completed || $states != *', 0 restarts'* ]] && [ "$SECONDS" -ge "$deadline" ]; then
        reason="Timed out after ${timeout_s}s (PORTOLAN_TIMEOUT): $reason"
        break
      fi
      sleep 0.5
    done
    echo "$reason"
    return 1
  }

  all_match() { ! grep -qvE "$1" <<<"$2"; }

  # The new containers are removed last, so that a repeated command finds that this one was interrupted.
  return_to_kept() {
    local new
    say "$host: undoing the change to $service"
    new=$(new_containers) || return 1
    # A trial may have failed before its container existed.
    [ -z "$new" ] || step_stop "$host" $new || [ -n "$trial" ] || return 1
    step_resume $kept || return 1
    [ -z "$new" ] || on "$host" rm $new >/dev/null || true
  }

  # Runs when the steps end early, and waits for a lost connection to return. In a trap, `return` needs an explicit code.
  recover() {
    set +e
    [ -n "$host" ] || die 'no container was changed'
    if [ -n "$kept$drained" ] && ! await on "$host" version; then
      say "$host does not respond, so $service may be out of service there."
    elif [ -z "$kept" ]; then
      [ -z "$drained" ] || agent "${drained%% *}" deploy drain -undo ${drained#* } >/dev/null 2>&1
      [ -z "$advice" ] || echo "$advice"
    elif [ "$kept" = "$host" ]; then
      return_to_kept && say "$host has no container of $service, as before."
    elif return_to_kept; then
      say "${kept%% *} keeps its previous containers of $service."
    else
      say "The previous containers of $service could not be started."
    fi
    die "the $command stopped at $host. The rows of the plan before $service on that host are complete."
  }
}

# Runs the steps in their own process group, and with their output in a file. Neither Ctrl-C nor a closed terminal or
# pipe can therefore end a Docker command halfway. A signal only makes the steps stop at the next safe point.
run_protected() {
  local log worker status=0 is_signalled=''
  log=$(mktemp)
  # shellcheck disable=SC2094
  exec 3<"$log" 4>>"$log"
  rm "$log"
  # A signal that arrives before the worker's ID is known must not end this process and leave the worker running.
  trap 'is_signalled=1' HUP INT TERM
  set -m
  (
    set +m
    is_interrupted='' host='' kept='' drained='' advice=''
    trap 'is_interrupted=1' HUP INT TERM
    trap recover EXIT
    run_steps "$1"
    trap - EXIT
  ) </dev/null >&4 2>&4 &
  worker=$!
  set +m
  trap '' PIPE
  trap 'kill "$worker" 2>/dev/null || true; say "stopping at the next safe point" || true' HUP INT TERM
  [ -z "$is_signalled" ] || kill "$worker" 2>/dev/null || true
  { echo "$worker" >"$directory/deployment.pid"; } 2>/dev/null || true
  while kill -0 "$worker" 2>/dev/null; do
    cat <&3 >&2 || true
    sleep 0.1 || true
  done
  cat <&3 >&2 || true
  wait "$worker" || status=$?
  rm -f "$directory/deployment.pid" 2>/dev/null || true
  return "$status"
}

# The steps of a command that was killed continue until their next safe point.
await_previous_steps() {
  local pid
  pid=$(cat "$directory/deployment.pid" 2>/dev/null) && is_deployment "$pid" || return 0
  say "waiting for another deployment to end (process $pid)"
  while is_deployment "$pid"; do sleep 1; done
}

is_deployment() { [[ $(ps -p "$1" -o args= 2>/dev/null) =~ cluster\.sh\ (deploy|rollout) ]]; }

# Prints the absolute paths that COMPOSE_FILE lists if Compose runs in a directory, whose .env file may set that variable.
# Compose prints its variables only for a valid project, and not before version 2.27. Usage: listed_files DIRECTORY
listed_files() {
  local compose_directory=. list=${COMPOSE_FILE:-} separator=${COMPOSE_PATH_SEPARATOR:-} variables path
  if [ -z "$list" ]; then
    compose_directory=$1
    variables=$({ compose config --environment || cat "$1/.env" || true; } 2>/dev/null | tr -d "\"'\r")
    list=$(sed -n 's/^COMPOSE_FILE=//p' <<<"$variables")
    separator=${separator:-$(sed -n 's/^COMPOSE_PATH_SEPARATOR=//p' <<<"$variables")}
  fi
  while read -r path; do
    case $path in
      '') ;;
      /*) echo "$path" ;;
      *) echo "$(in_compose_directory pwd -P)/$path" ;;
    esac
  done <<<"${list//${separator:-:}/$'\n'}"
}

# Selects a file as Compose would. A file with a default name gets its override file, and one that COMPOSE_FILE lists
# gets the others in that list.
select_file() {
  local parent place listed='' path defaults=''
  parent=$(dirname "$1")
  for place in . "$parent"; do
    # Compose ignores COMPOSE_FILE beside -f.
    [[ " ${compose_options[*]-} " =~ \ (-f|--file)\  ]] || listed=$(listed_files "$place")
    while read -r path; do
      [ ! "$path" -ef "$1" ] || { compose_directory=$place && return 0; }
    done <<<"$listed"
  done
  if [ -z "$listed" ]; then
    for path in "$parent"/{,docker-}compose.y{a,}ml; do [ ! -e "$path" ] || defaults+=$path; done
  fi
  if [ -n "$has_files" ] || [ ! "$defaults" -ef "$1" ]; then
    compose_options=(-f "$1" ${compose_options[@]+"${compose_options[@]}"})
    return
  fi
  compose_directory=$parent
  for path in "$parent"/{,docker-}compose.override.y{a,}ml; do
    [ ! -e "$path" ] || say "Compose also reads $path. To omit that file, write: -f $1"
  done
}

# Sets the options, and puts the other arguments into the array operands.
parse_arguments() {
  operands=() has_files='' is_named=${COMPOSE_PROJECT_NAME:-} is_dry_run='' ignores_unlisted=''
  while [ $# -gt 0 ]; do
    [[ $1 != --*=* ]] || set -- "${1%%=*}" "${1#*=}" "${@:2}"
    case $1 in
      -f | --file | -p | --project-name | --profile | --env-file | --project-directory | --confirm-volumes)
        [ $# -gt 1 ] || die "$1 needs a value"
        [[ $1 != -f && $1 != --file && $1 != --project-directory ]] || has_files=1
        [[ $1 != --env-file || $2 == /* ]] || set -- "$1" "$(pwd)/$2" "${@:3}"
        [[ $1 != -p && $1 != --project-name ]] || is_named=1
        if [ "$1" = --confirm-volumes ]; then plan_options+=("-confirm-volumes=$2"); else compose_options+=("$1" "$2"); fi
        shift
        ;;
      --force-recreate) plan_options+=(-force-recreate) ;;
      --dry-run) is_dry_run=1 ;;
      --ignore-unlisted) ignores_unlisted=1 ;;
      -*) die "unknown option $1. See: cluster.sh --help" ;;
      *) operands+=("$1") ;;
    esac
    shift
  done
}

# Usage: deploy_project [SERVICE]
deploy_project() {
  local host steps
  await_previous_steps
  share_connections
  report_project "$@"
  for host in $(hosts); do report_host "$host"; done
  report_members
  choose_planner
  steps=$(plan -prepare)
  run_steps "$steps"
  steps=$(plan)
  [ -z "$unpulled_hosts" ] || say "Warning: a pull failed on$unpulled_hosts, so an image may be older than the one in its registry."
  if [ -n "$is_dry_run" ]; then
    say 'This is a dry run, so no container was changed.'
  elif [ -z "$steps" ]; then
    say 'Everything is up to date.'
  else
    run_protected "$steps"
    say "The $command is complete." || true
  fi
}

cmd_deploy() {
  command=deployment
  parse_arguments "$@"
  [ ${#operands[@]} -le 1 ] || die 'deploy takes one file. Use -f for several, and rollout for a single service.'
  [ ${#operands[@]} = 0 ] || select_file "${operands[0]}"
  deploy_project
}

cmd_rollout() {
  local host
  command=rollout
  parse_arguments "$@"
  set -- ${operands[@]+"${operands[@]}"}
  if [ $# -gt 1 ] && { [ -z "$has_files" ] || [ -f "$1" ]; }; then select_file "$1" && shift; fi
  [ $# -gt 0 ] || die 'rollout needs a service'
  plan_options+=("-service=$1")
  for host in "${@:2}"; do plan_options+=("-host=$host"); done
  deploy_project "$1"
}
