#!/bin/sh
# Unpacks nft of Debian 11 (0.9.8) and Debian 13 (1.1.3) as $1/bullseye/nft and $1/trixie/nft, without installing them.
# The script is idempotent and requires apt.
set -eu
mkdir -p "$1"
folder=$(realpath "$1")
download=$(realpath "$(dirname "$0")/../../helpers/programs/download-debian.sh")
exec 9>"$folder/lock"
flock 9

# Each version gets the libraries of its release, because the system's are too old for one and too new for the other.
unpack() {
  release=$1
  shift
  [ ! -x "$folder/$release/nft" ] || return 0
  rm -rf "${folder:?}/$release"
  mkdir -p "$folder/$release"
  cd "$folder/$release"
  sh "$download" "$release" nftables libnftables1 libnftnl11 "$@"
  for package in *.deb; do dpkg-deb -x "$package" root; done
  rm ./*.deb
  lib=usr/lib/$(uname -m)-linux-gnu
  loader=$(find "root/$lib" -maxdepth 1 -name 'ld-linux*.so.*' | head -n 1)
  {
    echo '#!/bin/sh'
    echo 'here=$(dirname "$(readlink -f "$0")")'
    echo "LD_LIBRARY_PATH=\$here/root/$lib exec ${loader:+\"\$here/$loader\"} \"\$here/root/usr/sbin/nft\" \"\$@\""
  } >nft.new
  chmod +x nft.new
  mv nft.new nft
}
unpack bullseye
unpack trixie libc6 libxtables12
