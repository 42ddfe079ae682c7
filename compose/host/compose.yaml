# Runs the agent of one production host. `portolan host` installs it over SSH (docs/optional/hosts.md). To start it
# yourself, put the host's secret next to this file as cluster.secret. With server.secret, the agent is a server, and
# with any other secret a client agent.
#
#   docker compose up -d --wait
#
# A file .env in this directory can set these variables:
#
#   PORTOLAN_IMAGE            the image, if it is not the local build `portolan`
#   PORTOLAN_ADVERTISE_ADDR   the address at which other hosts reach this one, if the agent detects another one
#   PORTOLAN_BIND_ADDR        the only address on which the agent accepts other agents, and which it then advertises
#   PORTOLAN_LOCAL_CONFIG     more settings in JSON or HCL, which override those below
#   PORTOLAN_CPU_SHARES       the CPU weight, or 0 for none. Set it to 20480, the default with `portolan host`, unless the
#                             host runs Podman without the CPU controller.
#   DOCKER_SOCKET_DIR         the directory of docker.sock, if it is not /var/run
#   DOCKER_SOCKET             a socket with another name, such as Podman's
name: portolan

services:
  portolan:
    image: ${PORTOLAN_IMAGE:-portolan}
    container_name: portolan
    restart: always # With unless-stopped, Docker would not restart the agent once it has had `docker kill -s HUP`.
    cpu_shares: ${PORTOLAN_CPU_SHARES:-0} # A weight speeds up restarts on a busy host (docs/operations/sizing.md).
    network_mode: host # The node has the host's name and address. The API and the web UI listen on its loopback.
    command:
      - agent
      - -registrator
      - -ui
      - -container-dns
      - -virtual-addresses
      # The host's services stay discoverable while its agent restarts: the agent does not leave the cluster, and other
      # hosts wait 10 s instead of 4 s before they declare it failed.
      - -hcl=leave_on_terminate = false
      - -hcl=gossip_lan { suspicion_mult = 10 }
      # Unlike the default, the setting also exports each gauge with the host's name in it.
      - -hcl=telemetry { prometheus_retention_time = "10m" }
    environment:
      DOCKER_HOST: unix:///host/run/docker.sock
      PORTOLAN_CLUSTER_SECRET_FILE: /run/secrets/cluster.secret
      PORTOLAN_EXIT_ZERO_ON_STOP: always
      PORTOLAN_KEEP_LOOPBACK: 'true' # The CLI and the health check keep working if you set addresses.http.
      PORTOLAN_STAY_OUT_AFTER_LEAVE: 'true' # The restart policy does not undo `portolan leave`.
      PORTOLAN_ADVERTISE_ADDR:
      PORTOLAN_BIND_ADDR:
      PORTOLAN_LOCAL_CONFIG:
    secrets: [cluster.secret]
    volumes:
      # The directory is mounted, because a mounted socket file becomes stale when the daemon restarts. Access to the
      # socket is equivalent to root access on the host.
      - ${DOCKER_SOCKET:-${DOCKER_SOCKET_DIR:-/var/run}}:/host/run${DOCKER_SOCKET:+/docker.sock}:ro
      # Container DNS forwards to the host's resolvers. Docker's copy of this file does not follow changes.
      - /etc/resolv.conf:/host/etc/resolv.conf:ro
      # The agent reads what a container listens on from here, which starts nothing in it and works with every image.
      - /proc:/host/proc:ro
      - data:/portolan/data
    # The agent is probed every 30 s. Docker needs much more CPU time to start a check than a probe takes, and with a
    # longer interval, Docker 20.10 would report a starting agent late. So if the previous check of this Docker daemon
    # has passed, a check repeats the probe ten times, and ends at the first failure. Any other check probes once.
    healthcheck:
      test:
        - CMD-SHELL
        - |
          probes=1 passed=/dev/shm/health-check-passed daemon=/host/run/docker.pid
          [ -e $$daemon ] && [ $$passed -nt $$daemon ] && probes=10
          rm -f $$passed
          while output=$$(timeout 30 portolan health 2>&1); do
            probes=$$((probes - 1))
            [ $$probes = 0 ] && { touch $$passed; echo "$$output"; exit 0; }
            sleep 30
          done
          echo "$${output:-The agent did not respond within 30 seconds}"
          exit 1
      interval: 30s
      timeout: 10m
      start_period: 30s
    labels:
      SERVICE_IGNORE: 'true'
    logging:
      driver: json-file
      options: { max-size: 20m, max-file: '5' }

    # The entry point starts as root, reads the secret, and runs the agent as user 8500 with only the first three
    # capabilities: NET_ADMIN for virtual addresses, NET_RAW for them on hosts with the legacy iptables backend, and
    # NET_BIND_SERVICE for port 53. The agent cannot gain further privileges.
    user: '0'
    entrypoint: [portolan-drop-root]
    cap_drop: [ALL]
    cap_add: [NET_ADMIN, NET_RAW, NET_BIND_SERVICE, DAC_OVERRIDE, SETUID, SETGID]
    security_opt: [label=disable] # SELinux would deny access to the Docker socket and the secret.
    read_only: true

secrets:
  cluster.secret:
    file: cluster.secret

volumes:
  data:
    name: portolan # The `docker run` command in docs/installation.md uses the same volume.
