#!/bin/sh
# Installs the programs with which tests put agents into network namespaces and call them there. Requires Debian and root.
set -eu
missing=''
command -v ip >/dev/null 2>&1 || missing="$missing iproute2"
command -v nft >/dev/null 2>&1 || missing="$missing nftables"
command -v curl >/dev/null 2>&1 || missing="$missing curl"
command -v dig >/dev/null 2>&1 || missing="$missing bind9-dnsutils"
# The manual's commands are pasted into the default shell of macOS.
command -v zsh >/dev/null 2>&1 || missing="$missing zsh"
[ -n "$missing" ] || exit 0
[ "$(id -u)" = 0 ] || { echo "cluster tests: missing$missing; run $0 as root" >&2; exit 1; }
apt-get update -q
# shellcheck disable=SC2086
DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends $missing
