# shellcheck shell=bash disable=SC2154
# The step that tests whether a service reaches those on other hosts. A container of the agent's image connects from the
# service's network, so the service's own image needs no program for it.

# The time for one probe, in seconds. A failure that is only a warning gets no second one.
probe_s=10

# During a replacement, the new container makes the connections. Usage: calling_container HOST SERVICE
calling_container() {
  local label=--filter=label=com.docker.compose
  if [ -n "$kept" ]; then
    new_containers
  else
    on "$1" ps --format '{{.Names}}' --filter=status=running "$label.project=$project" "$label.service=$2" "$label.oneoff=False"
  fi | sed -n 1p
}

# Usage: step_connect HOST SERVICE AGENT_IMAGE error|warning TARGET...
step_connect() {
  local container output target reason deadline=$((SECONDS + timeout_s))
  while stop_if_interrupted; do
    container=$(calling_container "$1" "$2") || die "$1 does not respond, so the connections of $2 were not tested"
    # A task may have completed.
    [ -n "$container" ] || { say "$1: $2 is not running, so its connections were not tested" && return; }
    output=$(run_helper "$1" --network "container:$container" "$3" -- \
      portolan deployment-probe "-timeout=$((timeout_s < probe_s ? timeout_s : probe_s))s" "${@:5}" 2>&1) || true
    if [ "${output##*$'\n'}" = connected ]; then
      [ -n "$kept" ] || say "$1: $2 connects to ${*:5}"
      return
    elif [[ $output == *'Available commands are'* ]]; then
      say "Warning: the connections of $2 on $1 were not tested, because its agent is too old. Run 'cluster.sh upgrade'."
      return
    fi
    [[ $4 == error && $SECONDS -lt $deadline ]] || break
    sleep 1
  done

  if [[ $'\n'$output != *$'\n''failed '* ]]; then
    # A probe also cannot start in the network of a container that keeps crashing.
    [[ $4 == warning || $output != *'cannot join network'* ]] || die "$2 does not keep running on $1"
    say "Warning: the connections of $2 on $1 were not tested, because the probe did not run: ${output%%$'\n'*}"
    return
  fi
  while read -r _ target reason; do
    if [[ $target == :* ]]; then
      reason="$2 on $1 accepts no connection on its cluster port ${target#:}: $reason. It must listen on 0.0.0.0."
    else
      reason="$2 on $1 cannot connect to $target: $reason."
      [ -n "$kept" ] || reason+=" Find the cause with:"$'\n'"  cluster.sh cli -host=$1 doctor -from=$container ${target%%,*}"
    fi
    if [ "$4" = error ]; then say "$reason"; else say "Warning: $reason"; fi
  done < <(grep '^failed ' <<<"$output")
  [ "$4" = warning ] || die "$2 does not work on $1"
}
