#!/bin/sh
# Prints the versions of the programs that are installed for the tests in the folder $1 (.cache by default) and on the
# PATH. It skips the missing ones, because a selection of tests installs only what it needs.
set -eu
cache=${1:-$(dirname "$0")/../../../.cache}

# Prints a label and the first line of a command's output, if the program exists.
report() {
  label=$1
  shift
  command -v "$1" >/dev/null 2>&1 || return 0
  printf '%-20s %s\n' "$label" "$("$@" 2>&1 | head -n 1)"
}

engines=$cache/engines
report Docker "$engines/docker/bin/dockerd" --version
report containerd "$engines/docker/bin/containerd" --version
report runc "$engines/docker/bin/runc" --version
report Podman "$engines/podman/bin/podman" --version
# conda-forge's builds do not report their versions, so the installation has recorded them.
[ ! -f "$engines/docker-cli.version" ] || report 'Docker CLI' cat "$engines/docker-cli.version"
[ ! -f "$engines/docker-compose.version" ] || report Compose cat "$engines/docker-compose.version"
for folder in "$cache"/compose/*; do
  [ ! -x "$folder/cli-plugins/docker-compose" ] || report Compose basename "$folder"
done
report Consul "$cache/peer/usr/bin/consul" version

report 'Docker (PATH)' dockerd --version
report 'containerd (PATH)' containerd --version
report 'runc (PATH)' runc --version
report 'Consul (PATH)' consul version
report 'Node.js (PATH)' node --version
