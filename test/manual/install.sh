#!/bin/sh
# Installs dig and zsh for the manual's commands if they are missing. Requires Debian and root. The commands run as an
# unprivileged user, which may be unable to read the dig that the interop suite unpacks into the checkout.
set -eu
command -v dig >/dev/null 2>&1 && command -v zsh >/dev/null 2>&1 && exit 0
[ "$(id -u)" = 0 ] || { echo "manual tests: missing dig or zsh; run $0 as root" >&2; exit 1; }
apt-get update -q
DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends bind9-dnsutils zsh
