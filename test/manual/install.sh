#!/bin/sh
# Installs dig for the manual's commands unless it is already installed. Requires Debian and root. The commands run as an
# unprivileged user, which may be unable to read the copy that the interop suite unpacks into the checkout.
set -eu
command -v dig >/dev/null 2>&1 && exit 0
[ "$(id -u)" = 0 ] || { echo "manual tests: missing dig; run $0 as root" >&2; exit 1; }
apt-get update -q
DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends bind9-dnsutils
