import { describe, expect, test } from 'vitest';
import { planDeployment } from '../../../src/deployment/index.ts';
import {
  anonymous,
  checkedServer,
  serverWithVolume,
  db,
  dependingOn,
  onHosts,
  plan,
  prepare,
  reportOf,
  requestOf,
  type Sample,
  verify,
  withVolume,
  web,
} from './sample.ts';

function refusalOf(sample: Sample): string {
  const { refusal, steps } = plan(sample);
  expect(refusal === '' || steps.length === 0).toBe(true);
  return refusal;
}

describe('relative paths', () => {
  test.each(['./postgres', '~/postgres'])('%s is refused with the path that the container has', (source) => {
    const running = { a: [{ ...db, mounts: { '/data': '/srv/social/postgres' } }] };
    const sample = { services: { db: withVolume(source) }, running, rollout: 'db' };
    expect(refusalOf(sample)).toMatch(/is not copied to a\..*\n {2}- \/srv\/social\/postgres:\/data$/);
    expect(prepare(sample)).toEqual([]);
  });

  test('one that the container already has is accepted on that host only', () => {
    const running = { a: [{ ...db, mounts: { '/data': '/home/me/shop/postgres' } }] };
    const services = { db: withVolume('./postgres') };
    expect(refusalOf({ services, running, rollout: 'db' })).toBe('');
    const added = { services: { db: { ...services.db, ...onHosts('a', 'b') } }, running, confirm: ['db'] };
    expect(refusalOf(added)).toContain('is not copied to b.');
  });

  test.each([
    [{ secrets: [{ source: 'key' }] }, { secrets: { key: { file: './key' } } }, 'file: /srv/shop/key'],
    [{ configs: [{ source: 'logs' }] }, { configs: { logs: { file: './logs.xml' } } }, '"content:"'],
    [withVolume('data'), { volumes: { data: { driver_opts: { o: 'bind', device: './pg' } } } }, 'device: /srv/shop/pg'],
  ])('a path in a top-level section is refused: %j', (service, topLevel, line) => {
    expect(refusalOf({ services: { db: { ...onHosts('a'), ...service } }, topLevel })).toContain(line);
  });
});

