#!/bin/sh
# Starts the agent of the target `compat` from root. It makes the data directory writable, and then switches to an
# unprivileged user. The arguments are the agent's flags.
set -eu

effective=$(sed -n 's/^CapEff:[[:space:]]*//p' /proc/self/status)
# Succeeds if the process has the capability with this number.
has() { [ $((0x$effective >> $1 & 1)) = 1 ]; }

if ! has 6 || ! has 7; then
  echo '==> To switch from root to its user, the agent needs the capabilities SETUID and SETGID.' \
    'Add them, or start the container with --user consul' >&2
  exit 1
fi

# Gives the agent's user a directory and the agent's files in it. Other programs may have files there too.
take_ownership() {
  for name in . node-id owner.json network.json acl-tokens.json serf raft services checks; do
    [ -e "$1/$name" ] && ! $as_user test -w "$1/$name" || continue
    # The agent reports a directory that stays unwritable.
    case $name in
      .) chown "$uid:$gid" "$1" || true ;;
      *) chown -Rh "$uid:$gid" "$1/$name" || true ;;
    esac
  done
}

# This fails for the data of a Consul server, before any owner has changed.
directory=$(portolan agent -print-data-dir "$@")
# The output is not a path if the agent has no data directory or prints its help.
case $directory in /*) ;; *) directory=/portolan/data ;; esac
mkdir -p "$directory"

# The agent runs as the directory's owner unless that is root, so a user's files keep their owner.
owner=$(stat -L -c %u:%g "$directory")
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

take_ownership "$directory"
# The agent falls back to this directory if another agent has locked the mounted one.
[ -n "$(ls -A /portolan/data)" ] || take_ownership /portolan/data

kept=-all
! has 10 || kept=$kept,+net_bind_service
exec $as_user --no-new-privs --inh-caps="$kept" --ambient-caps="$kept" tini -s -- portolan agent "$@"
