// Runs the Compose files of docs/optional/deploy.md on three hosts with `compose/host`. No image can be pulled, so
// an override file gives each service BusyBox with this machine's PostgreSQL, Redis or etcd.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { CheckServiceNode } from '../../../src/base/model/index.ts';
import { otherClient } from '../../helpers/programs/clients.ts';
import type { Machine } from '../production/machine.ts';
import { engineSkipReason } from '../../helpers/engine/dockerd.ts';
import { buildSkipReason, repository } from '../../helpers/engine/images/base-images.ts';
import { withPrograms } from '../../helpers/engine/images/busybox-images.ts';
import { ComposeCluster, hostKinds } from './compose-cluster.ts';
import { currentRelease } from './releases.ts';

const timeout = 600_000;
const skipReason = engineSkipReason({ kind: 'docker-28' }) ?? (await buildSkipReason());
const guide = readFileSync(join(repository, 'docs/optional/deploy.md'), 'utf8');
const composeFiles = {
  shop: /^```yaml\n(name: shop\n[^]*?)^```$/m.exec(guide)![1]!,
  etcd: readFileSync(join(repository, 'compose/stores/etcd.yaml'), 'utf8'),
  cache: readFileSync(join(repository, 'compose/stores/redis-sentinel.yaml'), 'utf8'),
};
const postgres = `/usr/lib/postgresql/${skipReason === undefined ? readdirSync('/usr/lib/postgresql')[0] : ''}/bin`;
const programs = [...withPrograms.slice(0, -1), 'busybox'];
const volumes = withPrograms.flatMap((option) => /^--volume=(.+)/.exec(option)?.[1] ?? []);
const traefik = otherClient('traefik');

const script = (text: string) => ({
  command: ['sh', '-c', text.replaceAll('$', '$$$$').replaceAll('PROJECT', '${COMPOSE_PROJECT_NAME}')],
});

/** Prints one line for each call, such as `db shop`. Each server responds with its project. */
const callsTo = (prefix: string, suffix: string): string => `
  echo db $(PGCONNECT_TIMEOUT=3 ${postgres}/psql -h ${prefix}db${suffix} -p 5432 -U postgres -tAc 'show cluster_name' 2>/dev/null)
  echo redis $(timeout 3 redis-cli -h ${prefix}redis${suffix} -p 6379 config get dbfilename 2>/dev/null | sed 1d)
  for port in 4222 8222; do echo queue:$port $(curl -s -m 3 http://${prefix}queue${suffix}:$port/); done`;
const responsesOf = (project: string): string[] => [
  `db ${project}`,
  `redis ${project}`,
  `queue:4222 ${project}:4222`,
  `queue:8222 ${project}:8222`,
];

const overrides: Readonly<Record<string, Readonly<Record<string, object>>>> = {
  shop: {
    web: script(`while :; do ${callsTo('', '')}; sleep 1; done`),
    db: script(`
      export PGDATA=/var/lib/postgresql/data; chown postgres $PGDATA; chmod 700 $PGDATA
      run="setpriv --reuid=postgres --regid=postgres --clear-groups"
      [ -e $PGDATA/PG_VERSION ] || { $run ${postgres}/initdb --no-sync; echo host all all all trust >>$PGDATA/pg_hba.conf; }
      rm -f $PGDATA/postmaster.pid
      exec $run ${postgres}/postgres -h '*' -k '' -c fsync=off -c cluster_name=PROJECT`),
    redis: script('exec redis-server --protected-mode no --save "" --dbfilename PROJECT'),
    queue: {
      ...script(`
        for port in 4222 8222; do mkdir -p /www/$port; echo PROJECT:$port >/www/$port/index.html; /bin/httpd -p $port -h /www/$port; done
        exec sleep 1000000`),
      labels: { SERVICE_8222_TAGS: 'traefik.enable=true' },
    },
  },
  etcd: { etcd1: { command: 'etcd' }, etcd2: { command: 'etcd' }, etcd3: { command: 'etcd' } },
  cache: { redis1: {}, redis2: {}, sentinel1: {}, sentinel2: {}, sentinel3: {} },
};

