# shellcheck shell=bash
# Chooses the address of a host's agent for cluster.sh, which sources this file. docs/optional/hosts.md has the rules.

# This comment marks the lines of a host's .env that the script has chosen.
address_mark='# chosen by cluster.sh'
# This line tells `add` that the host needs a fixed address before another one joins it.
follows_line="# The only host of a cluster follows its network. $address_mark"
# The route to this documentation address is a host's default route. No packet is sent to it.
outside_address=198.51.100.254

is_private() {
  [[ $1 =~ ^(10\.|192\.168\.|172\.(1[6-9]|2[0-9]|3[01])\.|100\.(6[4-9]|[7-9][0-9]|1[01][0-9]|12[0-7])\.|f[cd]) ]]
}

# The scripts of the next functions are expanded on the host.
# shellcheck disable=SC2016
{
  # A host's own name often stands for a loopback address, which is omitted.
  first_usable_address() { awk '!/^(127\.|::1)/ && !seen++ { print $1 }'; }

  # Prints the address that a host's name has on another host, if it has one. Usage: look_up ON_HOST HOST
  look_up() {
    shell_on "$1" 'getent ahostsv4 "$1" || getent ahosts "$1" || echo "$1" | grep -xE "[0-9.]+"' "${2#*@}" |
      first_usable_address || true
  }

  # Prints the address that a host's name has on another host, or else the one at which the workstation has logged in.
  # Usage: resolve ON_HOST HOST
  resolve() {
    look_up "$1" "$2" | grep . || shell_on "$2" 'echo "$SSH_CONNECTION"' | cut -d' ' -f3 | first_usable_address
  }

  # Usage: interface_of HOST ADDRESS
  interface_of() { shell_on "$1" 'ip -o address show to "$1"' "$2" | awk 'NR == 1 { print $2 }'; }

  is_own_address() { [[ $(shell_on "$1" 'ip route get "$1" 2>/dev/null' "$2") == local* ]]; }

  # Prints the address from which a host sends to another address. Usage: source_address HOST ADDRESS
  source_address() { shell_on "$1" 'ip route get "$1"' "$2" | sed -n 's/.* src \([^ ]*\).*/\1/p'; }

  # Succeeds if one host finds the SSH server of another at an address. Usage: reaches FROM_HOST HOST ADDRESS
  reaches() {
    # Each type of key takes a connection, and a firewall may limit their rate.
    local keys='for type in $3; do
      ssh-keyscan -T 3 -t "$type" -p "$1" "$2" 2>/dev/null | grep -v "^#" | cut -d" " -f2- | grep . && break
    done' port own
    port=$(shell_on "$2" 'echo "${SSH_CONNECTION##* }"')
    own=$(shell_on "$2" "$keys" "$port" "$(source_address "$2" "$3")" 'ed25519 ecdsa rsa')
    [ -n "$own" ] && [ "$own" = "$(shell_on "$1" "$keys" "$port" "$3" "${own%% *}")" ]
  }
}

installed_settings() { in_agent_directory "$1" '[ ! -e .env ] || cat .env' </dev/null | plain_text; }
without_chosen_lines() { sed "/$address_mark\$/d" <<<"$1"; }
follows_network() { [[ $1 == *"$follows_line"* ]]; }

# Prints the settings of a host without the lines that the script has chosen. Usage: user_settings HOST INSTALLED_SETTINGS
user_settings() { workstation_settings "$1" || without_chosen_lines "$2"; }

# Prints the address that PORTOLAN_ADVERTISE_ADDR or the key advertise_addr has in some settings.
advertised_in() {
  plain_assignments <<<"$1" | LC_ALL=C sed -nE -e "s/^PORTOLAN_ADVERTISE_ADDR=[\"']?([0-9a-fA-F.:]*).*/\1/p" \
    -e 's/^[^#]*advertise_addr[\\"[:blank:]]*[=:][\\"[:blank:]]*([0-9a-fA-F.:]+).*/\1/p' | tail -n 1
}

# Prints the address at which the cluster knows a running server. Its name may stand for another one.
member_address() {
  local name
  name=$(node_name "$1" viewer) || return
  members "$1" viewer | awk -v name="$name" '$1 == name { sub(/:[0-9]+$/, "", $2); print $2 }' | tr -d '[]'
}

# Prints the lines that make an agent advertise one address and listen on one. Usage: address_lines ADVERTISE BIND
address_lines() { printf '%s\n' "PORTOLAN_ADVERTISE_ADDR=$1 $address_mark" "PORTOLAN_BIND_ADDR=$2 $address_mark"; }

# Succeeds if an agent already advertises a public address without listening on it, as behind a floating address.
# Usage: is_forwarded ADDRESS INSTALLED_SETTINGS
is_forwarded() { ! is_private "$1" && [[ $(advertised_in "$2") == "$1" && $2 != *"PORTOLAN_BIND_ADDR=$1 "* ]]; }

address_remedy() {
  echo "If the network is a VPN, start it. Otherwise, write PORTOLAN_ADVERTISE_ADDR=ADDRESS to $directory/$1.env."
}

