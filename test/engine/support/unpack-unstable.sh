#!/bin/sh
# Unpacks packages of Debian unstable and all their dependencies into the folder $1 without installing them, as in
# `unpack-unstable.sh root nginx`. apt resolves the dependencies, so a package that has been split or renamed is still
# complete. The script uses a separate apt state.
set -eu
root=$1
shift
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/lists/partial" "$work/packages"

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

# The status file is empty, so the plan contains the dependencies that this system has too.
apt-get -c "$work/apt.conf" -qq --simulate --no-install-recommends install "$@" >"$work/plan"
packages=$(awk '$1 == "Inst" { print $2 }' "$work/plan")
# shellcheck disable=SC2086
(cd "$work/packages" && apt-get -c "$work/apt.conf" -qq download $packages)
for package in "$work"/packages/*.deb; do dpkg-deb -x "$package" "$root"; done
