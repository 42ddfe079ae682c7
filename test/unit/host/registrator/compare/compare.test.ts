// Tests the comparison report, which shows what would change for clients if Portolan replaced another registrator. Each
// test compares the services from gliderlabs/registrator with the services that Portolan would register for the same
// containers.
import { describe, expect, test } from 'vitest';
import {
  groupByCause,
  causeKey,
  compare,
  type Comparison,
  type RegisteredService,
  type RegistratorOptions,
  settingsOf,
} from '../../../../../src/host/registrator/index.ts';
import {
  type ContainerSpec,
  hostAddress,
  inspectOf,
  map,
  optionsOf,
} from '../../../../helpers/components/registrator.ts';

const web: ContainerSpec = { name: 'web1', image: 'acme/web:1', publish: { 80: ['8080'] } };
const inShop = { 'com.docker.compose.project': 'shop', 'com.docker.compose.service': 'front' };

/** Builds a service without ownership metadata, as gliderlabs/registrator registers it. */
function registeredService(
  id: string,
  name: string,
  port: number,
  more: Partial<RegisteredService> = {},
): RegisteredService {
  return { id, name, address: hostAddress, port, tags: [], meta: {}, checks: new Map(), ...more };
}
const check = (type: string) => ({ status: 'passing', output: '', type });

function compared(
  specs: readonly ContainerSpec[],
  registered: readonly RegisteredService[],
  options: Partial<RegistratorOptions> = {},
): Comparison {
  const settings = settingsOf(optionsOf(options), { id: 'ENGINE', name: 'reghost', podman: false });
  const containers = specs.map((spec) => ({ inspect: inspectOf(spec), mapping: map(spec, options) }));
  return compare({ settings, containers }, new Map(registered.map((each) => [each.id, each])));
}

/** Formats each difference as `what: registered -> portolan`, followed by the settings that would avoid it. */
const formatDifferences = ({ differences }: Comparison): string[][] =>
  differences.map(({ what, registered, portolan, set }) => [
    `${what}: ${registered || 'none'} -> ${portolan || 'none'}`,
    ...set.map(({ name, value = '' }) => `${name}=${value}`),
  ]);

describe('no difference', () => {
  test('no difference is reported for the services that gliderlabs/registrator creates for typical containers', () => {
    const several = { name: 'db', image: 'acme/two', publish: { 80: ['1080'], 443: ['1443'], '53/udp': ['53'] } };
    const result = compared(
      [web, several],
      [
        registeredService('reghost:web1:80', 'web', 8080),
        registeredService('reghost:db:80', 'two-80', 1080),
        registeredService('reghost:db:443', 'two-443', 1443),
        registeredService('reghost:db:53:udp', 'two-53', 53, { tags: ['udp'] }),
      ],
    );
    expect(result).toEqual({ wanted: 4, same: 4, differences: [], others: [] });
  });

  test('the comparison ignores tag order, check settings that were copied into metadata, and check types that the agent omits', () => {
    const spec = {
      ...web,
      labels: { SERVICE_PUBLISH_ENV: 'SERVICE_REGION' },
      env: ['SERVICE_TAGS=a,b', 'SERVICE_REGION=eu', 'SERVICE_CHECK_HTTP=/health', 'SERVICE_CHECK_INTERVAL=5s'],
    };
    const registered = registeredService('reghost:web1:80', 'web', 8080, {
      tags: ['b', 'a'],
      meta: { region: 'eu', check_http: '/health', check_interval: '5s' },
      checks: new Map([['service:reghost:web1:80', check('')]]),
    });
    expect(compared([spec], [registered]).differences).toEqual([]);
  });

  test("no difference is reported for another Portolan registrator's ownership metadata and container state check", () => {
    const { definition } = map(web).services[0]!;
    const registered = registeredService('reghost:web1:80', 'web', 8080, {
      meta: { ...definition.meta },
      checks: new Map([['service:reghost:web1:80:container', check('ttl')]]),
    });
    expect(compared([web], [registered]).differences).toEqual([]);
  });

  test('no difference is reported for services that no registrator created', () => {
    const others = [
      registeredService('postgres', 'postgres', 5432),
      registeredService('otherhost:gone:80', 'web', 80),
      registeredService('own:x', 'x', 1, {
        meta: { 'portolan-engine': 'OTHER', 'portolan-container': 'c', 'portolan-port': '80/tcp' },
      }),
    ];
    const result = compared([web], [registeredService('reghost:web1:80', 'web', 8080), ...others]);
    expect(result).toEqual({ wanted: 1, same: 1, differences: [], others });
  });
});

