# shellcheck shell=bash disable=SC2154,SC2034
# Chooses where `portolan deployment-plan` runs, and passes the report to it.

plan_options=()
# The command that runs the planner, and the hosts that may run it.
planner=() planner_hosts=()
# This is set if only the planner of version 0.4.0 is available, which cannot verify a deployment.
has_old_planner=''
# If the planner must not see the whole file, this array holds the only service that it gets.
excerpt=()
# The sections that describe the hosts.
report=''

# A server is already trusted with the cluster's keys. Any other host may see only the services that it will run.
# Usage: may_plan HOST [SERVICE [HOST...]]
may_plan() {
  local name label=--filter=label=com.docker.compose
  case $command in
    removal) return 0 ;;
    deployment) runs_all_services "$1" && return 0 || return 1 ;;
  esac
  for name in "${@:3}"; do [ "${name#*@}" != "${1#*@}" ] || return 0; done
  [ $# = 2 ] && [ -n "$(on "$1" ps --quiet "$label.project=$project" "$label.service=$2")" ]
}

# Usage: find_planner_hosts [SERVICE [HOST...]]
find_planner_hosts() {
  local name
  for name in "${agents[@]}"; do ! is_server "$name" || planner_hosts+=("$name"); done
  [ ${#planner_hosts[@]} = 0 ] || return 0
  for name in "${agents[@]}"; do ! may_plan "$name" "$@" || planner_hosts+=("$name"); done
}

planner_has() { "${planner[@]}" deployment-plan -help </dev/null 2>&1 | grep -e "$1" >/dev/null; }

# Succeeds if the planner has the features that this command needs beyond those of version 0.4.0.
is_planner_sufficient() {
  if [ -n "$is_strict" ]; then planner_has -strict; else ! needs_derivation || planner_has -derive; fi
}

use_host() {
  planner=(on "$1" exec -i portolan portolan)
  is_server "$1" || [ "$command" = deployment ] || excerpt=("${2:-}")
}

use_workstation() {
  docker version >/dev/null 2>&1 || return
  say 'no agent can plan this deployment, so the image of this clone does'
  [ -n "${PORTOLAN_IMAGE:-}" ] || docker build --quiet -t "$image" "$repository" >/dev/null || return
  planner=(docker run --rm -i --network none --log-driver none "$image")
  if [ -n "$is_strict" ]; then planner_has -strict; else planner_has -derive; fi
}

# Prints the report's sections of one kind, with their headings.
reported() { printf '%s\n' "$report" | awk -v kind="$1" '/^### / { inside = $2 == kind } inside'; }

# Succeeds if the file has the key x-portolan, or if the file or one of its images may have a private port. The rest of
# the report also describes other projects.
needs_derivation() {
  [ "$command" != removal ] || return 1
  has_block_key || printf '%s\n' "$resolved" "$(reported images)" | tr '\n' ' ' |
    grep -iE 'cluster.ports[^[:alnum:]]+[[:alnum:]/, -]*/private' >/dev/null
}

# An agent that has responded about the lock can also verify a deployment. Usage: choose_planner [SERVICE]
choose_planner() {
  local name
  for name in ${planner_hosts[@]+"${planner_hosts[@]}"}; do
    [ "$name" = "$lock_host" ] || continue
    use_host "$name" "$@"
    if is_planner_sufficient; then return; fi
  done
  excerpt=()
  if use_workstation; then return; fi
  [ ${#planner_hosts[@]} != 0 ] ||
    die "this $command needs a server to plan it, because no listed host will run all that it deploys. List a server in $inventory, run Docker here, or roll out one service."
  if [ "$command" != removal ] && [ -z "$removes_orphans$skipped_hosts$is_strict" ] && ! needs_derivation; then
    for name in "${planner_hosts[@]}"; do
      use_host "$name" "$@"
      if planner_has -prepare; then has_old_planner=1 && return; fi
    done
  fi
  die "the agents are too old to plan this $command, and Docker does not run here. Run 'cluster.sh upgrade' first."
}

print_report() {
  section version 4
  report_input ${excerpt[@]+"${excerpt[@]}"}
  printf '%s\n' "$absent_sections" "$report" '### end'
}

# The planner of version 0.4.0 refuses a section that it does not know.
omit_new_sections() {
  [ -n "$has_old_planner" ] || { cat && return; }
  awk '/^### / { is_new = $2 ~ /^(version|home|excerpt|project-without-overrides|failed-pull)$/ } !is_new'
}

# Prints the steps. The last line is checked, because `docker exec` can report success after it has lost its connection.
plan() {
  local steps
  steps=$(print_report | omit_new_sections | "${planner[@]}" deployment-plan ${plan_options[@]+"${plan_options[@]}"} "$@") || true
  [ "${steps##*$'\n'}" = end ] || die "$outcome"
  printf '%s' "${steps%end}"
}

# Usage: run_steps STEPS [HOST]
# With a host, only the steps whose first argument it is are run.
run_steps() {
  local line word text arguments IFS=$'\n'
  for line in $1; do
    IFS=$' \t\n' arguments=()
    for word in $line; do
      text='' && printf -v text %b "$word"
      arguments+=("$text")
    done
    [ $# = 1 ] || [ "${arguments[1]}" = "$2" ] || continue
    "step_${arguments[0]}" "${arguments[@]:1}" </dev/null
  done
}

# Runs the steps of each host in order, and those of different hosts at the same time.
run_steps_by_host() {
  local parallel_steps=$1
  in_parallel run_steps_of_host "${reachable[@]}"
}

run_steps_of_host() { run_steps "$parallel_steps" "$1"; }
