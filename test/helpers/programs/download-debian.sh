#!/bin/sh
# Downloads packages of a Debian release into the current directory, with separate apt lists, as in `download-debian.sh
# bullseye consul`. It tries this machine's Debian mirror and then Debian's archive of old releases, to which a release
# moves after its support has ended.
set -eu
release=$1
shift

# Use the first mirror whose path ends in /debian, from either format of the apt sources.
mirror=$(cat /etc/apt/sources.list /etc/apt/sources.list.d/*.list /etc/apt/sources.list.d/*.sources 2>/dev/null |
  grep -v '^ *#' | grep -oE '[a-z+]+://[^] ]+/debian/?( |$)' | head -n 1 | tr -d ' ')
[ -n "$mirror" ] || { echo "cannot download $*: apt's sources have no Debian mirror" >&2; exit 1; }
# Debian serves the archive under another host name, and other mirrors carry it under another path.
case $mirror in
  *://deb.*) archive=$(echo "$mirror" | sed 's,://deb\.,://archive.,') ;;
  *) archive=${mirror%/}-archive/debian ;;
esac

state=$(mktemp -d)
trap 'rm -rf "$state"' EXIT
mkdir -p "$state/lists/partial" "$state/cache/archives/partial"
apt() {
  apt-get -q -o Dir::Etc::SourceList="$state/sources.list" -o Dir::Etc::SourceParts=- -o Dir::State::Lists="$state/lists" \
    -o Dir::Cache="$state/cache" -o Debug::NoLocking=1 -o APT::Sandbox::User=root -o Acquire::Languages=none "$@" >&2
}
for source in "$mirror" "$archive"; do
  echo "deb $source $release main" >"$state/sources.list"
  # The release's name selects its version over a newer one that is installed.
  # shellcheck disable=SC2046
  if apt update && apt download $(printf "%s/$release " "$@"); then exit; fi
done
echo "cannot download $* of Debian $release from $mirror or $archive" >&2
exit 1
