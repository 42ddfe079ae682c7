#!/bin/sh
# Downloads Consul 1.8.7 from Debian 11 and unpacks it into .cache/peer without installing it. It prints the path of
# the binary. The download is skipped if that version is already cached or installed as `consul`.
set -eu

version=1.8.7
support=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$(dirname "$0")/../../.." && pwd)/.cache/peer
binary=$root/usr/bin/consul

is_peer() { "$1" version 2>/dev/null | head -n 1 | grep -q "v$version"; }

if is_peer "$binary"; then echo "$binary"; exit 0; fi
installed=$(command -v consul || true)
if [ -n "$installed" ] && is_peer "$installed"; then echo "$installed"; exit 0; fi

command -v apt-get >/dev/null 2>&1 || { echo "peer: no apt-get here; install Consul $version as \`consul\`" >&2; exit 1; }

mkdir -p "$root"
cd "$root"
sh "$support/download-debian.sh" bullseye consul
dpkg -x "$root"/consul_*.deb "$root"
rm "$root"/consul_*.deb
is_peer "$binary" || { echo "peer: the archive has another version: $("$binary" version | head -n 1)" >&2; exit 1; }
echo "$binary"
