// Tests the mapping from containers to services on a real engine. Each row is a container, and the result is verified
// through the agent API, the catalog, DNS and `portolan registrator explain`. The titles mention intentional
// differences from gliderlabs/registrator.
import { execFile } from 'node:child_process';
import { isDeepStrictEqual, promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { AgentProcess } from '../../helpers/agents/agent-process.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { engineSkipReason } from '../../helpers/engine/dockerd.ts';
import {
  bundle,
  type Explained,
  hostName,
  RegistratorFixture,
  type ObservedCheck,
  type ObservedService,
} from '../support/registrator-fixture.ts';
import { consulPath, RegistratorProcess } from '../support/registrator-process.ts';

const skip = engineSkipReason({ own: true }) !== undefined;

interface ExpectedService {
  /** The part of the ID after the host and container name. The default is "80". */
  readonly id?: string;
  readonly name: string;
  /**
   * The expected `address:port`. The address has one of these forms:
   * - `host` or `host6` is the host's IPv4 or IPv6 address.
   * - `<network>` is this container's address on that network.
   * - `<container>/<network>` is another container's address on that network.
   * - Any other value is a literal address.
   *
   * The port `*` stands for the host port that the engine chose. The service ID names the matching container port.
   */
  readonly at: string;
  /** The Docker network on which the container's IPv6 address is expected as the tagged address `lan_ipv6`. */
  readonly alsoV6On?: string;
  readonly tags?: readonly string[];
  readonly meta?: Readonly<Record<string, string>>;
  readonly checks?: readonly ExpectedCheck[];
}

interface ExpectedCheck {
  readonly type: string;
  readonly status: string;
  /** Text that the output must contain. `$AT` stands for the service's address and port. */
  readonly output?: string;
}

interface Row {
  readonly title: string;
  /** The space-separated arguments of `docker run`. `$HOST`, `$HOST6`, `$IMAGE_ID` and `$N1_ID` are substituted. */
  readonly run: string;
  readonly env?: readonly string[];
  readonly labels?: Readonly<Record<string, string>>;
  /** The containers to start first. The first word of each entry is the container's name. */
  readonly before?: readonly string[];
  /** Networks to connect the container to once it runs. */
  readonly connect?: readonly string[];
  readonly services?: readonly ExpectedService[];
  /** The ports that must not be registered, each with the reason that the agent reports. */
  readonly skipped?: readonly (readonly [port: string, reason: string])[];
  /** A substring of each expected warning. */
  readonly notes?: readonly string[];
}

const notPublished = 'not published on the host';

const rows: readonly Row[] = [
  // These rows test which ports become services.
  {
    title: 'two published ports become two services with suffixed names',
    run: '-p 8001:80 -p 8002:443 acme/two',
    services: [
      { name: 'two-80', at: 'host:8001' },
      { id: '443', name: 'two-443', at: 'host:8002' },
    ],
  },
  {
    title: 'one published port of two exposed ports becomes one service without a suffix',
    run: '-p 8003:80 acme/two',
    services: [{ name: 'two', at: 'host:8003' }],
    skipped: [['443/tcp', notPublished]],
  },
  {
    title: 'the name keeps its suffix if the other published port is ignored',
    run: '-p 8004:80 -p 8005:443 acme/two',
    labels: { SERVICE_443_IGNORE: '1' },
    services: [{ name: 'two-80', at: 'host:8004' }],
    skipped: [['443/tcp', 'ignored by label SERVICE_443_IGNORE']],
  },
  {
    title: '-p 9001:80 -p 9002:80 becomes two services',
    run: '-p 9001:80 -p 9002:80 acme/one',
    services: [
      { name: 'one', at: 'host:9001' },
      { id: '80:9002', name: 'one', at: 'host:9002' },
    ],
  },
  {
    title: 'a published range of four ports becomes four services with the port as a name suffix',
    run: '-p 7000-7003:7000-7003 acme/plain',
    labels: { SERVICE_NAME: 'range' },
    services: [7000, 7001, 7002, 7003].map((port) => ({
      id: String(port),
      name: `range-${port}`,
      at: `host:${port}`,
    })),
  },
  {
    title: '53/tcp and 53/udp get the same service name, and the UDP service gets the ID suffix and tag udp',
    run: '-p 5301:53/tcp -p 5301:53/udp acme/udp',
    services: [
      { id: '53', name: 'udp-53', at: 'host:5301' },
      { id: '53:udp', name: 'udp-53', at: 'host:5301', tags: ['udp'] },
    ],
  },
  {
    title: '-P registers the random host ports',
    run: '-P acme/two',
    services: [
      { name: 'two-80', at: 'host:*' },
      { id: '443', name: 'two-443', at: 'host:*' },
    ],
  },
  {
    title: 'a port from --expose that -P publishes is registered like one from EXPOSE',
    run: '-P --expose 7070 acme/plain',
    services: [{ id: '7070', name: 'plain', at: 'host:*' }],
  },
  {
    title: 'on the host network, a port from EXPOSE is registered with its own number',
    run: '--network host acme/one sleep 1000000',
    services: [{ name: 'one', at: 'host:80' }],
  },
  {
    title: 'on the host network, -p 8443:443 registers the container port 443',
    run: '--network host -p 8443:443 acme/plain',
    services: [{ id: '443', name: 'plain', at: 'host:443' }],
  },
  {
    title: 'on the host network, a container without EXPOSE or -p is skipped',
    run: '--network host acme/plain',
    skipped: [['', 'no exposed or published ports']],
  },
  {
    title: 'network none with EXPOSE 80 is skipped, while gliderlabs/registrator registers an empty address',
    run: '--network none acme/one',
    skipped: [['', 'network mode "none" has no address']],
  },
  {
    title: 'with --network container:<owner>, an exposed port is registered at the host port that the owner publishes',
    before: ['owner1 -p 8006:80 acme/plain'],
    run: '--network container:owner1 acme/one',
    services: [{ name: 'one', at: 'host:8006' }],
  },
  {
    title: 'a container without ports is skipped',
    run: 'acme/plain',
    skipped: [['', 'no exposed or published ports']],
  },
  // These rows test how environment variables and labels are read.
  {
    title: 'the SERVICE_ prefix is case-sensitive, but the rest of the variable name is not',
    run: '-p 8010:80 acme/one',
    env: ['SERVICE_Name=mixed', 'service_name=lower'],
    services: [{ name: 'mixed', at: 'host:8010' }],
  },
  {
    title: 'SERVICE_80_NAME overrides SERVICE_NAME in any order, and gets no port suffix',
    run: '-p 8011:80 -p 8012:443 acme/two',
    env: ['SERVICE_80_NAME=front', 'SERVICE_NAME=both'],
    services: [
      { name: 'front', at: 'host:8011' },
      { id: '443', name: 'both-443', at: 'host:8012' },
    ],
  },
  {
    title: 'SERVICE_080_NAME and SERVICE_+80_NAME do not apply to port 80',
    run: '-p 8013:80 acme/one',
    env: ['SERVICE_080_NAME=no', 'SERVICE_+80_NAME=no'],
    services: [{ name: 'one', at: 'host:8013' }],
    notes: ['SERVICE_080_NAME: the container has no port 080, only 80/tcp'],
  },
  {
    title: 'labels override the environment',
    run: '-p 8014:80 acme/one',
    env: ['SERVICE_NAME=from-env'],
    labels: { SERVICE_NAME: 'from-label' },
    services: [{ name: 'from-label', at: 'host:8014' }],
  },
  {
    title: 'SERVICE_53_NAME applies to tcp and udp alike',
    run: '-p 5302:53/tcp -p 5302:53/udp acme/udp',
    env: ['SERVICE_53_NAME=names'],
    services: [
      { id: '53', name: 'names', at: 'host:5302' },
      { id: '53:udp', name: 'names', at: 'host:5302', tags: ['udp'] },
    ],
  },
  {
    title: 'an empty NAME counts as unset',
    run: '-p 8015:80 acme/one',
    env: ['SERVICE_NAME='],
    services: [{ name: 'one', at: 'host:8015' }],
  },
  {
    title: 'SERVICE_ID replaces the whole service ID, including the :udp suffix',
    run: '-p 5303:53/udp acme/plain',
    env: ['SERVICE_ID=own-id'],
    services: [{ id: 'own-id', name: 'plain', at: 'host:5303', tags: ['udp'] }],
  },
  {
    title: 'SERVICE_ID without a port applies to the lowest port, and the other port gets its default ID and a warning',
    run: '-p 8016:80 -p 8017:443 acme/two',
    env: ['SERVICE_ID=shared-id'],
    services: [
      { id: 'shared-id', name: 'two-80', at: 'host:8016' },
      { id: '443', name: 'two-443', at: 'host:8017' },
    ],
    notes: ['set SERVICE_443_ID'],
  },
  {
    title: 'port-specific TAGS replace the general TAGS',
    run: '-p 8018:80 -p 8019:443 acme/two',
    env: ['SERVICE_TAGS=general', 'SERVICE_443_TAGS=tls'],
    services: [
      { name: 'two-80', at: 'host:8018', tags: ['general'] },
      { id: '443', name: 'two-443', at: 'host:8019', tags: ['tls'] },
    ],
  },
  {
    title: 'any non-empty SERVICE_IGNORE skips the port, and the value false also causes a warning',
    run: '-p 8020:80 acme/one',
    env: ['SERVICE_IGNORE=false'],
    skipped: [['80/tcp', 'ignored by env SERVICE_IGNORE']],
    notes: ['SERVICE_IGNORE=false excludes the port'],
  },
  {
    title: 'an empty IGNORE does not skip the port or become metadata',
    run: '-p 8021:80 acme/one',
    env: ['SERVICE_IGNORE='],
    services: [{ name: 'one', at: 'host:8021' }],
  },
  {
    title: 'a listed variable becomes metadata with a lower-case key, and its value may contain =',
    run: '-p 8022:80 acme/one',
    env: ['SERVICE_REGION=us2', 'SERVICE_QUERY=a=b=c'],
    labels: { SERVICE_PUBLISH_ENV: 'SERVICE_REGION,SERVICE_QUERY' },
    services: [{ name: 'one', at: 'host:8022', meta: { region: 'us2', query: 'a=b=c' } }],
  },
  {
    title: 'metadata that Consul would reject is corrected or dropped, and the service is kept',
    run: '-p 8023:80 acme/one',
    env: ['SERVICE_=odd', `SERVICE_LONG=${'x'.repeat(600)}`],
    labels: { 'SERVICE_FOO.BAR': '1', 'SERVICE_CONSUL-X': '2', SERVICE_PUBLISH_ENV: 'SERVICE_,SERVICE_LONG' },
    services: [{ name: 'one', at: 'host:8023', meta: { foo_bar: '1', long: 'x'.repeat(512) } }],
    notes: ['env SERVICE_:', 'SERVICE_FOO.BAR', 'SERVICE_CONSUL-X', 'truncated to 512 bytes'],
  },
  // These rows test service names and tags.
  {
    title: 'the default name omits the registry, path and tag',
    run: '-p 8024:80 reg.example.com:5000/team/app:v2',
    services: [{ name: 'app', at: 'host:8024' }],
  },
  {
    title: "a container that was started by image ID gets its service name from the image's tag",
    run: '-p 8025:80 $IMAGE_ID',
    services: [{ name: 'one', at: 'host:8025' }],
  },
  {
    title: 'SERVICE_TAGS is split at unescaped commas, empty tags are dropped, and a tag with a space causes a warning',
    run: '-p 8026:80 acme/one',
    env: ['SERVICE_TAGS=a\\,b,c,,d=e,f g'],
    services: [{ name: 'one', at: 'host:8026', tags: ['a,b', 'c', 'd=e', 'f g'] }],
    notes: ['the tag "f g" cannot be queried through DNS: it contains whitespace'],
  },
  {
    title: 'a tag can start and end with an escaped comma',
    run: '-p 8027:80 acme/one',
    env: ['SERVICE_TAGS=\\,x\\,,y'],
    services: [{ name: 'one', at: 'host:8027', tags: [',x,', 'y'] }],
  },
  {
    title: 'of two backslashes before a comma, the first is kept and the second escapes the comma',
    run: '-p 8028:80 acme/one',
    env: ['SERVICE_TAGS=\\\\,z'],
    services: [{ name: 'one', at: 'host:8028', tags: ['\\,z'] }],
    notes: ['cannot be queried through DNS'],
  },
  // These rows test which address is registered in each network mode.
  { title: 'an exposed port that is not published is skipped', run: 'acme/one', skipped: [['80/tcp', notPublished]] },
  {
    title: "with SERVICE_INTERNAL, an unpublished port is registered at the container's address",
    run: 'acme/one',
    labels: { SERVICE_INTERNAL: 'true' },
    services: [{ name: 'one', at: 'bridge:80' }],
  },
  {
    title: "with SERVICE_INTERNAL, a published port is registered at the container's address and port",
    run: '-p 8030:80 acme/one',
    labels: { SERVICE_INTERNAL: 'true' },
    services: [{ name: 'one', at: 'bridge:80' }],
  },
  {
    title: 'a port that is published only on 127.0.0.1 is skipped',
    run: '-p 127.0.0.1:9010:80 acme/one',
    skipped: [['80/tcp', 'bound to 127.0.0.1, which only this host can reach']],
  },
  {
    title: 'a port that is published only on ::1 is skipped',
    run: '-p [::1]:9011:80 acme/one',
    skipped: [['80/tcp', 'bound to ::1, which only this host can reach']],
  },
  {
    title: 'a port that is published on one IPv4 address is registered at that address',
    run: '-p $HOST:9012:80 acme/one',
    services: [{ name: 'one', at: 'host:9012' }],
  },
  {
    title: 'a port that is published on one IPv6 address is registered at that address',
    run: '-p [$HOST6]:9013:80 acme/one',
    services: [{ name: 'one', at: 'host6:9013' }],
  },
  {
    title: "a port that is published only on [::] is skipped if the host's IPv6 address is unknown",
    run: '-p [::]:9014:80 acme/one',
    skipped: [['80/tcp', 'published for IPv6 only, and no IPv6 address of this host is known']],
  },
  {
    title: "on a user-defined network, a published port is registered at the host's address",
    run: '--network n1 -p 8031:80 acme/one',
    services: [{ name: 'one', at: 'host:8031' }],
  },
  {
    title: "on a network that is given by its ID, a published port is registered at the host's address",
    run: '--network $N1_ID -p 8032:80 acme/one',
    services: [{ name: 'one', at: 'host:8032' }],
  },
  {
    title: 'on a network that is given by its ID, SERVICE_INTERNAL registers the address on that network',
    run: '--network $N1_ID acme/one',
    labels: { SERVICE_INTERNAL: 'true' },
    services: [{ name: 'one', at: 'n1:80' }],
  },
  {
    title: 'a port that is published for IPv4 and IPv6 becomes one service',
    run: '--network six -p 8033:80 acme/one',
    services: [{ name: 'one', at: 'host:8033' }],
  },
  {
    title: 'on a dual-stack network, SERVICE_INTERNAL registers the IPv4 address, and the IPv6 address as lan_ipv6',
    run: '--network six acme/one',
    labels: { SERVICE_INTERNAL: 'true' },
    services: [{ name: 'one', at: 'six:80', alsoV6On: 'six' }],
  },
  {
    title: "a container on two networks has its published port registered at the host's address",
    run: '-p 8034:80 acme/one',
    connect: ['n2'],
    services: [{ name: 'one', at: 'host:8034' }],
  },
  {
    title: 'with SERVICE_INTERNAL and two networks, the address on the network from --network is registered',
    run: '--network n2 acme/one',
    connect: ['n1'],
    labels: { SERVICE_INTERNAL: 'true' },
    services: [{ name: 'one', at: 'n2:80' }],
  },
  {
    title: 'SERVICE_NETWORK chooses the network',
    run: '--network n2 acme/one',
    connect: ['n1'],
    labels: { SERVICE_INTERNAL: 'true', SERVICE_NETWORK: 'n1' },
    services: [{ name: 'one', at: 'n1:80' }],
  },
  {
    title: "on the host network, SERVICE_INTERNAL registers the host's address",
    run: '--network host acme/one sleep 1000000',
    labels: { SERVICE_INTERNAL: 'true' },
    services: [{ name: 'one', at: 'host:80' }],
  },
  {
    title: "with --network container:<owner>, SERVICE_INTERNAL registers the owner's bridge address",
    before: ['owner2 -p 8035:80 acme/plain'],
    run: '--network container:owner2 acme/one',
    labels: { SERVICE_INTERNAL: 'true' },
    services: [{ name: 'one', at: 'owner2/bridge:80' }],
  },
  {
    title: "with --network container:<owner> on a user-defined network, the owner's published port is registered",
    before: ['owner3 --network n1 -p 8036:80 acme/plain'],
    run: '--network container:owner3 acme/one',
    services: [{ name: 'one', at: 'host:8036' }],
  },
  {
    title: "on a macvlan network, an exposed port is registered at the container's address",
    run: '--network lan acme/one',
    services: [{ name: 'one', at: 'lan:80' }],
  },
  {
    title: 'SERVICE_IP sets the address of all ports, and SERVICE_<port>_IP overrides it for one port',
    run: '-p 8037:80 -p 8038:443 acme/two',
    labels: { SERVICE_IP: '192.0.2.7', SERVICE_443_IP: '192.0.2.8' },
    services: [
      { name: 'two-80', at: '192.0.2.7:8037' },
      { id: '443', name: 'two-443', at: '192.0.2.8:8038' },
    ],
  },
  // These rows test the labels that gliderlabs/registrator does not have.
  {
    title: 'portolan.* labels set the name, tags and metadata like SERVICE_* labels',
    run: '-p 8040:80 -p 8041:443 acme/two',
    labels: { 'portolan.name': 'dots', 'portolan.443.tags': 'tls', 'portolan.owner': 'me' },
    services: [
      { name: 'dots-80', at: 'host:8040', meta: { owner: 'me' } },
      { id: '443', name: 'dots-443', at: 'host:8041', tags: ['tls'], meta: { owner: 'me' } },
    ],
  },
  {
    title: 'portolan.ignore is parsed as a boolean, so false does not skip the port',
    run: '-p 8042:80 acme/one',
    labels: { 'portolan.ignore': 'false' },
    services: [{ name: 'one', at: 'host:8042' }],
  },
  {
    title: 'SERVICE_<port>_UDP_NAME names one protocol only',
    run: '-p 5304:53/tcp -p 5304:53/udp acme/udp',
    labels: { SERVICE_53_UDP_NAME: 'datagrams' },
    services: [
      { id: '53', name: 'udp-53', at: 'host:5304' },
      { id: '53:udp', name: 'datagrams', at: 'host:5304', tags: ['udp'] },
    ],
  },
  {
    title: 'SERVICE_7101-7102_IGNORE ignores a range',
    run: '-p 7100-7103:7100-7103 acme/plain',
    labels: { 'SERVICE_7101-7102_IGNORE': '1' },
    services: [
      { id: '7100', name: 'plain-7100', at: 'host:7100' },
      { id: '7103', name: 'plain-7103', at: 'host:7103' },
    ],
    skipped: [
      ['7101/tcp', 'ignored by label SERVICE_7101-7102_IGNORE'],
      ['7102/tcp', 'ignored by label SERVICE_7101-7102_IGNORE'],
    ],
  },
  {
    title: 'two comma-separated names register two services for one port',
    run: '-p 8043:80 acme/one',
    labels: { SERVICE_80_NAME: 'first,second' },
    services: [
      { name: 'first', at: 'host:8043' },
      { id: '80:second', name: 'second', at: 'host:8043' },
    ],
  },
  {
    title: 'an alias follows the health of the main service',
    run: '-p 8044:80 acme/one',
    labels: { SERVICE_NAME: 'main', SERVICE_ALIAS: 'other', SERVICE_CHECK_TTL: '1h' },
    services: [
      { name: 'main', at: 'host:8044', checks: [{ type: 'ttl', status: 'critical' }] },
      { id: '80:other', name: 'other', at: 'host:8044', checks: [{ type: 'alias', status: 'critical' }] },
    ],
  },
  {
    title: 'SERVICE_REGISTER=true registers a portless service',
    run: 'acme/plain',
    labels: { SERVICE_REGISTER: 'true', SERVICE_NAME: 'worker' },
    services: [{ id: '0', name: 'worker', at: 'host:0' }],
  },
  {
    title: 'SERVICE_PORT declares a port on the host network',
    run: '--network host acme/plain',
    labels: { SERVICE_PORT: '9999', SERVICE_NAME: 'ported' },
    services: [{ id: '9999', name: 'ported', at: 'host:9999' }],
  },
  {
    title: 'an unreachable SERVICE_PORT is skipped',
    run: 'acme/plain',
    labels: { SERVICE_PORT: '9999', SERVICE_REGISTER: 'true' },
    skipped: [['9999/tcp', notPublished]],
  },
  {
    title: 'with --network container:<owner>, SERVICE_PORT is registered at the host port that the owner publishes',
    before: ['owner5 -p 8047:9100 acme/plain'],
    run: '--network container:owner5 acme/plain',
    labels: { SERVICE_PORT: '9100' },
    services: [{ id: '9100', name: 'plain', at: 'host:8047' }],
  },
  {
    title: 'SERVICE_PORT on the host network wins over EXPOSE',
    run: '--network host acme/one sleep 1000000',
    env: ['SERVICE_PORT=9997'],
    services: [{ id: '9997', name: 'one', at: 'host:9997' }],
    skipped: [['80/tcp', 'env SERVICE_PORT selects a different port']],
  },
  {
    title: 'on the host network, -p takes precedence over EXPOSE',
    run: '--network host -p 9996:9996 acme/one sleep 1000000',
    services: [{ id: '9996', name: 'one-9996', at: 'host:9996' }],
    skipped: [['80/tcp', `${notPublished}, while other ports of the container are published`]],
  },
  {
    title: 'a port on an internal network is skipped despite -p',
    run: '--network hidden -p 8048:80 acme/one',
    skipped: [['80/tcp', `${notPublished}: Docker does not publish ports on an internal network`]],
  },
  {
    title: 'SERVICE_INTERNAL registers the address on an internal network',
    run: '--network hidden acme/one',
    labels: { SERVICE_INTERNAL: 'true' },
    services: [{ name: 'one', at: 'hidden:80' }],
  },
  // These rows test health checks.
  {
    title: 'CHECK_HTTP creates an HTTP check of the path at the address of the service',
    run: '-p 8050:80 acme/one',
    env: ['SERVICE_CHECK_HTTP=/health', 'SERVICE_CHECK_INTERVAL=1s'],
    services: [
      {
        name: 'one',
        at: 'host:8050',
        checks: [{ type: 'http', status: 'passing', output: 'HTTP GET http://$AT/health: 200 OK' }],
      },
    ],
  },
  {
    title: 'a CHECK_HTTP path may omit its leading slash, and CHECK_HTTP_METHOD sets the method',
    run: '-p 8051:80 acme/one',
    env: ['SERVICE_CHECK_HTTP=health', 'SERVICE_CHECK_HTTP_METHOD=HEAD', 'SERVICE_CHECK_INTERVAL=1s'],
    services: [
      {
        name: 'one',
        at: 'host:8051',
        checks: [{ type: 'http', status: 'passing', output: 'HTTP HEAD http://$AT/health: 200 OK' }],
      },
    ],
  },
  {
    title: 'the URL of an HTTP check has an IPv6 address in brackets',
    run: '-p [$HOST6]:8052:80 acme/one',
    env: ['SERVICE_CHECK_HTTP=/health', 'SERVICE_CHECK_INTERVAL=1s'],
    services: [
      {
        name: 'one',
        at: 'host6:8052',
        checks: [{ type: 'http', status: 'passing', output: 'HTTP GET http://$AT/health: 200 OK' }],
      },
    ],
  },
  {
    title: 'a CHECK_HTTPS check is critical if the server has no TLS',
    run: '-p 8053:80 acme/one',
    env: ['SERVICE_CHECK_HTTPS=/health', 'SERVICE_CHECK_INTERVAL=1s'],
    services: [
      {
        name: 'one',
        at: 'host:8053',
        checks: [{ type: 'http', status: 'critical', output: 'https://$AT/health' }],
      },
    ],
  },
  {
    title: 'CHECK_CMD needs a check-cmd program on the PATH of the agent',
    run: '-p 8054:80 acme/one',
    env: ['SERVICE_CHECK_CMD=true', 'SERVICE_CHECK_INTERVAL=1s'],
    services: [{ name: 'one', at: 'host:8054', checks: [{ type: 'script', status: 'critical', output: 'check-cmd' }] }],
  },
  {
    title: 'CHECK_SCRIPT runs in a shell, with $SERVICE_IP and $SERVICE_PORT replaced',
    run: '-p 8055:80 acme/one',
    env: ['SERVICE_CHECK_SCRIPT=test $SERVICE_PORT -eq 8055 && echo "at $SERVICE_IP:$SERVICE_PORT"; exit 2'],
    labels: { SERVICE_CHECK_INTERVAL: '1s' },
    services: [{ name: 'one', at: 'host:8055', checks: [{ type: 'script', status: 'critical', output: 'at $AT' }] }],
  },
  {
    title: 'CHECK_TTL creates a TTL check, and CHECK_INITIAL_STATUS sets its first status',
    run: '-p 8056:80 acme/one',
    env: ['SERVICE_CHECK_TTL=30m', 'SERVICE_CHECK_INITIAL_STATUS=passing'],
    services: [{ name: 'one', at: 'host:8056', checks: [{ type: 'ttl', status: 'passing' }] }],
  },
  {
    title: 'CHECK_TCP=yes creates a TCP check of the address of the service',
    run: '-p 8057:80 acme/one',
    env: ['SERVICE_CHECK_TCP=yes', 'SERVICE_CHECK_INTERVAL=1s'],
    services: [
      {
        name: 'one',
        at: 'host:8057',
        checks: [{ type: 'tcp', status: 'passing', output: 'TCP connect $AT: Success' }],
      },
    ],
  },
  {
    title: 'CHECK_TCP=false creates no check',
    run: '-p 8058:80 acme/one',
    env: ['SERVICE_CHECK_TCP=false'],
    services: [{ name: 'one', at: 'host:8058' }],
  },
  {
    title: 'CHECK_TCP without a port also applies to the UDP twin of a TCP port',
    run: '-p 5305:53/tcp -p 5305:53/udp acme/udp httpd -f -p 53',
    env: ['SERVICE_CHECK_TCP=yes', 'SERVICE_CHECK_INTERVAL=1s'],
    services: [
      { id: '53', name: 'udp-53', at: 'host:5305', checks: [{ type: 'tcp', status: 'passing' }] },
      { id: '53:udp', name: 'udp-53', at: 'host:5305', tags: ['udp'], checks: [{ type: 'tcp', status: 'passing' }] },
    ],
  },
  {
    title: 'a CHECK_GRPC check is critical if the server does not speak gRPC',
    run: '-p 8059:80 acme/one',
    env: ['SERVICE_CHECK_GRPC=yes', 'SERVICE_CHECK_INTERVAL=1s', 'SERVICE_CHECK_TIMEOUT=2s'],
    services: [{ name: 'one', at: 'host:8059', checks: [{ type: 'grpc', status: 'critical' }] }],
  },
  {
    title: 'a general SERVICE_CHECK_HTTP applies to every port',
    run: '-p 8060:80 -p 8061:443 acme/two',
    env: ['SERVICE_CHECK_HTTP=/health', 'SERVICE_CHECK_INTERVAL=1s'],
    services: [
      { name: 'two-80', at: 'host:8060', checks: [{ type: 'http', status: 'passing' }] },
      { id: '443', name: 'two-443', at: 'host:8061', checks: [{ type: 'http', status: 'critical' }] },
    ],
  },
  {
    title: 'SERVICE_80_CHECK_HTTP applies only to port 80',
    run: '-p 8062:80 -p 8063:443 acme/two',
    env: ['SERVICE_80_CHECK_HTTP=/health', 'SERVICE_80_CHECK_INTERVAL=1s'],
    services: [
      { name: 'two-80', at: 'host:8062', checks: [{ type: 'http', status: 'passing' }] },
      { id: '443', name: 'two-443', at: 'host:8063' },
    ],
  },
  {
    title: 'CHECK_INTERVAL=bogus registers the service with a critical check that explains the error',
    run: '-p 8064:80 acme/one',
    env: ['SERVICE_CHECK_HTTP=/health', 'SERVICE_CHECK_INTERVAL=bogus'],
    services: [
      {
        name: 'one',
        at: 'host:8064',
        checks: [{ type: 'ttl', status: 'critical', output: 'SERVICE_CHECK_INTERVAL: "bogus" is not a duration' }],
      },
    ],
    notes: ['SERVICE_CHECK_INTERVAL: "bogus" is not a duration'],
  },
  {
    title: 'an unknown check kind causes a note, but no check',
    run: '-p 8049:80 acme/one',
    env: ['SERVICE_CHECK_HTPP=/health'],
    services: [{ name: 'one', at: 'host:8049' }],
    notes: ['did you mean SERVICE_CHECK_HTTP?'],
  },
  {
    title: 'check options without a check kind create no check',
    run: '-p 8065:80 acme/one',
    env: ['SERVICE_CHECK_INTERVAL=1s', 'SERVICE_CHECK_INITIAL_STATUS=passing'],
    services: [{ name: 'one', at: 'host:8065' }],
  },
  {
    title: 'CHECK_DOCKER runs inside the container, and its output includes stderr',
    run: '-p 8066:80 acme/one',
    env: ['SERVICE_CHECK_DOCKER=cat /www/health; echo on-stderr >&2; exit 2', 'SERVICE_CHECK_INTERVAL=1s'],
    services: [{ name: 'one', at: 'host:8066', checks: [{ type: 'docker', status: 'critical', output: 'on-stderr' }] }],
  },
  {
    title: 'CHECK_DOCKER runs a command that starts with an assignment or a negation',
    run: '-p 8167:80 acme/one',
    env: [
      'SERVICE_CHECK_DOCKER=PGPASSWORD=example true',
      'SERVICE_CHECK_INTERVAL=1s',
      'SERVICE_CHECK_2_DOCKER=! test -f /tmp/drain',
      'SERVICE_CHECK_2_INTERVAL=1s',
    ],
    services: [
      {
        name: 'one',
        at: 'host:8167',
        checks: [
          { type: 'docker', status: 'passing' },
          { type: 'docker', status: 'passing' },
        ],
      },
    ],
  },
  {
    title: 'CHECK_EXEC works in an image that has no shell',
    run: '-p 8067:80 acme/bare',
    env: ['SERVICE_CHECK_EXEC=/true', 'SERVICE_CHECK_INTERVAL=1s'],
    services: [{ name: 'bare', at: 'host:8067', checks: [{ type: 'docker', status: 'passing' }] }],
  },
  {
    title: 'numbered CHECK_<n>_ variables create several checks for one service',
    run: '-p 8068:80 acme/one',
    env: [
      'SERVICE_CHECK_1_HTTP=/health',
      'SERVICE_CHECK_1_INTERVAL=1s',
      'SERVICE_CHECK_2_TCP=1',
      'SERVICE_CHECK_2_INTERVAL=1s',
    ],
    services: [
      {
        name: 'one',
        at: 'host:8068',
        checks: [
          { type: 'http', status: 'passing', output: '200 OK' },
          { type: 'tcp', status: 'passing', output: 'Success' },
        ],
      },
    ],
  },
  {
    title: 'the HEALTHCHECK of the image is a check of the service',
    run: '-p 8069:80 acme/health',
    services: [{ name: 'health', at: 'host:8069', checks: [{ type: 'ttl', status: 'passing', output: 'healthy' }] }],
  },
  {
    title: 'with SERVICE_CHECK_HEALTH=false, the HEALTHCHECK of the image creates no check',
    run: '-p 8070:80 acme/health',
    env: ['SERVICE_CHECK_HEALTH=false'],
    services: [{ name: 'health', at: 'host:8070' }],
  },
];

interface Started {
  readonly id: string;
  readonly name: string;
}

describe.skipIf(skip)('container mapping on a real engine', () => {
  let fixture: RegistratorFixture;
  const started = new Map<Row, Started>();
  const explained = new Map<string, Explained>();

  beforeAll(async () => {
    // Most of these containers listen on nothing. `dead-services/` tests the wait for a port.
    fixture = await RegistratorFixture.start({ http: 21_560, dns: 21_660 }, 'wait_for_port = false');
    const { engine } = fixture;
    for (const network of ['n1', 'n2']) await engine.docker('network', 'create', network);
    await engine.docker('network', 'create', '--internal', 'hidden');
    await engine.docker('network', 'create', '--ipv6', '--subnet', '2001:db8:99::/64', 'six');
    const parent = `parent=${engine.hostInterface}`;
    await engine.docker('network', 'create', '-d', 'macvlan', '--subnet', '10.99.0.0/24', '-o', parent, 'lan');
    await engine.docker('tag', 'acme/one', 'reg.example.com:5000/team/app:v2');
    const words: Readonly<Record<string, string>> = {
      $HOST6: engine.hostAddressV6,
      $HOST: engine.hostAddress,
      $IMAGE_ID: await engine.docker('image', 'inspect', '-f', '{{.Id}}', 'acme/one'),
      $N1_ID: await engine.docker('network', 'inspect', '-f', '{{.Id}}', 'n1'),
    };
    const filled = (text: string): string[] =>
      text.split(' ').map((word) => word.replace(/\$[A-Z0-9_]+/, (name) => words[name]!));
    const queue = rows.entries();
    const worker = async (): Promise<void> => {
      for (const [index, row] of queue) {
        for (const text of row.before ?? []) {
          const [name, ...args] = filled(text);
          await fixture.run(name!, ...args);
        }
        const container = await fixture.run(
          `row${index}`,
          ...(row.env ?? []).flatMap((each) => ['-e', each]),
          ...Object.entries(row.labels ?? {}).flatMap(([key, value]) => ['-l', `${key}=${value}`]),
          ...filled(row.run),
        );
        for (const network of row.connect ?? []) await engine.docker('network', 'connect', network, container.name);
        started.set(row, container);
      }
    };
    // Start two at a time, because the engine is no faster with more.
    await Promise.all([worker(), worker()]);
    for (const each of await fixture.explain()) explained.set(each.name, each);
  }, 240_000);

  afterAll(async () => {
    await fixture?.close();
  });

  /** Resolves a row's address placeholder through the engine. */
  async function addressOf(text: string, container: string): Promise<string> {
    if (text === 'host') return fixture.engine.hostAddress;
    if (text === 'host6') return fixture.engine.hostAddressV6;
    if (/^[\d.]+$/.test(text)) return text;
    const [owner, network] = text.includes('/') ? text.split('/') : [container, text];
    return inNetwork(owner!, network!, 'IPAddress');
  }

  function inNetwork(container: string, network: string, field: string): Promise<string> {
    const template = `{{(index .NetworkSettings.Networks "${network}").${field}}}`;
    return fixture.engine.docker('inspect', '-f', template, container);
  }

  async function resolved(expected: ExpectedService, container: Started): Promise<ObservedService> {
    const { id = '80', name, at, alsoV6On, tags = [], meta = {} } = expected;
    const split = at.lastIndexOf(':');
    const portText = at.slice(split + 1);
    const published = async (): Promise<number> => {
      const first = (await fixture.engine.docker('port', container.name, `${id}/tcp`)).split('\n')[0]!;
      return Number(first.slice(first.lastIndexOf(':') + 1));
    };
    const port = portText === '*' ? await published() : Number(portText);
    return {
      id,
      name,
      address: await addressOf(at.slice(0, split), container.name),
      port,
      tags,
      meta,
      lanV6:
        alsoV6On === undefined
          ? undefined
          : { Address: await inNetwork(container.name, alsoV6On, 'GlobalIPv6Address'), Port: port },
    };
  }

  /** Whether the checks of a service are the expected ones, in any order. */
  function checksMatch(seen: readonly ObservedCheck[], expected: readonly ExpectedCheck[], at: string): boolean {
    return (
      seen.length === expected.length &&
      expected.every(({ type, status, output = '' }) =>
        seen.some(
          (each) => each.type === type && each.status === status && each.output.includes(output.replaceAll('$AT', at)),
        ),
      )
    );
  }

  test.each(rows)('$title', async (row) => {
    const container = started.get(row)!;
    const wanted = (await Promise.all((row.services ?? []).map((each) => resolved(each, container)))).sort((a, b) =>
      a.id < b.id ? -1 : 1,
    );
    const equal = (found: readonly ObservedService[]): boolean => isDeepStrictEqual(found, wanted);

    // Wait for the log to show that the agent has processed the container. Only then is a missing service meaningful.
    const { skipped = [] } = row;
    const line = await fixture.settled(
      () => Promise.resolve(linesOf(fixture.agent.log, container.name)),
      (lines) => skipped.every(([, reason]) => lines.some((each) => each.includes(`not registered: ${reason}`))),
    );
    for (const [, reason] of skipped) expect(line.join('\n')).toContain(`not registered: ${reason}`);

    const inAgent = await fixture.settled(() => fixture.services(container), equal);
    expect(inAgent).toEqual(wanted);
    expect(await fixture.settled(() => fixture.inCatalog(container), equal)).toEqual(wanted);

    for (const service of wanted) {
      const { checks = [] } = row.services!.find(({ id = '80' }) => id === service.id)!;
      const at = service.address.includes(':')
        ? `[${service.address}]:${service.port}`
        : `${service.address}:${service.port}`;
      const seen = await fixture.settled(
        () => fixture.checks(fullIdOf(service.id, container.name)),
        (found) => checksMatch(found, checks, at),
      );
      if (!checksMatch(seen, checks, at)) expect(seen, `checks at ${at}`).toEqual(checks);
      const critical = checks.some(({ status }) => status === 'critical');
      // Consul's SRV response uses the IPv6 address if the service has one.
      const endpoint = `${service.lanV6?.Address ?? service.address}:${service.port}`;
      const inDns = await fixture.settled(
        () => fixture.inDns(service.name),
        (found) => found.includes(endpoint) !== critical,
      );
      if (critical) expect(inDns).not.toContain(endpoint);
      else expect(inDns).toContain(endpoint);
    }

    const { services, skipped: skippedPorts, notes } = explained.get(container.name)!;
    const explainedServices = services.map(({ id, name, address, port, tags }) => ({ id, name, address, port, tags }));
    expect(explainedServices.sort((a, b) => (a.id < b.id ? -1 : 1))).toEqual(
      wanted
        .map(({ id, name, address, port, tags }) => ({ id: fullIdOf(id, container.name), name, address, port, tags }))
        .sort((a, b) => (a.id < b.id ? -1 : 1)),
    );
    expect(skippedPorts.map(({ port, reason }) => [port, reason])).toEqual(skipped);
    for (const note of row.notes ?? []) {
      expect(notes.join('\n')).toContain(note);
      expect(linesOf(fixture.agent.log, container.name).join('\n')).toContain(note);
    }
    if (row.notes === undefined) expect(notes).toEqual([]);
  });

  const consul = skip ? undefined : consulPath();
  test.skipIf(consul === undefined)(
    'portolan compare reports no differences after all test containers are registered with Consul 1.8.7',
    async () => {
      const { engine } = fixture;
      const ports = { http: 21_565, dns: 21_665 };
      const { hostAddress: address, netns } = engine;
      const agent = new AgentProcess({ ports, address, netns, program: consul!, args: ['-enable-script-checks'] });
      const flags = [`-hostname=${hostName}`, `-advertise=${address}`, '-script-checks'];
      const env = { DOCKER_HOST: engine.host };
      let registrator: RegistratorProcess | undefined;
      try {
        await agent.start();
        registrator = new RegistratorProcess([...flags, `consul://${address}:${ports.http}`], env);
        const count = async (from: AgentProcess): Promise<number> =>
          Object.keys((await from.get('/v1/agent/services')).json as object).length;
        const all = await count(fixture.agent);
        expect(all).toBeGreaterThan(rows.length / 2);
        await waitUntil(`${all} services`, async () => (await count(agent)) === all);
        const args = [bundle, 'compare', ...flags, '-format=json', `-http-addr=${address}:${ports.http}`];
        const { stdout } = await promisify(execFile)(process.execPath, args, { env: { ...process.env, ...env } }).catch(
          (error: unknown) => error as { readonly stdout: string },
        );
        expect(JSON.parse(stdout)).toMatchObject({ differences: [], others: [], wanted: all, same: all });
      } finally {
        await registrator?.end('SIGTERM');
        await agent.close();
      }
    },
  );
});

/**
 * Expands the ID in a test row to the full service ID. If the ID starts with a port number, the `<host>:<container>:`
 * prefix is added.
 */
function fullIdOf(id: string, container: string): string {
  return /^\d/.test(id) ? `${hostName}:${container}:${id}` : id;
}

function linesOf(log: string, container: string): readonly string[] {
  return log.split('\n').filter((line) => new RegExp(`container=${container}\\b`).test(line));
}
