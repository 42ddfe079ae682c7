# shellcheck shell=bash
# The command `cli` of cluster.sh, which sources this file. docs/optional/hosts.md describes it.
#
# Root on a host can read every token that the host receives. A client agent therefore gets deploy.token, or, for a command
# that changes the agent itself, a temporary token that permits nothing on other nodes.

# The lifetime of a temporary token. Its commands take seconds, and the token remains only if the script is killed.
temporary_token_ttl=5m

# Runs the CLI in a host's agent with CONSUL_HTTP_TOKEN. Usage: run_cli HOST ARGUMENT...
run_cli() {
  local terminal=-i
  [ ! -t 0 ] || [ ! -t 1 ] || terminal=-it
  if [ "${2:-}" = doctor ] && ! are_flags_or_addresses "${@:3}"; then
    run_with_hidden_arguments "$1" "$terminal" "${@:2}"
  else
    on "$1" exec "$terminal" -e CONSUL_HTTP_TOKEN portolan portolan "${@:2}"
  fi
}

are_flags_or_addresses() {
  local argument pattern='^(-[^ ]*|[[:alnum:]_.-]*(:[0-9]{1,5})?)$'
  for argument; do [[ $argument =~ $pattern ]] || return 1; done
}

# A pasted URL or message can hold a password, and arguments appear in Docker's events and in the host's process list.
# They are therefore passed in a variable, in a way that agents of all versions accept.
# Usage: run_with_hidden_arguments HOST TERMINAL_OPTION ARGUMENT...
run_with_hidden_arguments() {
  local start='process.argv.push(...process.env.CLI_ARGUMENTS.split("\x1f").slice(0, -1)); require(process.argv[1])'
  CLI_ARGUMENTS=$(printf '%s\037' "${@:3}") on "$1" exec "$2" -e CONSUL_HTTP_TOKEN -e CLI_ARGUMENTS portolan \
    node -e "$start" /usr/local/lib/portolan/portolan.cjs
}

# Prints the ACL resource that a command must write and that deploy.token lacks: `agent`, `node` or nothing.
written_resource() {
  local command_line=" $* "
  local help_or_token=' --?(h|help|token|token-file)[= ]' service=' --?service[= ]' change=' --?(enable|disable)[= ]'
  [[ ! $command_line =~ $help_or_token ]] || return 0
  case $command_line in
    ' reload '* | ' leave '* | ' join '* | ' acl set-agent-token '*) echo agent ;;
    ' maint '*) [[ $command_line =~ $service || ! $command_line =~ $change ]] || echo node ;;
  esac
}

# Prints the node name of a client agent. The host itself is not asked, because it could name another node to get a token
# for that one. Usage: client_node HOST SERVER
client_node() {
  local address clients node
  address=$(advertised_in "$(workstation_settings "$1" || true)")
  [ -n "$address" ] || address=$(look_up "$2" "$1")
  clients=$(members "$2" deploy | awk '$3 == "alive" && $4 == "client" { sub(/:[0-9]+$/, "", $2); print $1, $2 }' | tr -d '[]') ||
    exit
  node=$(awk -v address="$address" '$2 == address { print $1 }' <<<"$clients")
  # A host that is named by another address is the only member that no other host accounts for.
  [ -n "$node" ] || node=$(unlisted_members deploy "$2" "$1") || exit
  [[ $node =~ ^[[:alnum:]_.-]+$ && $'\n'$clients == *$'\n'"$node "* ]] ||
    die "the servers do not show which client agent runs on $1. Check that '$host_command cli members' lists it as alive." \
      "If it has another address there, write PORTOLAN_ADVERTISE_ADDR=ADDRESS to $directory/$1.env."
  echo "$node"
}

# Runs a command with a token that permits it on one client agent.
# Usage: run_with_temporary_token HOST ADMIN_TOKEN RESOURCE ARGUMENT...
run_with_temporary_token() (
  host=$1 admin_token=$2 accessor=''
  server=$(first_server)
  has_leader "$server" || die "this command needs a token from the servers, but they have no leader. Run: $host_command cli doctor"
  node=$(client_node "$host" "$server")
  rules="agent \"$node\" { policy = \"write\" }"
  [ "$3" = agent ] || rules="agent \"$node\" { policy = \"read\" } node \"$node\" { policy = \"write\" }"
  policy=portolan-temporary-$3-$(sha256_of_input <<<"$node" | cut -c 1-12)
  description="-description=A command of cluster.sh on $node"

  acl() { agent_with_token "$server" "$admin_token" acl "$@" </dev/null; }
  create_policy() { acl policy create "-name=$policy" "$description" "-rules=$rules" >/dev/null; }
  delete_policy() { acl policy delete "-name=$policy" >/dev/null 2>&1 || true; }
  # A killed script leaves its policy, which permits nothing once the token has expired.
  create_policy 2>/dev/null || { delete_policy && create_policy; }
  trap 'exit 130' INT
  trap '[ -z "$accessor" ] || acl token delete "-id=$accessor" >/dev/null || true; delete_policy' EXIT
  token=$(acl token create "-policy-name=$policy" "$description" "-expires-ttl=$temporary_token_ttl")
  accessor=$(awk '$1 == "AccessorID:" { print $2 }' <<<"$token")

  status=0
  CONSUL_HTTP_TOKEN=$(awk '$1 == "SecretID:" { print $2 }' <<<"$token") run_cli "$host" "${@:4}" || status=$?
  # The container ends with its agent, which can kill `leave` (137) before it has printed the result.
  [ "$4:$status" = leave:137 ] || exit "$status"
)