describe('single differences', () => {
  const cases: readonly (readonly [
    title: string,
    box: ContainerSpec,
    registered: Partial<RegisteredService>,
    told: readonly (readonly string[])[],
    options?: Partial<RegistratorOptions>,
  ])[] = [
    ['another name', web, { name: 'shop' }, [['name: shop -> web', 'SERVICE_NAME=shop']]],
    [
      'a name with a port suffix when naming is never',
      { ...web, publish: { 80: ['8080'], 443: ['8443'] }, labels: { SERVICE_443_IGNORE: '1' } },
      { name: 'web-80' },
      [['name: web-80 -> web', '-naming=compatible', 'SERVICE_NAME=web-80']],
      { naming: 'never' },
    ],
    [
      'the image name when names come from Compose',
      { ...web, labels: { 'com.docker.compose.service': 'front' } },
      {},
      [['name: web -> front', '-name-from=image', 'SERVICE_NAME=web']],
      { nameFrom: ['compose', 'image'] },
    ],
    [
      "the image name instead of the agent's default name",
      { ...web, labels: inShop },
      {},
      [['name: web -> shop-front', '-name-from=image', 'SERVICE_NAME=web']],
    ],
    [
      'the image name on ECS',
      { ...web, labels: { 'com.amazonaws.ecs.task-definition-family': 'Orders' } },
      {},
      [['name: web -> orders', '-name-from=image', 'SERVICE_NAME=web']],
    ],
    [
      'an image name with a dot',
      { ...web, image: 'eshop/catalog.api' },
      { name: 'catalog.api' },
      [['name: catalog.api -> catalog-api', '-name-from=image', 'SERVICE_NAME=catalog.api']],
    ],
    [
      'a name that the image does not give either',
      { ...web, labels: inShop },
      { name: 'store' },
      [['name: store -> shop-front', 'SERVICE_NAME=store']],
    ],
    [
      'the image name although a label in a namespace like those of orchestrators sets the name',
      { ...web, labels: { 'com.acme.name': 'store' } },
      {},
      [['name: web -> store', 'SERVICE_NAME=web']],
      { labelNamespace: 'com.acme' },
    ],
    [
      "the container's address on its other network",
      { ...web, mode: 'a', networks: { a: '172.18.0.2', b: '172.19.0.2' }, labels: { SERVICE_INTERNAL: 'true' } },
      { address: '172.19.0.2', port: 80 },
      [['address: 172.19.0.2 -> 172.18.0.2', 'SERVICE_NETWORK=b']],
    ],
    [
      'another address',
      web,
      { address: '10.1.1.1' },
      [['address: 10.1.1.1 -> 10.99.0.10', '-ip=10.1.1.1', 'SERVICE_IP=10.1.1.1']],
    ],
    [
      'an address that differs from SERVICE_IP',
      { ...web, labels: { SERVICE_IP: '10.2.2.2' } },
      {},
      [['address: 10.99.0.10 -> 10.2.2.2', 'SERVICE_IP=10.99.0.10']],
    ],
    ['no address', web, { address: '' }, [['address: none -> 10.99.0.10']]],
    [
      'the address of the container with the port of the host, as in user networks',
      { ...web, mode: 'n1' },
      { address: '172.18.0.2' },
      [['address: 172.18.0.2 -> 10.99.0.10', 'SERVICE_IP=172.18.0.2']],
    ],
    [
      'the address and port of the container',
      web,
      { address: '172.17.0.2', port: 80 },
      [['address: 172.17.0.2:80 -> 10.99.0.10:8080', '-internal=true', 'SERVICE_INTERNAL=true']],
    ],
    [
      'the published address when -internal is set',
      web,
      {},
      [['address: 10.99.0.10:8080 -> 172.17.0.2:80', '-internal=false', 'SERVICE_INTERNAL=false']],
      { internal: true },
    ],
    ['the port of an earlier run', web, { port: 32768 }, [['port: 32768 -> 8080']]],
    [
      'only an IPv4 address on a dual-stack host',
      web,
      {},
      [['IPv6 address: none -> 2001:db8::1', '-ip=10.99.0.10', 'SERVICE_IP=10.99.0.10']],
      { hostAddress: () => ({ ipv4: hostAddress, ipv6: '2001:db8::1', source: 'eth0' }) },
    ],
    [
      'a missing tag',
      { ...web, labels: { SERVICE_TAGS: 'a,b' } },
      { tags: ['a'] },
      [['tag: none -> b', 'SERVICE_TAGS=a']],
    ],
    ['an extra tag', web, { tags: ['x,y'] }, [['tag: x,y -> none', String.raw`SERVICE_TAGS=x\,y`]]],
    ['a tag from -tags', web, {}, [['tag: none -> all', '-tags=']], { tags: 'all' }],
    ['other metadata', web, { meta: { region: 'eu' } }, [['metadata region: eu -> none', 'SERVICE_REGION=eu']]],
    [
      'a withheld variable',
      { ...web, env: ['SERVICE_80_REGION=eu'] },
      { meta: { region: 'eu' } },
      [['metadata region: eu -> none', '-publish-env=SERVICE_80_REGION', 'SERVICE_PUBLISH_ENV=SERVICE_80_REGION']],
    ],
    ['no metadata', { ...web, labels: { SERVICE_REGION: 'eu' } }, {}, [['metadata region: none -> eu']]],
    [
      'a HEALTHCHECK that is not registered',
      { ...web, health: 'healthy' },
      {},
      [['check: none -> ttl, Docker HEALTHCHECK', 'SERVICE_CHECK_HEALTH=false']],
    ],
    [
      'a script check when script checks are disabled',
      { ...web, env: ['SERVICE_CHECK_SCRIPT=true'] },
      { checks: new Map([['service:reghost:web1:80', check('script')]]) },
      [['check: none -> ttl, Disabled check'], ['check: script -> none', '-script-checks=true']],
    ],
    [
      'a check that no label defines',
      web,
      { checks: new Map([['service:reghost:web1:80', check('tcp')]]) },
      [['check: tcp -> none', 'SERVICE_80_CHECK_TCP=']],
    ],
  ];
  test.each(cases.map(([title, ...rest]) => ({ title, rest })))(
    'the difference is reported with the settings that avoid it: $title',
    ({ rest }) => {
      const [spec, registered, expected, options] = rest;
      const result = compared([spec], [registeredService('reghost:web1:80', 'web', 8080, registered)], options);
      expect(formatDifferences(result)).toEqual(expected);
      expect(result).toMatchObject({ wanted: 1, same: 0, others: [] });
      expect(result.differences[0]).toMatchObject({ service: 'reghost:web1:80', container: 'web1' });
    },
  );
});

