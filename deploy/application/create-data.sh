#!/bin/sh
# Runs in a container of the agent's image, and creates the empty directories, the empty file or the link that data.sh lists.
# It changes nothing that exists, except for a directory that has only led to other data. Usage: create-data.sh PATH PARENT_MODE
set -eu
parent_mode=$2
chmod 700 /portolan-data

is_parent() { [ "$1" = /portolan-data ] || [ "$(stat -c %a "$1")" = "$parent_mode" ]; }

# A directory within other data gets the mode that Docker would give it.
create_parent() {
  [ ! -d "$1" ] || return 0
  create_parent "${1%/*}"
  if is_parent "${1%/*}"; then mkdir -m "$parent_mode" "$1"; else mkdir -m 755 "$1"; fi
}

create_parent "${1%/*}"
while read -r type mode owner group name; do
  if [ "$type" = link ]; then exec ln -sT "$name" "$1"; fi
  path=$1${name#.}
  if [ ! -e "$path" ]; then
    if [ "$type" = file ]; then : >"$path"; else mkdir "$path"; fi
  elif ! is_parent "$path"; then
    continue
  fi
  chown "$owner:$group" "$path"
  chmod "$mode" "$path"
done
sync -f "$1"
