#!/bin/sh
# Installs older versions of Compose from conda-forge into the folder $1. Each subfolder serves as DOCKER_CONFIG, and links
# to the buildx program $2. The versions are the oldest supported one, that of GitHub's runners, and the last of version 2.
set -eu
mkdir -p "$1"
for version in 2.26.1 2.38.2 2.40.1; do
  plugins=$1/$version/cli-plugins
  mkdir -p "$plugins"
  ln -sf "$(realpath "$2")" "$plugins/docker-buildx"
  [ ! -x "$plugins/docker-compose" ] || continue
  work=$(realpath "$1")/.work
  micromamba create --quiet --yes --root-prefix "$work/mamba" --prefix "$work/$version" --override-channels \
    --channel conda-forge --no-deps "docker-compose=$version" >/dev/null
  mv "$(find "$work/$version" -type f -name docker-compose | head -n 1)" "$plugins/"
done
rm -rf "$1/.work"