describe.skipIf(skipReason !== undefined)('the guide for splitting a Compose application', { timeout }, () => {
  let cluster: ComposeCluster;
  let a: Machine, b: Machine, c: Machine;

  /** The project `blog` is a second copy of `shop`. */
  const up = (host: Machine, project: string, ...args: readonly string[]): Promise<string> => {
    const file = join(cluster.directory, project === 'blog' ? 'shop' : project);
    const settings = file.endsWith('shop') ? ['-f', `${file}.settings.yaml`] : [];
    const files = ['-f', `${file}.yaml`, ...settings, '-f', `${file}.override.yaml`];
    return host.docker('compose', '--progress=quiet', '-p', project, ...files, 'up', '-d', '--no-deps', ...args);
  };
  const run = (host: Machine, command: string): Promise<string> =>
    host.docker('run', '--rm', '--dns=172.17.0.1', '-l', 'SERVICE_IGNORE=1', ...programs, 'sh', '-c', command);
  /** Returns those of the `NAME:PORT` to which a container on a network can connect by name. Each name must resolve. */
  const openTo = async (host: Machine, network: string, ...targets: readonly string[]): Promise<string[]> => {
    const connect = `for target; do
      name=\${target%:*}.virtual.consul
      nslookup -type=a $name >/dev/null || echo "unknown:$name"
      if nc -w 3 $name \${target#*:} -e true 2>/dev/null; then echo $target; fi
    done`;
    const options = ['--rm', `--network=${network}`, '--dns=172.17.0.1', '-l', 'SERVICE_IGNORE=1'];
    const output = await host.docker('run', ...options, 'busybox', 'sh', '-c', connect, '-', ...targets);
    return output.split('\n').filter((line) => line !== '');
  };
  const untilPrinted = async (
    what: string,
    read: () => Promise<string>,
    ...texts: readonly string[]
  ): Promise<void> => {
    let output = '';
    const isPrinted = async (): Promise<boolean> => {
      try {
        output = await read();
        return texts.every((text) => output.includes(text));
      } catch (error) {
        output = String(error);
        return false;
      }
    };
    await cluster.until(() => `${what} to print ${texts.join(', ')}, and not:\n${output}`, isPrinted);
  };
  const callers = () =>
    [
      [a, 'shop'],
      [a, 'blog'],
      [b, 'blog'],
    ] as const;
  const logOf = (host: Machine, project: string, sinceMs = 0): Promise<string> =>
    host.docker('logs', `--since=${sinceMs / 1000}`, `${project}-web-1`).then((log) => `${log}\n`);
  const untilAllAnswered = async (): Promise<void> => {
    const sinceMs = Date.now();
    for (const [host, project] of callers()) {
      await untilPrinted(`${project} on ${host.name}`, () => logOf(host, project, sinceMs), ...responsesOf(project));
    }
  };

  beforeAll(async () => {
    const release = await currentRelease();
    cluster = await ComposeCluster.create([hostKinds.ufw, hostKinds.oldDockerWithLegacyIptables, hostKinds.plain]);
    [a, b, c] = cluster.hosts;
    for (const [project, text] of Object.entries(composeFiles)) {
      const common = { image: 'busybox', volumes, stop_signal: 'SIGKILL', restart: 'unless-stopped' };
      // cluster.sh would derive the resolver. The project shop gets it from the guide's settings below.
      const defaults = project === 'shop' ? common : { ...common, dns: '172.17.0.1' };
      const services = Object.entries(overrides[project]!).map(([name, own]) => [name, { ...defaults, ...own }]);
      writeFileSync(join(cluster.directory, `${project}.yaml`), text);
      writeFileSync(
        join(cluster.directory, `${project}.override.yaml`),
        JSON.stringify({ services: Object.fromEntries(services) }),
      );
    }
    // These are the resolver and the labels that cluster.sh would derive.
    writeFileSync(join(cluster.directory, 'shop.settings.yaml'), /^```yaml\n(services:\n[^]*?)^```$/m.exec(guide)![1]!);
    await cluster.start(release);
    await Promise.all([
      up(a, 'shop', 'web').then(() => up(a, 'blog', 'web')),
      up(b, 'shop', 'db', 'queue').then(() => up(b, 'blog', 'web', 'redis')),
      up(c, 'shop', 'redis').then(() => up(c, 'blog', 'db', 'queue')),
    ]);
    await untilAllAnswered();
  }, timeout);

  afterAll(() => cluster?.close(), timeout);

  test('full names reach the unpublished ports from a member, and another machine reaches none', async () => {
    for (const host of [a, b]) {
      const call = () => run(host, callsTo('shop-', '.virtual.consul'));
      await untilPrinted(`the calls from ${host.name}`, call, ...responsesOf('shop'));
    }
    for (const host of cluster.hosts) expect(await host.docker('ps', '--format={{.Ports}}')).not.toContain('->');

    const names = ['shop-db', 'shop-redis', 'shop-queue-4222', 'shop-queue-8222'];
    const instances = await Promise.all(
      names.map((name) => cluster.read<CheckServiceNode[]>(a, `health/service/${name}`)),
    );
    const clusterPorts = instances.flat().map(({ Service }) => `${Service.Address}/${Service.Port}`);
    const usualPorts = [`${b.address}/5432`, `${c.address}/6379`, `${b.address}/4222`, `${b.address}/8222`];
    const gossipPort = `${b.address}/8301`;
    const printOpen =
      'for target; do if timeout 5 bash -c ": </dev/tcp/$target" 2>/dev/null; then echo $target; fi; done';
    expect(await cluster.lan.sh(printOpen, ...clusterPorts, ...usualPorts, gossipPort)).toBe(gossipPort);
    expect((await a.sh(printOpen, ...clusterPorts)).split('\n')).toEqual(clusterPorts);
  });

  test('an SRV record leads to a cluster port, also on the same host', async () => {
    const call = `
      set -- $(dig @172.17.0.1 +short shop-queue-8222.service.consul SRV)
      curl -sS --noproxy '*' -m 5 http://$(dig @172.17.0.1 +short $4):$3/`;
    for (const host of [a, b]) await untilPrinted(`the SRV client on ${host.name}`, () => host.sh(call), 'shop:8222');
  });

  test.skipIf(traefik === undefined)('Traefik on a member routes to a cluster port', async () => {
    const options = [
      '--global.checkNewVersion=false',
      '--global.sendAnonymousUsage=false',
      '--entryPoints.web.address=127.0.0.1:8080',
      '--providers.consulcatalog.exposedByDefault=false',
    ];
    const pid = await a.sh('"$@" >traefik.log 2>&1 & echo $!', traefik!.path, ...options);
    const request = `curl -sS --noproxy '*' -m 5 -H 'Host: shop-queue-8222' http://127.0.0.1:8080/ || cat traefik.log`;
    await untilPrinted('Traefik', () => a.sh(request), 'shop:8222');
    await a.sh(`kill ${pid}`);
  });

  test('no short name reaches the other project while containers, agents and servers stop', async () => {
    // A shared network does not change the caller's project.
    await a.sh(
      'docker network create proxy; docker network connect proxy shop-web-1; docker network connect proxy blog-web-1',
    );
    const stoppedMs = Date.now();
    await Promise.all([c.docker('stop', 'shop-redis-1'), b.docker('stop', 'blog-redis-1')]);
    for (const [host, project] of callers()) {
      await untilPrinted('a failed call', () => logOf(host, project, stoppedMs), 'redis\n');
    }
    // The two projects' Redis change places.
    await Promise.all([up(b, 'shop', 'redis'), up(c, 'blog', 'redis')]);
    await untilAllAnswered();

    await Promise.all([a.docker('restart', 'portolan'), up(c, 'blog', '--force-recreate', 'db', 'queue')]);
    await untilAllAnswered();

    // Without these two servers, the cluster has no quorum, and the services on their hosts have no agent.
    await Promise.all([b.docker('stop', 'portolan'), c.docker('stop', 'portolan')]);
    const outageMs = Date.now();
    for (const project of ['shop', 'blog']) {
      await untilPrinted('calls in the outage', () => logOf(a, project, outageMs), ...responsesOf(project));
    }
    await Promise.all([b.docker('start', 'portolan'), c.docker('start', 'portolan')]);
    await untilAllAnswered();

    for (const [host, project] of callers()) {
      const responses = (await logOf(host, project)).split('\n').filter((line) => line.includes(' '));
      expect(new Set(responses)).toEqual(new Set(responsesOf(project)));
    }
    await Promise.all([a.docker('rm', '-f', 'shop-web-1', 'blog-web-1'), b.docker('rm', '-f', 'blog-web-1')]);
  });

  test('drain counts the connection of a client on another host', async () => {
    const subscribe = ['redis-cli', '-h', 'shop-redis.virtual.consul', 'subscribe', 'news'];
    await a.docker(
      'run',
      '-d',
      '--name=subscriber',
      '--dns=172.17.0.1',
      '--restart=on-failure',
      ...programs,
      ...subscribe,
    );
    await untilPrinted('Redis', () => b.docker('exec', 'shop-redis-1', 'redis-cli', 'pubsub', 'channels'), 'news');
    const drain = () => cluster.portolan(b, 'drain', '-wait=0s', 'shop-redis-1');
    await untilPrinted('drain', drain, 'shop-redis-1 still has 1 open connection.');
  });

  test('three etcd members form a cluster, and other projects reach only the client port', async () => {
    await Promise.all(cluster.hosts.map((host, index) => up(host, 'etcd', `etcd${index + 1}`)));
    const etcdctl = 'etcdctl --endpoints=http://etcd.virtual.consul:2379';
    await untilPrinted('etcdctl', () => run(a, `${etcdctl} put greeting hello`), 'OK');
    for (const [index, host] of cluster.hosts.entries()) {
      const member = `etcd-etcd${index + 1}-1`;
      await untilPrinted(member, () => host.docker('exec', member, 'etcdctl', 'get', 'greeting'), 'hello');
    }
    const peers = ['etcd-etcd1:2380', 'etcd-etcd2:2380'];
    expect(await openTo(a, 'etcd_default', ...peers)).toEqual(peers);
    expect(await openTo(a, 'bridge', 'etcd:2379', ...peers)).toEqual(['etcd:2379']);
    await Promise.all(cluster.hosts.map((host, index) => host.docker('rm', '-f', `etcd-etcd${index + 1}-1`)));
  });

  test('Sentinel admits only its own network, and fails over beside an unrelated Redis, which keeps its data', async () => {
    const redis =
      (host: Machine, container: string, ...args: readonly string[]) =>
      () =>
        host.docker('exec', container, 'redis-cli', ...args);
    const sentinel = (...args: readonly string[]) =>
      redis(c, 'cache-sentinel3-1', '-p', '26379', 'sentinel', ...args, 'main');
    await b.docker(
      'run',
      '-d',
      '--name=unrelated',
      '-p',
      '6379:6379',
      ...programs,
      'redis-server',
      '--protected-mode',
      'no',
    );
    await untilPrinted('the unrelated Redis', redis(b, 'unrelated', 'set', 'owner', 'unrelated'), 'OK');
    await up(a, 'cache', 'redis1');
    await untilPrinted('the primary', redis(a, 'cache-redis1-1', 'set', 'owner', 'cache'), 'OK');
    await up(b, 'cache', 'redis2');
    await untilPrinted('the replica', redis(b, 'cache-redis2-1', 'get', 'owner'), 'cache');
    await Promise.all(cluster.hosts.map((host, index) => up(host, 'cache', `sentinel${index + 1}`)));
    for (const [index, host] of cluster.hosts.entries()) {
      const info = redis(host, `cache-sentinel${index + 1}-1`, '-p', '26379', 'info', 'sentinel');
      await untilPrinted(`Sentinel on ${host.name}`, info, 'status=ok,address=redis1:6379,slaves=1,sentinels=3');
    }

    const members = ['cache-redis1:6379', 'cache-redis2:6379', 'cache-sentinel1:26379', 'cache-sentinel3:26379'];
    expect(await openTo(a, 'cache_default', ...members)).toEqual(members);
    expect(await openTo(a, 'bridge', ...members)).toEqual([]);

    await a.docker('stop', 'cache-redis1-1');
    await untilPrinted('Sentinel', sentinel('get-master-addr-by-name'), 'redis2\n6379');
    await untilPrinted('the new primary', redis(b, 'cache-redis2-1', 'set', 'after', 'failover'), 'OK');
    await a.docker('start', 'cache-redis1-1');
    await untilPrinted('the former primary', redis(a, 'cache-redis1-1', 'mget', 'owner', 'after'), 'cache\nfailover');
    expect(await redis(b, 'unrelated', 'get', 'owner')()).toBe('unrelated');
    expect(await redis(b, 'unrelated', 'role')()).toMatch(/^master/);
  });

  test('Redis keeps its data when its container is removed', async () => {
    const redis = (...args: readonly string[]) => b.docker('exec', 'cache-redis2-1', 'redis-cli', ...args);
    await Promise.all(cluster.hosts.map((host) => host.sh('docker ps -aq -f name=cache- | xargs -r docker rm -fv')));
    await up(b, 'cache', 'redis2');
    await untilPrinted('Redis', () => redis('replicaof', 'no', 'one'), 'OK');
    await redis('set', 'kept', 'yes');
    await redis('save');
    await b.docker('rm', '-fv', 'cache-redis2-1');
    await up(b, 'cache', 'redis2');
    await untilPrinted('the new container', () => redis('get', 'kept'), 'yes');
  });
});
