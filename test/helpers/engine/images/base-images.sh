#!/bin/sh
# Builds root file systems that substitute for the Dockerfiles' base images, because the suites pull no images. The
# Node.js image is Debian 12 with Node.js from its npm package. It also has the packages that the Dockerfile installs,
# because the suites' engines have no network access.
# The results are cached in the folder $1. The script is idempotent and requires Debian, root, mmdebstrap and npm.
set -eu
cache=$1
# Suites run in parallel, so a second run waits until the first has finished downloading.
mkdir -p "$cache"
exec 9>"$cache/lock"
flock 9
node_tar=$cache/node-26-bookworm-slim.tar
busybox_tar=$cache/busybox-1.36.tar
# The stamp makes the script build the images again after it has changed.
stamp=$cache/built-$(cksum <"$0" | cut -d ' ' -f 1)
[ ! -e "$stamp" ] || exit 0

case $(uname -m) in
  x86_64) arch=x64 ;;
  aarch64) arch=arm64 ;;
  *) echo "no Node package for $(uname -m)" >&2; exit 1 ;;
esac
umask 022
work=$(mktemp -d "$(realpath "$cache")/work.XXXXXX")
trap 'rm -rf --one-file-system "$work"' EXIT

root=$work/busybox
mkdir -p "$root/bin" "$root/etc" "$root/dev" "$root/proc" "$root/sys" "$root/root" "$root/run" "$root/var" \
  "$root/usr/bin" "$root/usr/local/bin"
mkdir -m 1777 "$root/tmp"
cp "$(command -v busybox)" "$root/bin/busybox"
busybox --list | while read -r applet; do
  [ "$applet" = busybox ] || ln -s busybox "$root/bin/$applet"
done
echo 'root:x:0:0:root:/root:/bin/sh' >"$root/etc/passwd"
echo 'root:x:0:' >"$root/etc/group"
tar -C "$root" -cf "$work/busybox.tar" .

root=$work/node
# shellcheck disable=SC2016
archive=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | head -n 1)
[ -n "$archive" ] || { echo 'apt knows no Debian archive; run apt-get update' >&2; exit 1; }
mmdebstrap --quiet --variant=essential --skip=output/dev \
  --include=libstdc++6,libatomic1,tini,nftables,iptables,iproute2,curl,jq,netcat-openbsd,ca-certificates \
  --aptopt='APT::Sandbox::User "root"' --dpkgopt=force-unsafe-io bookworm "$root" "deb $archive bookworm main"
# Every engine suite loads this image, so files that no test reads are removed.
rm -rf "$root"/usr/share/doc "$root"/usr/share/info "$root"/usr/share/locale "$root"/usr/share/man \
  "$root"/usr/share/bash-completion "$root"/usr/share/lintian "$root"/usr/share/perl* "$root"/usr/lib/*/gconv \
  "$root"/usr/lib/*/perl* "$root"/usr/lib/*/libperl* "$root"/usr/bin/perl* "$root"/var/lib/dpkg/info \
  "$root"/var/cache/* "${root:?}"/dev/*
(cd "$work" && npm pack --silent "node-linux-$arch@26" >/dev/null && tar -xzf node-linux-*.tgz package/bin/node)
install -m 0755 "$work/package/bin/node" "$root/usr/local/bin/node"
# The default image links only wget to BusyBox. The tests inspect containers with the others, and the agent must not need them.
cp "$(command -v busybox)" "$root/usr/local/bin/busybox"
for applet in httpd killall nc nslookup ping ps wget; do ln -s busybox "$root/usr/local/bin/$applet"; done
tar -C "$root" -cf "$work/node.tar" .

mv "$work/busybox.tar" "$busybox_tar"
mv "$work/node.tar" "$node_tar"
touch "$stamp"