describe('writable volumes', () => {
  const stopped = { ...db, status: 'exited' };

  test.each<[string, Partial<Sample>, object, RegExp]>([
    ['a further host', { rollout: 'db b', running: { a: [db] } }, {}, /on b would be separate from that on a/],
    ['two hosts at once', {}, onHosts('a', 'b'), /on a would be separate from that on b.*\n.*SERVICE_SEPARATE_VOLUMES/],
    ['a move', { running: { a: [db] } }, onHosts('b'), /would not move to b.*\n {2}x-hosts: a\n/s],
    [
      'a move while it is stopped',
      { running: { a: [stopped] } },
      onHosts('b'),
      /in shop_data, which would not move to b/,
    ],
    [
      'a return to a stopped copy',
      { rollout: 'db a', running: { a: [stopped], b: [db] } },
      {},
      /from that on b\. Deploy it to one host/,
    ],
    [
      'a choice between stopped copies',
      { rollout: 'db', running: { a: [stopped], b: [stopped] } },
      {},
      /on a would be separate from that on b/,
    ],
    [
      'a move after "compose down"',
      { sections: { 'volume-sizes a': 'shop_data 40MB' } },
      onHosts('b'),
      /from that on a\. If it needs that data, copy it first/,
    ],
    ['a host beside an unreachable one', { rollout: 'db b', sections: { 'unreachable a': '' } }, {}, /may be on a/],
    ['another volume', { running: { a: [db] } }, { ...onHosts('a'), ...withVolume('other') }, /would get shop_other/],
    ['a removed volume', { running: { a: [db] } }, { ...onHosts('a'), volumes: [] }, /would no longer mount it/],
    [
      'a name for an anonymous volume',
      { running: { a: [{ ...db, mounts: { '/data': anonymous } }] } },
      onHosts('a'),
      /anonymous volume \w+, and would get shop_data instead/,
    ],
    [
      'an image whose volume has another path',
      {
        running: { a: [{ ...db, mounts: { '/var/lib/postgresql/data': anonymous } }] },
        imageVolumes: ['/var/lib/postgresql'],
      },
      { ...onHosts('a'), volumes: [] },
      /anonymous volume \w+, and would no longer mount it/,
    ],
    [
      "an image's volume on two hosts",
      { imageVolumes: ['/data'] },
      { ...onHosts('a', 'b'), volumes: [] },
      /on a would be separate from that on b/,
    ],
  ])('%s needs a confirmation', (_, sample, service, cause) => {
    const services = { db: { ...serverWithVolume, ...service } };
    expect(refusalOf({ ...sample, services })).toMatch(cause);
    expect(refusalOf({ ...sample, services })).toContain('If db does not need that data');
    expect(refusalOf({ ...sample, services, confirm: ['db'] })).toBe('');
  });

  test("volumes_from does not hide the loss of a service's own anonymous volume", () => {
    const services = { app: {}, db: { ...serverWithVolume, volumes: [], volumes_from: ['app:ro'] } };
    const running = { a: [{ name: 'shop-app-1' }, { ...db, mounts: { '/data': anonymous } }] };
    expect(refusalOf({ services, running, rollout: 'db' })).toMatch(
      /anonymous volume \w+, and would no longer mount it/,
    );
  });

  test('the empty volume that Compose creates on other hosts is measured, and does not count', () => {
    const sample = {
      services: { db: { ...serverWithVolume, ...onHosts('b') } },
      sections: { 'volumes a': 'shop_data', 'volume-sizes a': 'shop_data 0B' },
    };
    expect(prepare({ ...sample, sections: { 'volumes a': 'shop_data' } })).toContain('measure_volumes a');
    expect(refusalOf(sample)).toBe('');
  });

  test.each([{ SERVICE_SEPARATE_VOLUMES: 'true' }, { 'portolan.separate-volumes': 'yes' }])(
    '%j allows a further host, but no move',
    (labels) => {
      const running = { a: [db] };
      expect(refusalOf({ services: { db: { ...serverWithVolume, labels, ...onHosts('a', 'b') } }, running })).toBe('');
      expect(refusalOf({ services: { db: { ...serverWithVolume, labels, ...onHosts('b') } }, running })).toContain(
        'would not move',
      );
    },
  );

  test("the Docker socket and the time zone are not a service's data", () => {
    for (const path of ['/var/run/docker.sock', '/etc/localtime']) {
      expect(refusalOf({ services: { proxy: { ...onHosts('a', 'b'), ...withVolume(path, path) } } })).toBe('');
    }
  });

  test('a renamed service does not start while its former container writes to the volume', () => {
    const postgres = { ...serverWithVolume, ...onHosts('a') };
    const running = { a: [db] };
    for (const services of [{ postgres }, { postgres, db: { ...serverWithVolume, scale: 0 } }]) {
      expect(refusalOf({ services, running, rollout: 'postgres a' })).toMatch(
        /postgres on a would write to shop_data while db still does.*\n {2}docker -H ssh:\/\/a stop shop-db-1 /,
      );
    }
    expect(refusalOf({ services: { postgres }, running })).toMatch(/while db still does.*--remove-orphans/);
    expect(refusalOf({ services: { postgres }, running, confirm: ['postgres'] })).toBe('');
    expect(refusalOf({ services: { postgres }, running: { a: [{ ...db, status: 'exited' }] } })).toBe('');
    expect(refusalOf({ services: { postgres, db: postgres }, running })).toBe('');
  });

  test('services that share a volume must share a host', () => {
    const reader = { volumes: [{ type: 'volume', source: 'data', target: '/static', read_only: true }] };
    const services = { app: { ...onHosts('a'), ...withVolume('data') }, proxy: { ...onHosts('b'), ...reader } };
    expect(refusalOf({ services })).toMatch(/proxy on b would not see the files that app has on a.*\n {2}x-hosts: a\n/);
  });

  test('only one of two new services with the same volume is told to move, so that the remedy works', () => {
    const services = {
      app: { ...onHosts('a'), ...withVolume('data') },
      worker: { ...onHosts('b'), ...withVolume('data') },
    };
    expect(refusalOf({ services }).match(/x-hosts: \w/g)).toEqual(['x-hosts: a']);
    expect(refusalOf({ services: { ...services, worker: services.app } })).toBe('');
  });

  test('services that write to the same directory must share a host, unless it is a socket or read-only', () => {
    const apart = (mount: object) => ({
      services: { app: { ...onHosts('a'), ...mount }, worker: { ...onHosts('b'), ...mount } },
    });
    expect(refusalOf(apart(withVolume('/srv/uploads')))).toMatch(
      /worker on b would not see .* on a in \/srv\/uploads\./,
    );
    expect(refusalOf(apart(withVolume('/var/run/docker.sock')))).toBe('');
    expect(refusalOf(apart({ volumes: [{ type: 'bind', source: '/srv/ca', target: '/ca', read_only: true }] }))).toBe(
      '',
    );
  });
});