# Copies the errors of the CLI, and replaces its advice to use admin.token. Usage: replace_token_advice ADVICE
replace_token_advice() {
  local line
  while IFS= read -r line || [ -n "$line" ]; do
    case $line in
      'This command needs the token in admin.token'*) echo "$program: $1" ;;
      'Pass it into a container with'* | 'If you did, run "portolan doctor"'*) ;;
      *) printf '%s\n' "$line" ;;
    esac
  done
}

# Runs a command on a client agent with deploy.token. Usage: run_with_deploy_token HOST ADVICE ARGUMENT...
run_with_deploy_token() {
  CONSUL_HTTP_TOKEN=$(read_token deploy)
  case $3 in
    # These commands can need admin.token. They get no terminal, which would mix their errors with their output.
    acl | config | connect | event | exec | force-leave | intention | join | keyring | kv | leave | lock | maint | operator | \
      reload | snapshot)
      { on "$1" exec -i -e CONSUL_HTTP_TOKEN portolan portolan "${@:3}" 2>&1 >&3 | replace_token_advice "$2" >&2; } 3>&1
      ;;
    *) run_cli "$1" "${@:3}" ;;
  esac
}

# Succeeds if a token permits everything. Without the file admin.token, only a server can tell.
is_admin_token() {
  local server
  if has_token admin; then
    [ "$1" = "$(read_token admin)" ]
  else
    server=$(find_server) &&
      [[ $(agent_with_token "$server" "$1" acl token read -self 2>/dev/null </dev/null) == *' - global-management'* ]]
  fi
}

# Usage: cli_on_client HOST ARGUMENT...
cli_on_client() {
  local host=$1 admin_token=$CONSUL_HTTP_TOKEN resource
  shift
  [ -n "$admin_token" ] || ! has_token admin || admin_token=$(read_token admin)
  if has_token admin && [[ $* == *"$(read_token admin)"* ]]; then
    die "$host is not a server, so it must not receive admin.token. Remove the token from the arguments."
  fi
  resource=$(written_resource "$@")
  if [ -n "$CONSUL_HTTP_TOKEN" ] && ! is_admin_token "$CONSUL_HTTP_TOKEN"; then
    run_cli "$host" "$@"
  elif [ -z "$admin_token" ]; then
    run_with_deploy_token "$host" "this command needs $directory/secrets/admin.token, which does not exist" "$@"
  elif [ -n "$resource" ]; then
    run_with_temporary_token "$host" "$admin_token" "$resource" "$@"
  else
    run_with_deploy_token "$host" \
      "this command acts on the whole cluster, and $host is not a server. Run it without -host, so that a server runs it." "$@"
  fi
}

cmd_cli() {
  local host=''
  if [[ $1 == -host=* ]]; then host=${1#-host=} && shift && require_member "$host"; fi
  # The cluster commands send admin.token through their tunnel, and have the same result on every host.
  if [ -z "$host" ] || { [ "${1:-}" = cluster ] && ! is_server "$host"; }; then host=$(first_server); fi
  require_login "$host"
  CONSUL_HTTP_TOKEN=$(visible_characters <<<"${CONSUL_HTTP_TOKEN:-}")
  export CONSUL_HTTP_TOKEN
  if ! is_server "$host"; then
    cli_on_client "$host" "${@:-help}"
    return
  fi
  if [ -z "$CONSUL_HTTP_TOKEN" ]; then
    if has_token admin; then CONSUL_HTTP_TOKEN=$(read_token admin); else CONSUL_HTTP_TOKEN=$(read_token deploy); fi
  fi
  if [ "${1:-}" = cluster ]; then cli_with_secrets "$host" "$@"; else run_cli "$host" "$@"; fi
}
