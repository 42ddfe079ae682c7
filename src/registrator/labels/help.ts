/**
 * Describes each container label for the manual (`docs/containers.md`), in the manual's order. A test verifies that the
 * entries match the keys in `controlKeys` and `checkWords` exactly.
 */

/** Maps an example label to its description. Related labels share one entry and are separated by commas. */
export const labelHelp: Readonly<Record<string, string>> = {
  'SERVICE_NAME=shop': 'name; `a,b` gives two services. With several ports a general name gets `-PORT`',
  'SERVICE_ALIAS=db': 'a second name that follows the health of the first',
  'SERVICE_ID=shop-1': 'ID; otherwise host name, container name and port',
  'SERVICE_TAGS=a,b': 'tags; `\\,` is a comma',
  'SERVICE_IGNORE=yes': 'leaves the container or the port out',
  'SERVICE_PORT=9100':
    "the container's port where the engine does not know it: host network, another container's network, container addresses. `9100,53/udp` gives two",
  'SERVICE_IP=192.0.2.7': 'another address',
  'SERVICE_INTERNAL=true': "the container's own address and port",
  'SERVICE_NETWORK=back': "on which of its networks; compose's short names work",
  'SERVICE_REGISTER=true': 'also without a port, and also a one-off',
  'SERVICE_WEIGHTS_PASSING=5, SERVICE_WEIGHTS_WARNING=1': 'weights in DNS answers',
  'SERVICE_ENABLE_TAG_OVERRIDE=true': 'others may change the tags in the catalog',
  'SERVICE_TEMPLATE_TAGS, SERVICE_TEMPLATE_META_<KEY>': 'templates, `{{.Portolan.ContainerName}}`',
  SERVICE_TOKEN: 'the ACL token to register with, by its name in `registrator.tokens`',
  'SERVICE_PUBLISH_ENV=SERVICE_KEY,SERVICE_URL':
    'as a label only: publishes these environment variables although they look like [secrets](#secrets)',
  'any other, SERVICE_REGION=eu': 'metadata',
};

export const checkLabelHelp: Readonly<Record<string, string>> = {
  'SERVICE_CHECK_HTTP=/health, SERVICE_CHECK_HTTPS=/health': '2xx is passing, 429 a warning',
  'SERVICE_CHECK_TCP=true': 'the port accepts connections',
  'SERVICE_CHECK_GRPC=true': "gRPC's health service answers",
  'SERVICE_CHECK_UDP=true': 'nobody says that the UDP port is closed',
  'SERVICE_CHECK_DOCKER=cmd, SERVICE_CHECK_EXEC=cmd':
    'a command inside the container: exit code 0 passing, 1 warning, else critical',
  'SERVICE_CHECK_SCRIPT=cmd': 'a command beside the agent, when it has `enable_script_checks`',
  'SERVICE_CHECK_CMD=cmd': "the same by gliderlabs' `check-cmd`, which must be on the `PATH`",
  'SERVICE_CHECK_TTL=30s': 'somebody reports in time',
  'SERVICE_CHECK_HEALTH=false': "leaves the container's `HEALTHCHECK` out, which is taken over otherwise",
  'SERVICE_CHECK_HEALTH_STARTING=passing': 'status until the `HEALTHCHECK` has decided; critical otherwise',
};

export const checkOptionHelp: Readonly<Record<string, string>> = {
  'SERVICE_CHECK_INTERVAL=10s, SERVICE_CHECK_TIMEOUT=2s': 'time between two runs, and for one',
  'SERVICE_CHECK_INITIAL_STATUS=passing': 'status before the first run; critical otherwise',
  'SERVICE_CHECK_SUCCESS_BEFORE_PASSING=2': 'good runs in a row before it is passing',
  'SERVICE_CHECK_FAILURES_BEFORE_WARNING=2, SERVICE_CHECK_FAILURES_BEFORE_CRITICAL=3':
    'bad runs in a row before it warns, and before it is critical',
  'SERVICE_CHECK_DEREGISTER_AFTER=10m': 'removes the service when it has been critical for so long',
  'SERVICE_CHECK_NAME, SERVICE_CHECK_NOTES': 'for people',
  'SERVICE_CHECK_OUTPUT_MAX_SIZE=1000': 'bytes of output that are kept',
  'SERVICE_CHECK_METHOD=HEAD, SERVICE_CHECK_HTTP_METHOD, SERVICE_CHECK_HTTPS_METHOD': 'method of HTTP',
  'SERVICE_CHECK_HEADER_<NAME>=value, SERVICE_CHECK_HEADERS={"X-Name":["value"]}': 'headers of HTTP',
  'SERVICE_CHECK_BODY=text': 'body of HTTP',
  'SERVICE_CHECK_DISABLE_REDIRECTS=true': 'an HTTP check does not follow redirects',
  'SERVICE_CHECK_TLS_SKIP_VERIFY=true, SERVICE_CHECK_TLS_SERVER_NAME=name':
    'accepts any certificate; name to expect in it',
  'SERVICE_CHECK_GRPC_SERVICE=name, SERVICE_CHECK_GRPC_USE_TLS=true': 'which service gRPC is asked about; with TLS',
  'SERVICE_CHECK_SHELL=/bin/bash': 'shell for the command inside the container; `false` for none',
};
