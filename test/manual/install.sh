#!/bin/sh
# Installs what the manual's commands need, on Debian and as root: dig. They run as `nobody`, who may not be able to read
# the one that the interop suite unpacks into the checkout. Does nothing when it is there.
set -eu
command -v dig >/dev/null 2>&1 && exit 0
[ "$(id -u)" = 0 ] || { echo "manual tests: missing dig; run $0 as root" >&2; exit 1; }
apt-get update -q
DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends bind9-dnsutils
