#!/bin/sh
# Installs the dependencies of the engine suites: a Docker engine, a static busybox for building images, the tools that
# create a network namespace per test engine, and the programs that simulate a host in a container (curl, systemd).
# It then unpacks a newer Docker, Podman and several versions of Compose into .cache, unless PORTOLAN_TEST_DOCKER is
# `system`. The script is idempotent and must run as root on Debian.
set -eu

missing=''
command -v dockerd >/dev/null 2>&1 || missing="$missing docker.io"
command -v docker >/dev/null 2>&1 || missing="$missing docker-cli"
command -v iptables >/dev/null 2>&1 || missing="$missing iptables"
command -v ip >/dev/null 2>&1 || missing="$missing iproute2"
command -v nft >/dev/null 2>&1 || missing="$missing nftables"
command -v curl >/dev/null 2>&1 || missing="$missing curl"
command -v patchelf >/dev/null 2>&1 || missing="$missing patchelf"
command -v mmdebstrap >/dev/null 2>&1 || missing="$missing mmdebstrap"
# The workstation script is checked with ShellCheck, and reaches its hosts over SSH.
command -v shellcheck >/dev/null 2>&1 || missing="$missing shellcheck"
[ -x /usr/sbin/sshd ] || missing="$missing openssh-server"
# The workstation has zsh, and the awk and the tar of BSD.
command -v zsh >/dev/null 2>&1 || missing="$missing zsh"
command -v original-awk >/dev/null 2>&1 || missing="$missing original-awk"
command -v bsdtar >/dev/null 2>&1 || missing="$missing libarchive-tools"
# Deployments pull from a registry that needs a login, and must work with a login shell that is not a POSIX shell.
command -v docker-registry >/dev/null 2>&1 || missing="$missing docker-registry"
command -v fish >/dev/null 2>&1 || missing="$missing fish"
# The hosts of one test are connected by WireGuard, and their public side is captured.
command -v wireguard-go >/dev/null 2>&1 || missing="$missing wireguard-go"
command -v wg >/dev/null 2>&1 || missing="$missing wireguard-tools"
command -v tcpdump >/dev/null 2>&1 || missing="$missing tcpdump"
# These programs call each other by name.
command -v dnsmasq >/dev/null 2>&1 || missing="$missing dnsmasq-base"
command -v ufw >/dev/null 2>&1 || missing="$missing ufw"
command -v dig >/dev/null 2>&1 || missing="$missing bind9-dnsutils"
command -v musl-gcc >/dev/null 2>&1 || missing="$missing musl-tools"
[ -e /usr/include/netdb.h ] || missing="$missing libc6-dev"
command -v nginx >/dev/null 2>&1 || missing="$missing nginx-light"
command -v etcd >/dev/null 2>&1 || missing="$missing etcd-server"
command -v etcdctl >/dev/null 2>&1 || missing="$missing etcd-client"
command -v redis-server >/dev/null 2>&1 || missing="$missing redis-server"
ls /usr/lib/postgresql/*/bin/postgres >/dev/null 2>&1 || missing="$missing postgresql"
# Health checks run against these databases, also as another user.
[ -x /usr/sbin/mariadbd ] || missing="$missing mariadb-server-core"
command -v mariadb >/dev/null 2>&1 || missing="$missing mariadb-client-core"
[ -x /usr/sbin/gosu ] || missing="$missing gosu"
[ -x /usr/lib/systemd/systemd ] || missing="$missing systemd"
if ! command -v busybox >/dev/null 2>&1 || ldd "$(command -v busybox)" >/dev/null 2>&1; then
  missing="$missing busybox-static"
fi
if [ -n "$missing" ]; then
  if [ "$(id -u)" != 0 ]; then
    echo "engine tests: missing$missing; run $0 as root" >&2
    exit 1
  fi
  apt-get update -q
  # Debian before 13 ships the client inside docker.io.
  apt-cache show docker-cli >/dev/null 2>&1 || missing=$(echo "$missing" | sed 's/ docker-cli/ docker.io/')
  # A policy that exits with 101 stops the package from starting a daemon, because the suites start their own.
  printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
  chmod +x /usr/sbin/policy-rc.d
  # shellcheck disable=SC2086
  DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends $missing
  rm -f /usr/sbin/policy-rc.d
fi

support=$(dirname "$0")
sh "$support/nftables-versions.sh" "$support/../../../.cache/nftables"
sh "$support/newer-nginx.sh" "$support/../../../.cache/nginx"
sh "$support/rabbitmq.sh" "$support/../../../.cache/rabbitmq"
[ "${PORTOLAN_TEST_DOCKER:-}" != system ] || exit 0
sh "$support/newer-engines.sh" "$support/../../../.cache/engines"
sh "$support/check-engine-versions.sh" "$support/../../../.cache/engines"
sh "$support/compose-versions.sh" "$support/../../../.cache/compose" "$support/../../../.cache/engines/docker/cli-plugins/docker-buildx"
