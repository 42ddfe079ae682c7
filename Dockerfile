# The agent's image.
#
#   docker build -t portolan .
#
# Stage 1 makes the bundle; stage 2 is Node, an init and the bundle. Both of Docker's builders can build it.
ARG NODE_IMAGE=node:24-bookworm-slim

FROM ${NODE_IMAGE} AS build
WORKDIR /build
COPY . .
# Takes dist/portolan.js as it comes when it is newer than every source; else installs packages and builds it.
RUN node deploy/build/setup.mjs --bundle

FROM ${NODE_IMAGE}
# As PID 1 the kernel drops every signal Node has no handler for, and Node does not reap orphans of script checks: an
# init does both. The package managers of the base image are of no use here, only a way in.
RUN set -e; \
    command -v tini >/dev/null || { \
      apt-get update; \
      apt-get install -y --no-install-recommends tini; \
      rm -rf /var/lib/apt/lists/*; \
    }; \
    rm -rf /usr/local/lib/node_modules /usr/local/bin/npm /usr/local/bin/npx /usr/local/bin/corepack \
      /usr/local/bin/yarn /usr/local/bin/yarnpkg /opt/yarn-*
COPY docker/passwd docker/group /etc/
COPY --from=build /build/dist/portolan.js /usr/local/lib/portolan/portolan.cjs
# Its name in the first release, for entry points that have it.
COPY --from=build /build/dist/portolan.js /usr/local/lib/portolan/portolan.mjs
COPY --from=build /build/dist/parts/*.cjs /build/dist/parts/*.map /usr/local/lib/portolan/parts/
COPY --from=build /build/dist/ui /usr/local/lib/portolan/ui
COPY LICENSE /usr/local/lib/portolan/LICENSE
COPY --from=build /build/dist/THIRD-PARTY-NOTICES.txt /build/dist/contents.cdx.json /usr/local/lib/portolan/
COPY docker/config.json /portolan/defaults/image.json
COPY docker/entrypoint.sh /usr/local/bin/portolan-entrypoint
COPY docker/portolan.sh /usr/local/bin/portolan
RUN chmod 0755 /usr/local/bin/portolan-entrypoint /usr/local/bin/portolan \
 && mkdir -p /portolan/data /portolan/config && chown 8500:8500 /portolan/data /portolan/config
# Short runs, from which V8's compiled code stays (src/platform/runtime/code-cache.ts): starts take half the time. Whatever the runs
# lack in a build, all works without it.
RUN { portolan keygen; \
      timeout 5 portolan agent -dev -bind 127.0.0.1 & sleep 3; \
      PORTOLAN_HTTP_ADDR=127.0.0.1:8500 portolan health; \
      for command in version members info 'catalog services' 'kv get -keys'; do portolan $command; done; \
      wait; \
    } >/dev/null 2>&1; true
# Non-root. For the Docker socket a container gets the socket's group and nothing more:
#   --group-add "$(stat -c %g /var/run/docker.sock)"
USER 8500:8500
ENV NODE_ENV=production HOME=/tmp
VOLUME /portolan/data
# HTTP and DNS.
EXPOSE 8500/tcp 8600/tcp 8600/udp
# Asked by the shell, not by a start of Node (docker/portolan.sh). The time is for hosts so busy that even that is slow:
# they need their agent most.
HEALTHCHECK --interval=10s --timeout=30s --start-period=30s CMD ["portolan", "health"]
STOPSIGNAL SIGTERM
ENTRYPOINT ["tini", "--", "portolan-entrypoint"]
CMD ["agent", "-dev", "-client", "0.0.0.0"]
