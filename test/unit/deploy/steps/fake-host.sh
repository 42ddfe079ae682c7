# shellcheck shell=bash disable=SC2034,SC2154
# Replaces the hosts and the clock for the functions of deploy/cluster.sh. The state is in files, because the steps run
# in subshells. fake-host.ts defines `respond`, which falls back to `simulate`.

fake=$PWD scratch=$PWD/scratch project=shop command=deployment timeout_s=3 reachable=(a b)

# After `unset`, SECONDS is an ordinary variable.
unset SECONDS
SECONDS=0
sleep() {
  if [ "${FUNCNAME[1]}" = run_protected ]; then wait "$worker"; else SECONDS=$((SECONDS + ${1/0.*/1})); fi
  [ "$SECONDS" -lt 300 ] || { echo 'The wait does not end.' >&2 && exit 99; }
}

record() { printf '%s\0' "$*" >>"$fake/calls"; }
call() { record "$@" && respond "$@"; }

docker() { if [ "$1" = -H ]; then call "${2#ssh://}" "${@:3}"; else call workstation "$@"; fi; }
ssh() { call ssh "$@"; }
agent() { call "$1" agent "${@:3}"; }
read_token() { echo token; }
start_watchdog() { record start_watchdog; }

# shellcheck disable=SC2317,SC2329
script_on() (
  set +eu +o pipefail
  script_host=$1 script=$2
  docker() { call "$script_host" "$@"; }
  shift 2
  eval "$script"
)

# Usage: add_container ID NAME STATE RESTART_POLICY [PROJECT SERVICE IS_ONE_OFF]
add_container() { echo "$2 $3 $4 project=${5:-shop} service=${6:-db} oneoff=${7:-False}" >"$fake/container-$1"; }

# Sets `file`, `name`, `state`, `policy` and `labels`.
find_container() {
  for file in "$fake"/container-*; do
    if [ -s "$file" ] && read -r name state policy labels <"$file" && [ "$name" = "$1" ]; then return 0; fi
  done
  return 1
}

list_containers() {
  local file name state policy labels option
  for file in "$fake"/container-*; do
    [ -s "$file" ] || continue
    read -r name state policy labels <"$file"
    [[ $state == running || $* == *--all* ]] || continue
    for option; do
      case $option in
        --filter=label=*) [[ " $labels " == *" ${option##*.} "* ]] || continue 2 ;;
        --filter=name=*) [[ $name =~ ${option#*name=} ]] || continue 2 ;;
      esac
    done
    echo "$name"
  done
}

# Usage: change_container COMMAND NAME [VALUE]
change_container() {
  local file name state policy labels
  if [ "$1" = rename ] && find_container "$3"; then return 1; fi
  find_container "$2" || return 1
  case $1 in
    start) state=running ;;
    stop) state=exited ;;
    rename) name=$3 ;;
    update) policy=$3 ;;
    rm) [ "$state" != running ] && : >"$file" && return 0 || return 1 ;;
  esac
  echo "$name $state $policy $labels" >"$file"
}

# Only the host `a` has containers. Usage: simulate HOST DOCKER_ARGUMENT...
simulate() {
  local each
  case $* in
    'a ps '*) list_containers "${@:3}" ;;
    'a start '* | 'a stop '* | 'a rm '*) for each in "${@:3}"; do change_container "$2" "$each" || return 1; done ;;
    'a rename '*) change_container "${@:2}" ;;
    'a update '*) change_container update "$4" "${3#--restart=}" ;;
    ?' version' | ?' agent drain -undo '*) ;;
    *) echo "$*" >>"$fake/unexpected" && return 1 ;;
  esac
}