describe('a dependency on another host', () => {
  const sample = (caller: object, callee: object, topLevel = {}): Sample => ({
    services: {
      web: { ...onHosts('a'), ...dependingOn('db'), ...caller },
      db: { ...onHosts('b'), ...checkedServer, ...callee },
    },
    topLevel: { networks: { back: { internal: true } }, ...topLevel },
  });
  const url = (host: string) => ({ environment: { URL: `postgres://app:secret@${host}:5432/app` } });

  test.each<[object, object, string]>([
    [{ dns: undefined }, {}, 'dns: 172.17.0.1'],
    [{ dns: ['8.8.8.8'] }, {}, 'dns: 172.17.0.1'],
    [{ dns: ['100.20.0.53'] }, {}, 'dns: 172.17.0.1'],
    [{}, { labels: {} }, 'if nothing calls it:\n  SERVICE_CLUSTER_PORTS: "PORT"'],
    [{}, { networks: { back: null } }, 'all networks of db are internal'],
    [{ network_mode: 'host' }, {}, "short names do not work in the host's network"],
    [{ network_mode: 'service:db' }, {}, 'processes or volumes. Give both the same hosts:\n  x-hosts: b'],
    [url('postgres'), { container_name: 'postgres' }, 'the name postgres resolves only on its own host'],
    [url('db'), { labels: { SERVICE_CLUSTER_PORTS: '5432', SERVICE_NAME: 'pg' } }, 'SERVICE_ALIAS: pg'],
  ])('%j calling %j is refused', (caller, callee, line) => {
    expect(refusalOf(sample(caller, callee))).toContain(line);
    expect(refusalOf(sample(caller, callee))).not.toContain('secret');
  });

  test.each<[object, object]>([
    [url('db'), { container_name: 'postgres' }],
    [{ dns: undefined, ...onHosts('b') }, { labels: {} }],
    [{}, { labels: {}, environment: { SERVICE_CLUSTER_PORTS: '5432' } }],
    [url('pg.virtual.consul'), { labels: { SERVICE_NAME: 'pg' }, ports: [{ published: '5432' }] }],
    [dependingOn('db', { required: false }), { labels: {} }],
  ])('%j calling %j is accepted', (caller, callee) => {
    expect(refusalOf(sample(caller, callee))).toBe('');
  });

  test('the warning about an optional dependency does not advise making it optional', () => {
    const { warning } = plan(sample(dependingOn('db', { required: false }), { labels: {} }));
    expect(warning).toContain('db has no cluster port');
    expect(warning).not.toContain('required: false');
  });

  test.each<[object, boolean]>([
    [url('db'), true],
    [{ environment: { WORDPRESS_DB_HOST: 'db' } }, true],
    [{ environment: { GITEA__database__HOST: 'db:3306' } }, true],
    [{ environment: { CONNECTION: 'Server=db;Database=app' } }, true],
    [{ command: ['psql', '-h', 'db'] }, true],
    [{ entrypoint: ['wait-for', 'db:5432'] }, true],
    [url('db.example.com'), false],
    [{ environment: { POSTGRES_DB: 'db', MAIL: 'admin@db.example', URL: 'postgres://db:123@other/db' } }, false],
    [{ environment: { BASE_IMAGE: 'db:2024', TOOL: 'db:17', VIRTUAL_HOST: 'db', STATS: 'udp://db:8125' } }, false],
  ])('without depends_on, %j needs the service: %s', (caller, isNeeded) => {
    const named = sample({ depends_on: {}, ...caller }, { labels: {} });
    const { refusal, warning } = plan({ ...named, strict: true });
    expect([refusal.includes('db has no cluster port'), warning]).toEqual([isNeeded, '']);
    expect(plan(named)).toMatchObject({ refusal: '', warning: refusal });
  });

  test.each<[object]>([[{ extra_hosts: ['db=192.0.2.1'] }], [{ dns_search: ['example.com'] }]])(
    'with %j, the name in a URL may be another host, so a connection decides',
    (caller) => {
      const named = sample({ depends_on: {}, ...url('db'), ...caller }, { labels: {} });
      expect(plan(named)).toMatchObject({ refusal: '', warning: expect.stringContaining('db has no cluster port') });
      const running = { a: [web], b: [{ name: 'shop-db-1' }] };
      expect(verify({ ...named, running }).connections).toEqual(['a web portolan if-required db:5432']);
    },
  );

  test('with --strict, services that already run apart are refused only if one of them changes', () => {
    const named = { ...sample({ depends_on: {}, ...url('db') }, { labels: {} }), strict: true };
    const running = (isOutdated: boolean) => ({ a: [web], b: [{ name: 'shop-db-1', isOutdated }] });
    expect(plan({ ...named, running: running(false) })).toMatchObject({
      refusal: '',
      warning: expect.stringContaining('db has no cluster port'),
    });
    expect(refusalOf({ ...named, running: running(true) })).toContain('db has no cluster port');
  });

  describe('with one env_file for all services', () => {
    const environment = { DB_HOST: 'db', REDIS_HOST: 'redis' };
    const withResolver = { dns: ['172.17.0.1'] };
    const shop = (changes: Record<string, object>): Sample => {
      const services = {
        web: { ...onHosts('a'), ...withResolver, environment },
        proxy: { ...onHosts('a'), image: 'nginx', environment },
        redis: { ...onHosts('a'), image: 'redis', environment },
        db: { ...onHosts('b'), ...checkedServer, image: 'postgres', environment },
      };
      const entries = Object.entries(services).map(([name, each]) => [name, { ...each, ...changes[name] }]);
      const containers = (...names: string[]) => names.map((name) => ({ name: `shop-${name}-1`, isOutdated: true }));
      const running = { a: containers('web', 'proxy', 'redis'), b: containers('db') };
      return { services: Object.fromEntries(entries), running };
    };

    test('an application whose only caller reaches its stores is deployed, and that call is tested', () => {
      const { refusal, warning } = plan(shop({}));
      expect([refusal, warning]).toEqual(['', expect.stringContaining('proxy on a cannot reach db on b')]);
      const { services, running } = shop({});
      const current = Object.entries(running!).map(([host, all]) => [
        host,
        all.map(({ name }) => ({ name, check: 'passing' })),
      ]);
      expect(verify({ services, running: Object.fromEntries(current) })).toMatchObject({
        refusal: '',
        connections: [
          'a web portolan if-required db:80',
          'a proxy portolan if-required db:80',
          'a redis portolan if-required db:80',
          'b db portolan if-required redis',
        ],
      });
    });

    test.each<[string, Record<string, object>, string]>([
      ['no service reaches the host', { web: { dns: undefined } }, 'web on a cannot reach db'],
      ['only a store does', { web: { dns: undefined }, redis: withResolver }, 'web on a cannot reach db'],
      ['only a service on its host does', { web: { dns: undefined }, proxy: onHosts('b') }, 'web on a cannot reach db'],
      ['a service has the image of the caller', { proxy: { image: 'app:2' } }, 'proxy on a cannot reach db'],
      [
        'a service is built from the same source',
        { web: { build: { context: '/app' } }, proxy: { build: { context: '/app' } } },
        'proxy on a cannot reach db',
      ],
      ['a service declares the call', { proxy: { depends_on: { db: {} } } }, 'proxy on a cannot reach db'],
      [
        'a service has its own variable too',
        { proxy: { environment: { ...environment, URL: 'http://db' } } },
        'proxy on a cannot reach db',
      ],
    ])('--strict refuses it if %s', (_, changes, text) => {
      expect(refusalOf({ ...shop(changes), strict: true })).toContain(text);
    });

    test('--strict refuses it if a service would lose its resolver, or the host that it shares with the store', () => {
      const [proxy, store] = [{ name: 'shop-proxy-1', isOutdated: true }, { name: 'shop-db-1' }];
      for (const running of [{ a: [{ ...proxy, dns: '172.17.0.1' }], b: [store] }, { a: [proxy, store] }])
        expect(refusalOf({ ...shop({}), running, strict: true })).toContain('proxy on a cannot reach db');
    });
  });

  test('a port that a service with several cluster ports lacks is refused', () => {
    const labels = { SERVICE_CLUSTER_PORTS: '5433,9187' };
    expect(refusalOf(sample(url('db'), { labels }))).toContain('SERVICE_CLUSTER_PORTS: "5433,9187,5432"');
  });

  test.each([
    ['172.17.0.1', ''],
    ['10.0.0.1', expect.stringContaining('dns: 172.17.0.1')],
  ])("a caller without dns is judged by its daemon's resolver %s", (address, refusal) => {
    const withoutDns = sample({ dns: undefined }, {});
    expect(prepare(withoutDns)).toContain('read_resolver a portolan');
    const files = `nameserver ${address}\nIface\tDestination\tGateway\neth0\t00000000\t010011AC\t0003\n`;
    expect(refusalOf({ ...withoutDns, sections: { 'resolver a': files } })).toEqual(refusal);
  });
});