describe('services that exist on only one side', () => {
  test('a container that gliderlabs/registrator missed is reported', () => {
    const result = compared([web], []);
    expect(formatDifferences(result)).toEqual([['service: none -> web at 10.99.0.10:8080', 'SERVICE_IGNORE=true']]);
    expect(result.same).toBe(0);
  });

  test('-explicit is suggested if only the containers with a SERVICE_NAME are registered', () => {
    const named = { name: 'named', publish: { 80: ['1'] }, labels: { SERVICE_NAME: 'shop' } };
    const [difference] = formatDifferences(compared([web, named], [registeredService('reghost:named:80', 'shop', 1)]));
    expect(difference).toEqual(['service: none -> web at 10.99.0.10:8080', '-explicit=true', 'SERVICE_IGNORE=true']);
  });

  test.each<ContainerSpec>([
    { ...web, labels: { 'portolan.name': 'web' } },
    { image: 'acme/web:1', mode: 'host', labels: { SERVICE_PORT: '8080' } },
  ])('-explicit is not suggested for a container with $labels, which it does not exclude', (spec) => {
    const named = { name: 'named', publish: { 80: ['1'] }, labels: { SERVICE_NAME: 'shop' } };
    const registered = [registeredService('reghost:named:80', 'shop', 1)];
    for (const explicit of [false, true]) {
      expect(formatDifferences(compared([spec, named], registered, { explicit }))).toEqual([
        ['service: none -> web at 10.99.0.10:8080', 'SERVICE_IGNORE=true'],
      ]);
    }
  });

  test('a difference is reported if a port is published twice and gliderlabs/registrator registered only the last binding', () => {
    const result = compared(
      [{ ...web, publish: { 80: ['9001', '9002'] } }],
      [registeredService('reghost:web1:80', 'web', 9002)],
    );
    expect(result.differences.map(({ because }) => because)).toEqual([
      'the port is published more than once, and registrator registers only one binding',
      'the port is published more than once, and registrator registers only one binding',
    ]);
  });

  const twin = { ...web, name: 'web2', publish: { 80: ['8082'] } };
  test.each<[string, ContainerSpec[], Partial<RegisteredService>]>([
    ['a second binding', [{ ...web, publish: { 80: ['8080', '8116'] } }], {}],
    ['an alias', [{ ...web, labels: { SERVICE_ALIAS: 'www' } }], {}],
    ['a second name', [{ ...web, labels: { SERVICE_NAME: 'web,www' } }], {}],
    [
      'a port published over both TCP and UDP',
      [{ ...web, publish: { 80: ['8080'], '80/udp': ['8080'] } }],
      { name: 'web-80' },
    ],
    ['another replica', [web, twin], {}],
    ['a loopback address', [web], { address: '127.0.1.1' }],
  ])(
    'no setting is suggested for a difference caused by %s, because the setting would also remove the existing service',
    (_, specs, registered) => {
      const { differences } = compared(specs, [registeredService('reghost:web1:80', 'web', 8080, registered)]);
      expect(differences).toMatchObject([{ because: expect.stringMatching(/\w/), set: [] }]);
    },
  );

  test('-cleanup is not suggested if it would also remove the service of a running container', () => {
    const { differences } = compared(
      [{ ...web, publish: { 80: ['127.0.0.1:9000'] } }],
      [
        registeredService('reghost:web1:80', 'web', 9000, { address: '127.0.0.1' }),
        registeredService('reghost:gone:80', 'web', 8081),
      ],
    );
    expect(differences[1]).toMatchObject({ because: expect.stringContaining('portolan services deregister'), set: [] });
  });

  test('a negative timeout label is reported as the cause of a missing check, but a zero timeout is accepted', () => {
    const checks = new Map([
      ['service:reghost:web1:80', check('tcp')],
      ['added-by-hand', check('ttl')],
    ]);
    const causes = (timeout: string): string[] =>
      compared(
        [{ ...web, labels: { SERVICE_CHECK_TCP: 'true', SERVICE_CHECK_TIMEOUT: timeout } }],
        [registeredService('reghost:web1:80', 'web', 8080, { checks })],
      ).differences.map(({ because }) => because);
    expect(causes('0s')).toEqual([]);
    expect(causes('-1s')).toEqual([
      expect.stringContaining('SERVICE_CHECK_TIMEOUT'),
      'Portolan cannot use the labels of this check',
    ]);
  });

  test('-cleanup is suggested for a stale service', () => {
    const stale = registeredService('reghost:gone:80', 'web', 8081);
    const registered = [registeredService('reghost:web1:80', 'web', 8080), stale];
    const [difference] = compared([web], registered).differences;
    expect(difference).toMatchObject({
      service: 'reghost:gone:80',
      container: '',
      registered: 'web at 10.99.0.10:8081',
      because: 'stale: no container gone is running on this host',
      set: [{ name: '-cleanup', key: 'registrator.cleanup', value: 'true' }],
    });
    const [cleaned] = compared([web], registered, { cleanup: true }).differences;
    expect(cleaned).toMatchObject({ because: expect.stringContaining('Portolan removes it'), set: [] });
  });

  test('a port that Portolan skips is reported with the skip reason', () => {
    const local = { ...web, publish: { 80: ['127.0.0.1:9000'] } };
    const [difference] = compared(
      [local],
      [registeredService('reghost:web1:80', 'web', 9000, { address: '127.0.0.1' })],
    ).differences;
    expect(difference).toMatchObject({
      container: 'web1',
      because: 'bound to 127.0.0.1, which only this host can reach',
    });
    expect(difference!.set.map(({ name }) => name)).toEqual(['80/tcp', '-loopback']);
  });

  test('the same service under another ID is one difference, not two', () => {
    expect(formatDifferences(compared([web], [registeredService('front', 'web', 8080)]))).toEqual([
      ['id: front -> reghost:web1:80', 'SERVICE_ID=front'],
    ]);
  });
});

