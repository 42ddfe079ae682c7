#!/bin/sh
# Installs Chromium for the browser tests unless it is already installed. Requires Debian and root.
set -eu
command -v chromium >/dev/null 2>&1 && exit 0
[ "$(id -u)" = 0 ] || { echo "browser tests: missing chromium; run $0 as root" >&2; exit 1; }
apt-get update -q
DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends chromium