describe('the project and its hosts', () => {
  test("deploy needs a name, and does not advise another application's", () => {
    const sample = { services: { web: onHosts('a') }, isNamed: false };
    expect(refusalOf(sample)).toMatch(/^The project has no name.* Add this line.*\n {2}name: shop$/);
    const refusal = refusalOf({ ...sample, running: { a: [{ name: 'site-web-1', project: 'site' }] } });
    expect([refusal.endsWith('name: shop'), refusal.includes('site')]).toEqual([true, false]);
  });

  test.each<[unknown]>([['a, b'], ['A,admin@b'], [[['a'], [['b', 'a']]]], [['a,b']]])(
    'x-hosts: %j names two hosts',
    (hosts) => {
      expect(plan({ services: { web: { 'x-hosts': hosts } } }).actions).toEqual(['web a create', 'web b create']);
    },
  );

  test('with --strict, a list that an override file has appended to does not add hosts', () => {
    const sections = { 'project-without-overrides': JSON.stringify({ name: 'shop', services: { web: onHosts('a') } }) };
    const appended = { services: { web: onHosts('a', 'b') }, sections, strict: true };
    expect(refusalOf(appended)).toMatch(/would run on a and b[^]*x-hosts: b$/);
    expect(refusalOf({ ...appended, running: { a: [web], b: [web] } })).toBe('');
    for (const replaced of [onHosts('b'), onHosts('a'), { 'x-hosts': 'a, b' }])
      expect(refusalOf({ services: { web: replaced }, sections, strict: true })).toBe('');
  });

  test('a service with a provider is refused with that cause', () => {
    expect(refusalOf({ services: { model: { provider: { type: 'model' } } } })).toContain('has a provider');
  });

  test("a path in the workstation's home directory gets a warning", () => {
    const sample = {
      services: { db: { ...onHosts('a'), ...withVolume('/home/me/data') } },
      sections: { home: '/home/me' },
    };
    expect(plan(sample)).toMatchObject({ refusal: '', warning: expect.stringContaining('no file is copied') });
  });

  test.each([{}, onHosts(), { 'x-hosts': { a: 1 } }])(
    'a service with %j is refused with its current hosts',
    (hosts) => {
      expect(refusalOf({ services: { web: hosts }, running: { b: [web], c: [web] } })).toContain('x-hosts: b, c');
    },
  );

  test('a host may be one string, and may name a user, but must be listed', () => {
    expect(plan({ services: { web: { 'x-hosts': 'admin@b' } } }).actions).toEqual(['web b create']);
    expect(refusalOf({ services: { web: onHosts('d') } })).toContain(
      'The host d in the x-hosts of the service web is not in',
    );
  });

  test('services without hosts share one refusal, unless they already run elsewhere', () => {
    const refusal = refusalOf({ services: { api: {}, db: {}, web: {} }, running: { b: [web] } });
    expect(refusal.match(/.* no list of hosts|x-hosts: .*/g)).toEqual([
      'api and db have no list of hosts',
      'x-hosts: a',
      'web has no list of hosts',
      'x-hosts: b',
    ]);
  });

  test('a port that another project has is named, unless the service already runs beside it', () => {
    const services = { web: { ...onHosts('a'), ports: [{ published: '80' }] } };
    const other = { name: 'blog-proxy-1', project: 'blog', port: 80 };
    expect(plan({ services, running: { a: [other] } })).toMatchObject({
      refusal: '',
      warning: expect.stringContaining('web needs the port 80/tcp on a, which blog-proxy-1 of the project blog has.'),
    });
    expect(plan({ services, running: { a: [other, { ...web, port: 80 }] } }).warning).not.toContain('blog');
  });

  test.each(['always', 'unless-stopped'])('a migration with the restart policy %s is refused', (restart) => {
    const services = {
      web: { ...onHosts('a'), ...dependingOn('migrate', { condition: 'service_completed_successfully' }) },
      migrate: { ...onHosts('a'), restart },
    };
    expect(refusalOf({ services })).toContain('restart: "no"');
  });

  const member = (reportAgeMs: number | null, ...names: string[]) => ({
    'unlisted d alive': '',
    cluster: JSON.stringify([{ node: 'd', reportAgeMs, rows: names.map((container) => ({ container })) }]),
  });

  test.each<[string, Record<string, string>, object, boolean]>([
    ['does not respond', { 'unreachable c': '' }, checkedServer, true],
    ['is unlisted and runs the service', member(1, 'shop-web-2'), checkedServer, true],
    ['is unlisted and may run a worker', member(1), {}, true],
    ['is unlisted and runs other services', member(1, 'blog-web-1'), checkedServer, false],
    ['is an unlisted Consul server', member(null), {}, false],
  ])('a host that %s', (_, sections, service, isRefused) => {
    const sample = { services: { web: { ...onHosts('a'), ...service } }, running: { a: [web] }, sections };
    expect(refusalOf(sample).includes('may run a previous version of web')).toBe(isRefused);
    for (const rollout of ['web', 'web a']) {
      const { refusal, warning } = plan({ ...sample, rollout });
      expect([refusal, warning !== '']).toEqual(['', isRefused]);
    }
  });

  test.each<[string, object, boolean]>([
    ['has reported only other projects', { deployed: [{ project: 'blog' }] }, false],
    ['has reported a worker of the project', { deployed: [{ project: 'shop' }] }, true],
    ['has registered a container of the project', { rows: [{ container: 'shop-web-1' }] }, true],
    ['has no report', { reportAgeMs: null }, true],
  ])('the warning of a first deployment about a failed host that %s', (_, fields, isExpected) => {
    const cluster = JSON.stringify([{ node: 'd', reportAgeMs: 1, rows: [], ...fields }]);
    const { warning } = plan({ services: { web: onHosts('a') }, sections: { 'unlisted d failed': '', cluster } });
    expect(warning.includes('d has failed')).toBe(isExpected);
  });
});