describe('causes', () => {
  const second = { name: 'web2', image: 'acme/web:1', publish: { 80: ['8082'] } };

  test('a different host name in the service IDs is reported once and does not hide other differences', () => {
    const result = compared(
      [web, second],
      [registeredService('3f2a:web1:80', 'web', 8080), registeredService('3f2a:web2:80', 'shop', 8082)],
    );
    expect(formatDifferences(result)).toEqual([
      ['host name: 3f2a -> reghost', '-hostname=3f2a'],
      ['name: shop -> web', 'SERVICE_NAME=shop'],
    ]);
  });

  test('a duplicate service that was registered under an earlier host name is reported', () => {
    const result = compared(
      [web],
      [registeredService('reghost:web1:80', 'web', 8080), registeredService('3f2a:web1:80', 'web', 8080)],
    );
    expect(result.differences).toMatchObject([
      { service: '3f2a:web1:80', because: expect.stringContaining('duplicate'), set: [{ name: '-cleanup' }] },
    ]);
  });

  test('differences that one flag would fix are grouped, while differences that need a label are listed per service', () => {
    const at = { address: '10.1.1.1', tags: ['all'] };
    const { differences } = compared(
      [web, second],
      [registeredService('reghost:web1:80', 'shop', 8080, at), registeredService('reghost:web2:80', 'shop', 8082, at)],
    );
    expect(
      groupByCause(differences).map(({ what, services }) => [what, services.map(({ container }) => container)]),
    ).toEqual([
      ['name', ['web1']],
      ['address', ['web1', 'web2']],
      ['tag', ['web1', 'web2']],
      ['name', ['web2']],
    ]);
    expect(new Set(differences.map(causeKey)).size).toBe(4);
  });
});
