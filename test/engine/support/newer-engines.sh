#!/bin/sh
# Unpacks Docker, Podman and Compose 5 into the folder $1 without installing them, because Debian 12 has only Docker 20.10.
# The engines have the current versions of Debian unstable. Compose comes from conda-forge, and so does the Docker CLI,
# because Debian's build needs several times as much CPU time to start.
#
#   docker/bin/           dockerd, docker, containerd, runc
#   docker/cli-plugins/   compose and buildx; `docker/` serves as DOCKER_CONFIG
#   podman/bin/           podman, conmon, runc and the network helpers
#   *.version             the versions of the Docker CLI and of Compose
#
# The script is idempotent and requires apt, patchelf and micromamba.
set -eu
mkdir -p "$1"
folder=$(realpath "$1")
unpack=$(dirname "$0")/unpack-unstable.sh
exec 9>"$folder/lock"
flock 9
# The programs contain the absolute path of their libraries, so a folder that has moved is unpacked again.
stamp="$folder $(cat "$0" "$unpack" | cksum)"
[ "$(cat "$folder/stamp" 2>/dev/null)" != "$stamp" ] || exit 0

if ! command -v micromamba >/dev/null 2>&1; then
  echo 'engine tests: micromamba is required to install Compose 5 and the Docker CLI from conda-forge. Install' \
    'micromamba and run this script again, or test on the system'"'"'s Docker with PORTOLAN_TEST_DOCKER=system.' >&2
  exit 1
fi

rm -rf "$folder/stamp" "$folder/root" "$folder/docker" "$folder/podman" "$folder/work"
work=$folder/work
root=$folder/root
trap 'rm -rf "$work"' EXIT
mkdir -p "$folder/docker/bin" "$folder/docker/cli-plugins" "$folder/podman/bin"

sh "$unpack" "$root" docker.io docker-buildx containerd runc tini-static podman conmon netavark aardvark-dns catatonit

lib=$root/usr/lib/$(uname -m)-linux-gnu
loader=$(find "$lib" -maxdepth 1 -name 'ld-linux*.so.*' | head -n 1)
# Links a program into a bin folder. A program that needs newer libraries than the system's gets the unpacked ones.
provide() {
  program=$(find "$root/usr/bin" "$root/usr/sbin" "$root/usr/lib/podman" "$root/usr/libexec" -name "$2" -type f | head -n 1)
  [ -n "$program" ] || { echo "engine tests: the packages of Debian unstable contain no $2" >&2; exit 1; }
  if ldd "$program" 2>&1 | grep -q 'not found'; then
    patchelf --set-interpreter "$loader" --force-rpath --set-rpath "$lib" "$program"
  fi
  ln -s "$program" "$folder/$1/${3:-$2}"
}
for name in dockerd docker-proxy containerd containerd-shim-runc-v2 runc; do provide docker/bin "$name"; done
provide docker/bin tini-static docker-init
provide docker/cli-plugins docker-buildx
for name in podman conmon runc netavark aardvark-dns catatonit; do provide podman/bin "$name"; done

# conda-forge keeps its old versions. This CLI supports the API of Docker 20.10 too, and negotiates with later daemons.
micromamba create --quiet --yes --root-prefix "$work/mamba" --prefix "$work/clients" --override-channels \
  --channel conda-forge --no-deps 'docker-compose=5' 'docker-cli=28' >/dev/null
cp -L "$work/clients/bin/docker" "$folder/docker/bin/"
cp -L "$(find "$work/clients" -name docker-compose | head -n 1)" "$folder/docker/cli-plugins/"
# These builds do not report their versions, but the names of the packages' records contain them.
for name in docker-cli docker-compose; do
  basename "$work/clients/conda-meta/$name"-*.json | cut -d - -f 3 >"$folder/$name.version"
done

"$folder/docker/bin/dockerd" --version
DOCKER_CONFIG=$folder/docker "$folder/docker/bin/docker" compose version
"$folder/podman/bin/podman" --version
echo "$stamp" >"$folder/stamp"