test.each<[string, (report: string) => string, RegExp]>([
  ['is cut off', (report) => report.slice(0, -9), /^The report of the hosts is incomplete\.$/],
  [
    'has invalid YAML',
    (report) => report.replace('"PASSWORD"', '"PASSWORD" ]'),
    /^Cannot read the output of "docker compose config"\.$/,
  ],
  ['is from a newer script', (report) => `### future\n${report}`, /cluster\.sh upgrade/],
  ['lacks the response of an agent', (report) => report.replace('### services a', '### services x'), /The agent on a/],
])('a report that %s is refused without being quoted', (_, change, message) => {
  const sample = { services: { web: { ...onHosts('a'), environment: { PASSWORD: 'secret' } } } };
  expect(() => {
    throw new Error(planDeployment(change(reportOf(sample)), requestOf(sample)).refusals.join());
  }).toThrow(message);
});

test('a host that is listed under two names is refused, and a cloned one is not', () => {
  const agent = { id: 'same', name: 'portolan', project: 'agent', service: 'portolan' };
  const refusalWith = (other: object): string =>
    refusalOf({ services: { web: onHosts('a') }, running: { a: [agent], b: [{ ...agent, ...other }] } });
  expect([refusalWith({}), refusalWith({ at: 1 })]).toEqual([expect.stringContaining('a and b are the same host'), '']);
});

