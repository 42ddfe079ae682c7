#!/bin/sh
# Starts the agent of the target `compat` from root. It makes the data directory writable and the configuration
# directory readable, and then switches to an unprivileged user. The arguments are the agent's flags.
set -eu

default_directory=/portolan/data
# The directory and the agent's files in it. Other programs may have files there too.
agent_files='. node-id owner.json network.json acl-tokens.json serf raft services checks'

effective=$(sed -n 's/^CapEff:[[:space:]]*//p' /proc/self/status)
# Succeeds if the process has the capability with this number.
has() { [ $((0x$effective >> $1 & 1)) = 1 ]; }

if ! has 6 || ! has 7; then
  echo '==> To switch from root to its user, the agent needs the capabilities SETUID and SETGID.' \
    'Add them, or start the container with --user consul' >&2
  exit 1
fi

# Succeeds if the directory $1 has an entry whose name is not $2.
has_entries() {
  for entry_path in "$1"/* "$1"/.*; do
    case ${entry_path##*/} in . | .. | "${2:-}") continue ;; esac
    [ ! -e "$entry_path" ] && [ ! -L "$entry_path" ] || return 0
  done
  return 1
}

# Prints `UID:GID` if one user owns the directories and the agent's files in them, and can write to them.
print_sole_owner() {
  for parent; do
    for name in $agent_files; do
      [ ! -e "$parent/$name" ] || set -- "$@" "$parent/$name"
    done
  done
  listing=$(stat -L -c %u:%g:%A "$@") || return 1
  owner=''
  for item in $listing; do
    [ "${item%:*}" = "${owner:=${item%:*}}" ] || return 1
    case ${item##*:} in drwx* | -rw*) ;; *) return 1 ;; esac
  done
  echo "$owner"
}

# Gives the agent's user a directory and the agent's files in it.
take_ownership() {
  for name in $agent_files; do
    [ -e "$1/$name" ] && ! $as_user test -w "$1/$name" || continue
    # The agent reports a directory that stays unwritable.
    case $name in
      .) chown "$uid:$gid" "$1" || true ;;
      *) chown -Rh "$uid:$gid" "$1/$name" || true ;;
    esac
  done
}

# A custom image may have this script without that file.
library_file=/usr/local/lib/portolan/data-directory.sh
if ! directory=$([ -r $library_file ] && . $library_file && print_directory "$@"); then
  # This fails for the data of a Consul server, or a mount that a server may not use, before any owner has changed.
  directory=$(portolan agent -print-data-dir "$@")
  # The output is not a path if the agent has no data directory or prints its help.
  case $directory in /*) ;; *) directory=$default_directory ;; esac
fi
[ -d "$directory" ] || mkdir -p "$directory"

# The default directory gets a copy of the owner record. A client also uses it if another agent has locked the mounted one.
spare_directory=$default_directory
[ -d "$spare_directory" ] && ! has_entries "$spare_directory" || spare_directory=''

# Usually one user already owns all files, and they need not be tested one by one.
if owner=$(print_sole_owner "$directory" ${spare_directory:+"$spare_directory"}); then
  sole_user=${owner%:*}
else
  sole_user=''
  owner=$(stat -L -c %u:%g "$directory")
fi
# The agent runs as the directory's owner unless that is root, so a user's files keep their owner.
case $owner in
  0:*) owner=$(id -u consul):$(id -g consul) ;;
  *:0) owner=${owner%:*}:$(id -g consul) ;;
esac
uid=${CONSUL_UID:-${owner%:*}}
gid=${CONSUL_GID:-${owner#*:}}
groups=$gid
for group in $(id -G); do
  [ "$group" = 0 ] || groups=$groups,$group
done
as_user="/usr/bin/setpriv --reuid=$uid --regid=$gid --groups=$groups"

if [ "$sole_user" != "$uid" ]; then
  take_ownership "$directory"
  [ -z "$spare_directory" ] || take_ownership "$spare_directory"
fi

# Only the image's own configuration directories change their owner, and only if the agent could not start otherwise.
# Their files stay as they are.
for config_directory in /portolan/config "${CONSUL_CONFIG_DIR:-/consul/config}"; do
  case " $* " in *" -config-dir $config_directory "*) ;; *) continue ;; esac
  [ -d "$config_directory" ] || continue
  case $(stat -L -c %u:%A "$config_directory") in "$uid":* | *:d???r?[xs]r?[xt]) continue ;; esac
  ! $as_user test -r "$config_directory" -a -x "$config_directory" || continue
  if chown "$uid:$gid" "$config_directory" 2>/dev/null; then
    echo "==> Changed the owner of $config_directory to $uid:$gid, so that the agent can read it" >&2
  else
    echo "==> User $uid cannot read $config_directory, and its owner cannot be changed." \
      "Run 'chown $uid' for that directory on the host, or set CONSUL_UID to its owner" >&2
  fi
done

kept=-all
! has 10 || kept=$kept,+net_bind_service
exec $as_user --no-new-privs --inh-caps="$kept" --ambient-caps="$kept" tini -s -- portolan agent "$@"
