#!/bin/sh
# Unpacks the nginx of Debian unstable as $1/nginx with its libraries in $1/lib, without installing it. The proxy of
# compose/shop needs version 1.27.3, and Debian 12 has 1.22. The script is idempotent and requires apt and patchelf.
set -eu
mkdir -p "$1"
folder=$(realpath "$1")
unpack=$(realpath "$(dirname "$0")/unpack-unstable.sh")
exec 9>"$folder/lock"
flock 9
# The program contains the absolute path of its libraries, so it no longer starts after the folder has moved.
if "$folder/nginx" -v 2>/dev/null; then exit; fi

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
sh "$unpack" root nginx
rm -rf "${folder:?}/lib"
mkdir "$folder/lib"
cp -P "root/usr/lib/$(uname -m)-linux-gnu"/*.so* "$folder/lib"
loader=$(find "$folder/lib" -name 'ld-linux*.so.*' | head -n 1)
patchelf --set-interpreter "$loader" --force-rpath --set-rpath "$folder/lib" --output "$folder/nginx" root/usr/sbin/nginx
chmod +x "$folder/nginx"
"$folder/nginx" -v