describe("the changes in Compose's dry run", () => {
  const services = { web: { ...onHosts('a'), ...checkedServer, networks: { default: null } } };
  const planWith = (line: string, status = 'running') =>
    plan({
      services,
      running: { a: [{ ...web, status }] },
      sections: { 'dry-run a': `${line}\n Container shop-web-1 ${status === 'running' ? 'Running' : 'Starting'}` },
    });

  test('a changed network is refused with the commands that remove it', () => {
    expect(planWith(' Network shop_default Removing').refusal).toMatch(
      /\n {2}docker -H ssh:\/\/a stop shop-web-1 && \\\n.* network rm shop_default$/,
    );
  });

  test('a missing network replaces only a stopped container', () => {
    const line = ' Network shop_default Creating';
    expect(planWith(line).actions).toEqual(['web a unchanged']);
    expect(planWith(line, 'exited')).toMatchObject({
      actions: ['web a recreate in place'],
      steps: expect.arrayContaining(['up --force-recreate']),
    });
  });

  test('a changed volume gets a warning', () => {
    expect(planWith(`Volume "shop_data" exists but doesn't match configuration`)).toMatchObject({
      refusal: '',
      warning: expect.stringContaining('The volume shop_data on a keeps its previous settings'),
    });
  });
});

test.each<[string, Sample]>([
  [
    'a path with a trailing slash',
    {
      services: { db: { ...onHosts('a'), ...withVolume('/srv/db/') } },
      running: { a: [{ ...db, mounts: { '/data': '/srv/db' } }] },
    },
  ],
  [
    'an anonymous volume that the file declares',
    {
      services: { db: { ...onHosts('a'), volumes: [{ type: 'volume', target: '/data' }] } },
      running: { a: [{ ...db, mounts: { '/data': anonymous } }] },
    },
  ],
  [
    "another project's container with the same volume",
    { services: { postgres: { ...onHosts('a'), ...serverWithVolume } }, running: { a: [{ ...db, project: 'blog' }] } },
  ],
  [
    "another project's container with the same port",
    {
      services: { site: { ...onHosts('a'), ports: [{ published: '80' }] } },
      running: { a: [{ ...web, project: 'blog', port: 80 }] },
    },
  ],
  [
    'two services with anonymous volumes on different hosts',
    {
      services: Object.fromEntries(
        ['a', 'b'].map((host) => [`app${host}`, { ...onHosts(host), volumes: [{ type: 'volume', target: '/data' }] }]),
      ),
    },
  ],
  [
    'the removal of a project without a name',
    { services: {}, running: { a: [web] }, isNamed: false, removal: 'application' },
  ],
])('%s is accepted', (_, sample) => {
  expect(refusalOf(sample)).toBe('');
});

