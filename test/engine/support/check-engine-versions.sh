#!/bin/sh
# Fails if an engine in the folder $1 is older than the tests require. Later major versions pass, because Debian unstable
# offers only its current ones. After a failure the engines count as not installed, so that no test uses them.
set -eu
folder=$1

check() {
  found=$("$folder/$3" --version) || true
  major=$(echo "$found" | sed -n '1s/^[^ ]* version v\{0,1\}\([0-9]\{1,\}\)\..*/\1/p')
  [ "${major:-0}" -lt "$2" ] || return 0
  rm -f "$folder/stamp"
  echo "engine tests: expected $1 $2 or later, but $folder/$3 reports \"$found\"." >&2
  exit 1
}

check Docker 28 docker/bin/dockerd
check Podman 5 podman/bin/podman