# Prints the lines that fix a host's address to the one at which a server reaches it. With the word `named`, the others
# join the host through its name. Usage: choose_address HOST SERVER [named]
choose_address() {
  local host=$1 server=$2 installed address named server_address='' source remedy
  remedy=$(address_remedy "$host")
  log_in_to_all "$server"
  installed=$(installed_settings "$host") || exit
  address=$(advertised_in "$(user_settings "$host" "$installed")")
  [ -n "${3:-}" ] || server_address=$(member_address "$server" 2>/dev/null) || true
  [ -n "$server_address" ] || server_address=$(resolve "$host" "$server")
  # A single server whose name is `localhost` detects its address itself.
  [ -n "$address$server_address" ] || return 0
  source=$(source_address "$host" "${server_address:-$address}") || die "$host has no route to $server. $remedy"

  if [ -z "$address" ]; then
    address=$source
    named=$(resolve "$server" "$host")
    if [ -z "$named" ] || [ "$named" = "$source" ]; then
      :
    elif [ -n "${3:-}" ] && is_own_address "$host" "$named"; then
      address=$named
    elif ! reaches "$server" "$host" "$source"; then
      # The host is behind NAT, or a firewall blocks SSH between the hosts.
      if ! is_private "$server_address" || { is_private "$named" && reaches "$server" "$host" "$named"; }; then
        address=$named
      elif [ -n "${3:-}" ]; then
        die "$host does not have the address $named, and $server does not reach it there. $remedy"
      fi
    fi
    if is_private "$server_address" && ! is_private "$address"; then
      die "$host would reach $server_address from its public address $address. $remedy"
    fi
  fi

  say "$host: the other hosts reach it at $address"
  is_private "$address" || say "$host: that address is public, and calls are not encrypted. See docs/guides/network.md."
  # Behind NAT, the agent listens on the address to which the router forwards. A private address that is only missing
  # must not make it listen on a public one.
  if is_own_address "$host" "$address" || ! { is_private "$source" || is_forwarded "$address" "$installed"; }; then source=$address; fi
  address_lines "$address" "$source"
}

# Succeeds if a server is the only host in the list, and its agent, if that responds, knows no other member.
is_only_member() {
  [ "$(hosts)" = "$1" ] && is_server "$1" && [ "$(members "$1" viewer 2>/dev/null | awk '$3 != "left"' | wc -l)" -le 1 ]
}

# Prints the lines for the only server of a cluster. While it has no other members, its agent follows the host's network.
single_server_lines() {
  local installed address outward interface
  installed=$(installed_settings "$1") || exit
  if [ -n "$(advertised_in "$(user_settings "$1" "$installed")")" ] || ! is_only_member "$1"; then
    choose_address "$1" "$1" named
    return
  fi
  echo "$follows_line"
  address=$(resolve "$1" "$1")
  outward=$(source_address "$1" "$outside_address" 2>/dev/null) || true
  is_private "$address" && [ -n "$outward" ] && ! is_private "$outward" || return 0
  # The host has a public side, on which the agent must not listen.
  interface=$(interface_of "$1" "$address")
  [ -n "$interface" ] || die "$1 does not have the address $address. $(address_remedy "$1")"
  if [[ $address == *:* ]]; then
    address_lines "$address" "$address"
  else
    echo "PORTOLAN_BIND_ADDR='$(private_address_template "$interface")' $address_mark"
  fi
}

# Prints a template for the private IPv4 address of an interface. Without one, the result is the loopback address, whose
# network is the largest, so that the agent still starts.
private_address_template() {
  local networks='10.0.0.0/8|172.16.0.0/12|192.168.0.0/16|100.64.0.0/10|127.0.0.0/8'
  echo "{{ GetAllInterfaces | include \"name\" \"^($1|lo)\$\" | include \"network\" \"$networks\" |" \
    'sort "size,address" | attr "address" }}'
}

# Prints a host's new .env. A setting of the user replaces the chosen address. Usage: new_settings HOST [ADDRESS_LINES]
new_settings() {
  local installed settings lines=${2:-} address overrides='bind_addr|PORTOLAN_BIND_ADDR'
  require_text "$directory/agent.env" "$directory/$1.env"
  installed=$(installed_settings "$1") || exit
  settings=$(user_settings "$1" "$installed")
  address=$(advertised_in "$settings")
  if [ $# = 1 ]; then
    lines=$(sed -n "/$address_mark\$/p" <<<"$installed")
    if [ -n "$lines" ] && { follows_network "$lines" || is_only_member "$1"; }; then
      lines=$(single_server_lines "$1") || exit
    elif [ -n "$lines" ] && [ -n "$address" ] && [ "$address" != "$(advertised_in "$lines")" ]; then
      lines=$(choose_address "$1" "$(hosts server | sed -n 1p)") || exit
    fi
  fi
  # Only the agent knows the address of a template.
  [ -n "$address" ] || overrides+='|advertise_addr'
  ! grep -qE "^([^#]*[^#[:alnum:]_])?($overrides)([^[:alnum:]_]|\$)" <<<"$settings" || lines=''
  [ -z "$lines" ] || echo "$lines"
  if [ -n "$(advertised_in "$lines")" ] && plain_assignments <<<"$settings" | grep '^PORTOLAN_ADVERTISE_ADDR=.*[$]' >/dev/null; then
    say "Warning: PORTOLAN_ADVERTISE_ADDR of $1 has a variable, so its agent may listen on another address. Write the address itself."
  fi
  printf '%s\n' "$settings"
}