describe('the obstacles of a call between hosts', () => {
  const calling = (caller: object, callee: object = {}) =>
    refusalOf({
      services: {
        web: { ...onHosts('a'), ...dependingOn('db'), ...caller },
        db: { ...onHosts('b'), ...checkedServer, ...callee },
      },
    });
  const named = (address: string) => ({ environment: { DB_HOST: address } });

  test.each<[string, object, object]>([
    ['any port of a service with one cluster port', named('db:5432'), {}],
    [
      'a published port beside several cluster ports',
      named('db:5432'),
      { labels: { SERVICE_CLUSTER_PORTS: '80,81' }, ports: [{ target: 5432, published: '5432' }] },
    ],
    ["a full name from the host's network", { ...named('shop-db.virtual.consul'), network_mode: 'host' }, {}],
    [
      'a service with its own name that is only a dependency',
      {},
      { labels: { ...checkedServer.labels, SERVICE_NAME: 'pg' } },
    ],
    ['a service whose container has the same name', named('db'), { container_name: 'db' }],
  ])('do not include %s', (_, caller, callee) => {
    expect(calling(caller, callee)).toBe('');
  });

  test.each<[string, object, object, string]>([
    [
      'a short name of a port that is only published',
      named('db'),
      { labels: {}, ports: [{ published: '5432' }] },
      'db has no cluster port',
    ],
    [
      'a full name of a service without ports',
      named('shop-db.virtual.consul'),
      { labels: {} },
      'db has no cluster port',
    ],
    ["the service's hostname", named('pg'), { hostname: 'pg' }, 'the name pg resolves only on its own host'],
    ['a public resolver before the agent', { dns: ['8.8.8.8', '172.17.0.1'] }, {}, 'does not use the agent'],
  ])('include %s', (_, caller, callee, text) => {
    expect(calling(caller, callee)).toContain(text);
  });
});

