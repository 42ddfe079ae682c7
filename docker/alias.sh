#!/bin/sh
# Implements the commands `consul` and `registrator`, which are copies of this script. The entry point applies the image's
# defaults, so they also hold in a shell command or when a Compose file replaces the entry point.
entry_point=/usr/local/bin/portolan-entrypoint
[ ! -x $entry_point ] || exec $entry_point "${0##*/}" "$@"

# Users copy Consul's program into other containers, because it is a single file.
echo "==> $0 is a script that starts Portolan, and this container does not have Portolan." \
  "Run the command in a container of Portolan's image, as with 'docker exec CONTAINER ${0##*/} ...'," \
  "or build this container's image with 'FROM portolan-compat'" >&2
exit 127
