# shellcheck shell=bash disable=SC2154,SC2034
# Runs Compose for the steps. It gets the resolved copy of the user's files, so that an edit during a deployment has no
# effect. Compose cannot read back everything that it prints, though. If the copy would give it another project, it gets
# the user's own files, and an edit stops the deployment.

# This is set if Compose gets the user's own files. Each line is a path.
own_files=''
# The lines that `docker compose config` printed for those files, and the services that it was given.
planned_lines='' planned_services=()
# The Docker daemon on which the current command may build.
build_host=''
# The folder through which Compose reads the additions.
origin_folder=''

# The user's settings for Compose's output would hide what it plans, and only the planner decides what is removed.
with_variables() (
  for entry in ${variables[@]+"${variables[@]}"}; do export "${entry?}"; done
  unset COMPOSE_PROGRESS COMPOSE_REMOVE_ORPHANS
  # Compose 2.37 to 2.39 do not pass the option -H on to buildx. Only a build gets these variables, because a container
  # could inherit them. An attestation has a timestamp, which would give an unchanged image a new ID.
  [ -z "$build_host" ] || export DOCKER_HOST=ssh://$build_host DOCKER_CONTEXT='' BUILDX_NO_DEFAULT_ATTESTATIONS=1
  COMPOSE_IGNORE_ORPHANS=true "$@"
)

# In the next three functions, an empty HOST stands for the workstation, and ADDITIONS is an override file or empty.
# Usage: run_compose HOST COMPOSE_ARGUMENT...
run_compose() { if [ -n "$1" ]; then on "$1" compose "${@:2}"; else docker compose "${@:2}"; fi; }

# Usage: compose_with_copy HOST ADDITIONS COMPOSE_ARGUMENT...
compose_with_copy() {
  with_variables run_compose "$1" -f - ${2:+-f "$2"} --project-directory "$project_directory" --env-file /dev/null \
    ${profile_options[@]+"${profile_options[@]}"} "${@:3}" < <(printf '%s\n' "$resolved")
}

# Usage: compose_with_own_files HOST ADDITIONS COMPOSE_ARGUMENT...
compose_with_own_files() (
  local own_options=(${compose_options[@]+"${compose_options[@]}"})
  if [ -n "$2" ] && [ -n "$(option_values -f)" ]; then
    own_options+=(-f "$2")
  elif [ -n "$2" ]; then
    # With -f, Compose would ignore the .env file of its working directory.
    export COMPOSE_FILE=$own_files$'\n'$2 COMPOSE_PATH_SEPARATOR=$'\n'
  fi
  in_compose_directory with_variables run_compose "$1" ${own_options[@]+"${own_options[@]}"} "${@:3}" </dev/null
)

# Compose prints some lists in a random order.
sorted_lines() { LC_ALL=C sed '/^$/d' | LC_ALL=C sort; }

# Compares the copy with the user's files. Usage: choose_definition FILES JSON [SERVICE...]
choose_definition() {
  [ "$(compose_with_copy '' '' config --format json "${@:3}" 2>/dev/null || true)" != "$2" ] || return 0
  own_files=$1 planned_services=("${@:3}")
  planned_lines=$(printf '%s\n' "$printed" | sorted_lines)
  echo 'services: {}' >"$scratch/no-additions.yaml"
  # The script extends its PATH, which the files may use.
  [[ $2$printed != *"$PATH"* ]] || variables+=("PATH=$PATH")
}

# An empty override stands for the additions, so that Compose selects its files in the same way.
# Usage: require_planned_files ADDITIONS
require_planned_files() {
  local build_host='' lines
  lines=$(compose_with_own_files '' "${1:+$scratch/no-additions.yaml}" \
    config ${planned_services[@]+"${planned_services[@]}"} 2>/dev/null | sorted_lines) || true
  [ "$lines" = "$planned_lines" ] || die 'the Compose files or their variables have changed since the plan was made. Run the command again.'
}

# Succeeds if the planner has derived settings for a host.
has_additions() { [ -e "$scratch/$1.json" ]; }

# The agent reads the origin of a container's ports from the path of the additions, which Compose writes into a label
# (src/registrator/mapping/ports/derived-ports.ts). Usage: step_set_port_origin private|ordinary|own
step_set_port_origin() {
  origin_folder=ports-$1/
  mkdir -p "$scratch/$origin_folder"
  cp "$scratch/$host.json" "$scratch/$origin_folder"
}

# Usage: compose_on HOST COMPOSE_ARGUMENT...
compose_on() {
  local run=compose_with_copy additions=''
  ! has_additions "$1" || additions=$scratch/$origin_folder$1.json
  [ -z "$own_files" ] || { require_planned_files "$additions" && run=compose_with_own_files; }
  [ -n "$additions" ] || { "$run" "$1" '' "${@:2}"; return; }
  # Compose looks for the file of a secret on the workstation, although only the host needs it.
  { "$run" "$1" "$additions" "${@:2}" 2>&1 >&5 | sed '/secret file .* does not exist/d' >&2; } 5>&1
}
