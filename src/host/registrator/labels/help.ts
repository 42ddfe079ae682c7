/**
 * Describes each container label for `docs/reference/labels.md`, in the manual's order. A test verifies that the
 * entries match the keys in `controlKeys` and `checkWords` exactly.
 */

/** Maps an example label to its description. Related labels share one entry and are separated by commas. */
export const labelHelp: Readonly<Record<string, string>> = {
  'SERVICE_NAME=shop':
    'Sets the service name. `a,b` registers two services. If the container has several ports, a name that is not specific to one port gets the suffix `-PORT`.',
  'SERVICE_ALIAS=db': 'Registers a second name that mirrors the health of the main service.',
  'SERVICE_SHARED_NAME=true':
    'Declares that several Compose projects or ECS clusters share the name on purpose. `ps` and `doctor` warn about a shared name unless all its instances have this label.',
  'SERVICE_SEPARATE_VOLUMES=true':
    'Declares that each instance has its own writable volumes on purpose, as in a replicated store. Without it, `ps` warns, and `deploy` refuses to add an instance.',
  'SERVICE_ID=shop-1': 'Sets the service ID. The default consists of the host name, the container name and the port.',
  'SERVICE_TAGS=a,b': 'Sets the tags, separated by commas. Write `\\,` for a literal comma.',
  'SERVICE_IGNORE=yes': 'Excludes the container or the port from registration.',
  'SERVICE_PORT=9100':
    "Declares the container's port when Docker does not report it: on the host network, on another container's network, or when container addresses are registered. `9100,53/udp` declares two ports.",
  'SERVICE_IP=192.0.2.7':
    'Overrides the registered address. Checks still [connect to the container](#the-target-of-a-check).',
  'SERVICE_INTERNAL=true': "Registers the container's own address and port instead of the published ones.",
  'SERVICE_NETWORK=back':
    'Selects the network whose container address is used. Compose network names work without the project prefix.',
  'SERVICE_REGISTER=true':
    'Registers the container even if it has no port, is a one-off container of `docker compose run`, or is managed by Nomad.',
  'SERVICE_DRAIN_ON_STOP=false': "Keeps all the container's services healthy between its stop signal and its exit.",
  'SERVICE_WEIGHTS_PASSING=5, SERVICE_WEIGHTS_WARNING=1':
    'Set the weight in DNS responses while the service is passing or has a warning.',
  'SERVICE_ENABLE_TAG_OVERRIDE=true':
    'Lets API clients change the tags in the catalog without the agent reverting them.',
  'SERVICE_TEMPLATE_TAGS, SERVICE_TEMPLATE_META_<KEY>':
    'Set tags and metadata from templates, such as `{{.Portolan.ContainerName}}`.',
  SERVICE_TOKEN: 'Selects the ACL token for the registration by its name in `registrator.tokens`.',
  'SERVICE_PUBLISH_ENV=SERVICE_REGION,SERVICE_URL':
    'Publishes these environment variables as [metadata](#metadata-and-secrets), even if they look like secrets. Works only as a label.',
  'SERVICE_CLUSTER_PORTS=5432,9187':
    'For the optional calls by name: opens these TCP ports to the datacenter as [cluster ports](../optional/calls-by-name.md#cluster-ports), without publishing them.',
  'SERVICE_CLUSTER_PORTS=5432/private':
    'Opens a [private port](../optional/calls-by-name.md#private-ports), which only the hosts and the containers on a network of the same name can call.',
  'any other, SERVICE_REGION=eu':
    "Adds an entry to the service's metadata. An environment variable must be listed in `SERVICE_PUBLISH_ENV`.",
};

export const checkLabelHelp: Readonly<Record<string, string>> = {
  'SERVICE_CHECK_HTTP=/health, SERVICE_CHECK_HTTPS=/health':
    'Request this path. A 2xx response is passing, and 429 is a warning.',
  'SERVICE_CHECK_TCP=true':
    'Passes if the port accepts TCP connections. `false` opts out of the [wait for the port](../guides/containers.md#the-wait-for-a-port) and of `registrator.default_check`.',
  'SERVICE_CHECK_GRPC=true': 'Queries the port with the gRPC health checking protocol.',
  'SERVICE_CHECK_UDP=true': 'Passes unless the UDP port is reported as closed.',
  'SERVICE_CHECK_DOCKER=cmd, SERVICE_CHECK_EXEC=cmd':
    'Run a command inside the container. Exit code 0 is passing, and any other code is critical.',
  'SERVICE_CHECK_SCRIPT=cmd':
    "Runs a command on the agent's host or in the agent's container. Exit code 0 is passing, 1 is a warning, and any other code is critical. Requires `enable_script_checks`.",
  'SERVICE_CHECK_CMD=cmd':
    "Like `SERVICE_CHECK_SCRIPT`, but runs the command through gliderlabs' `check-cmd`, which must be on the `PATH`.",
  'SERVICE_CHECK_TTL=30s': 'Becomes critical if the application does not report its status within this time.',
  'SERVICE_CHECK_HEALTH=false': "Disables the check that mirrors the container's `HEALTHCHECK` by default.",
  'SERVICE_CHECK_HEALTH_STARTING=passing': 'Sets the status until the `HEALTHCHECK` has a result. Default: critical.',
};

/** The options that need their own code. The others are described in `model/check-fields.ts`. */
export const checkOptionHelp: Readonly<Record<string, string>> = {
  'SERVICE_CHECK_PORT=9090':
    'Aims an HTTP, TCP, gRPC or UDP check at [another port inside the container](#another-port), such as an admin port.',
  'SERVICE_CHECK_INTERVAL=10s, SERVICE_CHECK_TIMEOUT=2s': 'Set the time between runs and the timeout of one run.',
  'SERVICE_CHECK_INITIAL_STATUS=passing': 'Sets the status before the first run. Default: critical.',
  'SERVICE_CHECK_METHOD=HEAD, SERVICE_CHECK_HTTP_METHOD, SERVICE_CHECK_HTTPS_METHOD':
    'Set the method of the HTTP request.',
  'SERVICE_CHECK_HEADER_<NAME>=value, SERVICE_CHECK_HEADERS={"X-Name":["value"]}':
    'Set the headers of the HTTP request.',
  'SERVICE_CHECK_GRPC_SERVICE=name': 'Selects the gRPC service to check.',
  'SERVICE_CHECK_SHELL=/bin/bash':
    'Sets the shell for a command inside the container. By default, `/bin/sh` runs a command that has shell syntax, or that starts with `NAME=value`, `!` or a built-in such as `cd`. `false` runs the command without a shell.',
};