describe('the volumes of several services', () => {
  const writer = (host: string, source = 'data') => ({ ...onHosts(host), ...withVolume(source) });
  const reader = { ...onHosts('b'), volumes: [{ type: 'volume', source: 'data', target: '/data', read_only: true }] };
  const holding = (name: string) => [{ name: `shop-${name}-1`, mounts: db.mounts! }];

  test.each<[string, Sample]>([
    ['are different ones', { services: { app: writer('a'), worker: writer('b', 'other') } }],
    [
      'are declared separate',
      {
        services: { app: { ...writer('a'), labels: { SERVICE_SEPARATE_VOLUMES: 'true' } }, worker: writer('b') },
        running: { b: holding('worker') },
      },
    ],
    [
      'were already apart',
      { services: { app: writer('a'), worker: writer('b') }, running: { a: holding('app'), b: holding('worker') } },
    ],
    [
      'were already shared with a former service',
      { services: { app: writer('a') }, running: { a: [...holding('app'), ...holding('former')] } },
    ],
  ])('are accepted if they %s', (_, sample) => {
    expect(refusalOf(sample)).toBe('');
  });

  test('are refused if a new writer is apart from an existing reader', () => {
    const sample = { services: { app: writer('a'), proxy: reader }, running: { b: [{ name: 'shop-proxy-1' }] } };
    expect(refusalOf(sample)).toContain('app on a would not see the files that proxy has on b');
  });
});

test('a service that swaps the targets of its two volumes needs a confirmation', () => {
  const volumes = [...withVolume('other', '/data').volumes, ...withVolume('data', '/backup').volumes];
  expect(refusalOf({ services: { db: { ...onHosts('a'), volumes } }, running: { a: [db] } })).toContain(
    'would get shop_other',
  );
});

test("a named volume is not replaced by the image's anonymous one without a confirmation", () => {
  // Compose passes nothing on to a VOLUME with a trailing slash. mount-paths.test.ts has the cases in which it does.
  const sample = { services: { db: onHosts('a') }, running: { a: [db] }, imageVolumes: ['/data/'] };
  expect(refusalOf(sample)).toContain('keeps /data in shop_data, and would no longer mount it');
});
