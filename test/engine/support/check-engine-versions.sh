#!/bin/sh
# Fails unless the engines in the folder $1 have the major versions that the tests and the manual name. Debian unstable
# offers only its current ones. After a failure the engines count as not installed, so that no test uses them.
set -eu
folder=$1

check() {
  found=$("$folder/$3" --version)
  case $found in *" version $2."*) return ;; esac
  rm -f "$folder/stamp"
  echo "engine tests: expected $1 $2, but Debian unstable has \"$found\". Change the version in $0," \
    'in test/helpers/engine/engine-programs.ts and in docs/reference/compatibility.md.' >&2
  exit 1
}

check Docker 28 docker/bin/dockerd
check Podman 5 podman/bin/podman
