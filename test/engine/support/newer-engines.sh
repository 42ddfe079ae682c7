#!/bin/sh
# Unpacks Docker 28, Podman 5 and Compose 5 into the folder $1 without installing them, because Debian 12 has only Docker
# 20.10. The engines come from Debian unstable, through a separate apt state. Compose comes from conda-forge, and so does
# the Docker CLI, because Debian's build needs several times as much CPU time to start.
#
#   docker/bin/           dockerd, docker, containerd, runc
#   docker/cli-plugins/   compose and buildx; `docker/` serves as DOCKER_CONFIG
#   podman/bin/           podman, conmon, runc and the network helpers
#
# The script is idempotent and requires apt, patchelf and micromamba.
set -eu
mkdir -p "$1"
folder=$(realpath "$1")
exec 9>"$folder/lock"
flock 9
# The programs contain the absolute path of their libraries, so a folder that has moved is unpacked again.
stamp="$folder $(cksum <"$0")"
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
mkdir -p "$work/lists/partial" "$work/packages" "$folder/docker/bin" "$folder/docker/cli-plugins" "$folder/podman/bin"

# Find the machine's first Debian archive in either format of apt's source lists.
uri=$(cat /etc/apt/sources.list /etc/apt/sources.list.d/debian.sources /etc/apt/sources.list.d/* 2>/dev/null |
  sed -n -e 's/^URIs: *\([^ ]*\).*/\1/p' -e 's/^deb \(\[[^]]*\] \)\{0,1\}\([^ ]*\) .*/\2/p' |
  grep -v -- -security | head -n 1)
[ -n "$uri" ] || { echo 'engine tests: no Debian archive in /etc/apt/sources.list*' >&2; exit 1; }
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $uri sid main" >"$work/archive.list"
: >"$work/status"
cat >"$work/apt.conf" <<CONF
Dir::Etc::sourcelist "$work/archive.list";
Dir::Etc::sourceparts "/dev/null";
Dir::State::lists "$work/lists";
Dir::State::status "$work/status";
Dir::Cache::pkgcache "$work/pkgcache.bin";
Dir::Cache::srcpkgcache "";
Acquire::Languages "none";
Acquire::Retries "3";
APT::Sandbox::User "$(id -un)";
CONF
apt-get -c "$work/apt.conf" -qq --error-on=any update

# Resolve the packages against an empty system, and keep only the libraries among their dependencies.
packages='docker.io docker-buildx containerd runc tini-static podman conmon netavark aardvark-dns catatonit'
# shellcheck disable=SC2086
apt-get -c "$work/apt.conf" -qq --simulate --no-install-recommends install $packages >"$work/plan"
libraries=$(awk '$1 == "Inst" && $2 ~ /^(lib|zlib)/ { print $2 }' "$work/plan")
# shellcheck disable=SC2086
(cd "$work/packages" && apt-get -c "$work/apt.conf" -qq download $packages $libraries)
for package in "$work"/packages/*.deb; do dpkg-deb -x "$package" "$root"; done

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

micromamba create --quiet --yes --root-prefix "$work/mamba" --prefix "$work/clients" --override-channels \
  --channel conda-forge --no-deps 'docker-compose=5' 'docker-cli=28' >/dev/null
cp -L "$work/clients/bin/docker" "$folder/docker/bin/"
cp -L "$(find "$work/clients" -name docker-compose | head -n 1)" "$folder/docker/cli-plugins/"

"$folder/docker/bin/dockerd" --version
DOCKER_CONFIG=$folder/docker "$folder/docker/bin/docker" compose version
"$folder/podman/bin/podman" --version
echo "$stamp" >"$folder/stamp"
