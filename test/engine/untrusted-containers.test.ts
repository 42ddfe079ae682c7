/**
 * Tests on a secure cluster that a caller without a token learns only what labels publish on purpose, and that labels
 * direct no check to another container. Each marker names the place in which it is planted.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { HealthCheck, NodeService } from '../../src/base/model/index.ts';
import { routes } from '../../src/http/routes/route-table.ts';
import { bundle } from '../helpers/agents/bundle.ts';
import { engineSkipReason } from '../helpers/engine/dockerd.ts';
import type { Machine } from './production/machine.ts';
import { AgentMachines, curl, startAgent, webServer } from './support/agent-machines.ts';

const timeout = 900_000;
const slowly = { timeout: 240_000, interval: 2000 };
const api = 'http://127.0.0.1:8500';

const labels = (...pairs: readonly string[]): string[] => pairs.map((pair) => `--label=SERVICE_${pair}`);
const shell = (script: string): string[] => ['busybox', 'sh', '-c', script];
const healthcheck = (command: string): string[] => [
  `--health-cmd=${command}`,
  '--health-interval=5s',
  '--health-retries=1',
  '--health-timeout=60s',
];
const privatePort = ['--network=back', ...labels('CLUSTER_PORTS=80/private')];
/** A server that sends this response to each request. */
const responder = (response: string): string[] =>
  shell(
    `printf '${response}' >/tmp/response; exec nc -ll -p 80 -e sh -c 'while read -r line && [ \${#line} -gt 1 ]; do :; done; cat /tmp/response'`,
  );

/** The arguments of `docker run` by service name, each with the status that its checks must reach. */
const planted: Readonly<Record<string, readonly [status: string, ...args: string[]]>> = {
  settings: [
    'passing',
    ...['--publish=80', '--hostname=mark-hostname', '--workdir=/mark-workdir', '--volume=mark-volume:/mark-mount'],
    ...['--env=LICENSE=mark-variable', '--env=SERVICE_LICENSE=mark-service-variable'],
    ...['--env=SERVICE_80_ROLE=mark-port-variable', '--env=SERVICE_TEMPLATE_META_A=mark-template-variable'],
    ...['--env=SERVICE_REGION=mark-listed-variable', '--env=SERVICE_ZONE=mark-variable-of-the-agent'],
    ...['--label=com.example.owner=mark-other-label', '--env=SERVICE_TOKEN=mark-token'],
    ...labels('PUBLISH_ENV=SERVICE_REGION', 'TEAM=mark-metadata-label', 'TAGS=mark-tag-label', 'CHECK_HTTP=/'),
    ...labels('CHECK_HEADER_X_NOTE=mark-request-header', 'CHECK_BODY=mark-request-body'),
    ...shell(
      'echo mark-stdout; echo mark-stderr >&2; echo mark-published-page >/tmp/index.html; exec httpd -f -h /tmp',
    ),
  ],
  healthy: ['passing', '--publish=80', ...healthcheck('echo mark-passing-healthcheck'), ...webServer('a')],
  unhealthy: ['critical', '--publish=80', ...healthcheck('echo mark-failing-healthcheck; exit 1'), ...webServer('a')],
  command: ['passing', '--publish=80', ...labels('CHECK_DOCKER=echo mark-passing-command'), ...webServer('a')],
  failing: [
    'critical',
    '--publish=80',
    ...labels('CHECK_DOCKER=echo mark-failing-command >&2; exit 1'),
    ...webServer('a'),
  ],
  missing: ['critical', '--publish=80', ...labels('CHECK_EXEC=mark-missing-program'), ...webServer('a')],
  private: ['passing', ...privatePort, ...labels('CHECK_HTTP=/'), ...webServer('mark-private-page')],
  broken: [
    'critical',
    ...[...privatePort, ...labels('CHECK_HTTP=/')],
    ...responder(String.raw`HTTP/1.0 500 mark-status-text\r\nX-A: mark-response-header\r\n\r\nmark-private-error`),
  ],
  moved: [
    'passing',
    ...[...privatePort, ...labels('CHECK_HTTP=/')],
    ...responder(String.raw`HTTP/1.0 302 Found\r\nLocation: http://mark-redirect.test/mark-redirect-path\r\n\r\n`),
  ],
  garbled: [
    'critical',
    ...privatePort,
    ...labels('CHECK_HTTP=/'),
    ...responder(String.raw`mark-invalid-response\r\n\r\n`),
  ],
};

describe.skipIf(engineSkipReason({ kind: 'docker-28' }) !== undefined)('untrusted containers', { timeout }, () => {
  let machines: AgentMachines;
  let server: Machine, host: Machine;
  let adminToken: string;

  const readAsAdmin = async <T>(path: string): Promise<T> =>
    JSON.parse(await curl(server, '-H', `X-Consul-Token: ${adminToken}`, `${api}/v1/${path}`)) as T;
  const portolan = (machine: Machine, ...args: readonly string[]): Promise<string> =>
    machine.sh('env "$@" || true', `CONSUL_HTTP_TOKEN=${adminToken}`, process.execPath, bundle, ...args);
  const run = (name: string, ...args: readonly string[]): Promise<string> =>
    host.docker(
      'run',
      '-d',
      ...labels(`NAME=${name}`, `ID=${name}`, 'CHECK_INTERVAL=3s', 'CHECK_TIMEOUT=30s'),
      ...args,
    );

  /** Returns the worst status of each service's checks. It is "" until all of them have a result. */
  async function statusesOf(names: readonly string[]): Promise<Record<string, string>> {
    const checks = await readAsAdmin<HealthCheck[]>('health/state/any');
    const statusOf = (name: string): string => {
      const own = checks.filter(({ ServiceName }) => ServiceName === name);
      if (own.length === 0 || own.some(({ Status, Output }) => Status !== 'passing' && Output === '')) return '';
      return own.find(({ Status }) => Status !== 'passing')?.Status ?? 'passing';
    };
    return Object.fromEntries(names.map((name) => [name, statusOf(name)]));
  }

  /** Requests every route that reads, with each identifier as its path parameter and as its query parameters. */
  async function readRoutes(machine: Machine, identifiers: readonly string[]): Promise<string> {
    const urls = routes
      .filter(({ method }) => method === 'GET')
      .flatMap(({ pattern, suffix }) => [
        pattern,
        ...identifiers.map((id) =>
          suffix === '' ? `${pattern}?node=${host.name}&service=${id}&container=${id}` : `${pattern}${id}`,
        ),
      ]);
    const file = join(machines.directory, 'urls');
    writeFileSync(file, urls.map((url) => `url = "${api}${url}"\n`).join(''));
    const checks = await readAsAdmin<HealthCheck[]>('health/state/any');
    const transaction = checks.map(({ Node, CheckID }) => ({ Check: { Verb: 'get', Check: { Node, CheckID } } }));
    const ofTransaction = await curl(machine, '-XPUT', '--data', JSON.stringify(transaction), `${api}/v1/txn`);
    return `${await curl(machine, '--include', '--config', file)}\n${ofTransaction}`;
  }

  function readDns(machine: Machine, services: readonly NodeService[]): Promise<string> {
    const names = [
      ...[server, host].map(({ name }) => `${name}.node.consul`),
      ...services.flatMap(({ Service, Address }) => [
        ...['service', 'virtual', 'connect', 'query'].map((kind) => `${Service}.${kind}.consul`),
        `_${Service}._tcp.service.consul`,
        `${Address.split('.').toReversed().join('.')}.in-addr.arpa`,
      ]),
    ];
    const types = ['A', 'AAAA', 'SRV', 'TXT', 'PTR', 'ANY'];
    const file = join(machines.directory, 'queries');
    writeFileSync(file, [...new Set(names)].flatMap((name) => types.map((type) => `${name} ${type}\n`)).join(''));
    return machine.sh('dig +tcp +time=20 -p 8600 @127.0.0.1 -f "$1"', file);
  }

  beforeAll(async () => {
    machines = await AgentMachines.create();
    [server, host] = await Promise.all([machines.add('server'), machines.add('host')]);
    const secrets = join(machines.directory, 'secrets');
    await server.sh(
      '"$@"',
      process.execPath,
      bundle,
      'cluster',
      'init',
      '-servers=1',
      `-retry-join=${server.address}`,
      secrets,
    );
    adminToken = readFileSync(join(secrets, 'admin.token'), 'utf8').trim();
    const flags = ['-ui', '-hcl=registrator { publish_env = ["SERVICE_ZONE"] }', '-hcl=check_update_interval = "1s"'];
    await startAgent(server, bundle, flags, [`PORTOLAN_CLUSTER_SECRET_FILE=${secrets}/server.secret`]);
    await startAgent(host, bundle, flags, [`PORTOLAN_CLUSTER_SECRET_FILE=${secrets}/host.secret`]);
    await host.docker('network', 'create', 'back');
  }, timeout);

  afterAll(() => machines?.close(), timeout);

  test('a caller without a token finds only the markers that labels publish', async () => {
    for (const [name, [, ...args]] of Object.entries(planted)) await run(name, `--name=mark-name-${name}`, ...args);
    await run('crashed', '--publish=80', ...shell('echo mark-last-words; exit 3'));
    await expect(run('unstarted', '--publish=80', 'busybox', 'mark-start-error')).rejects.toThrow('mark-start-error');
    const expected = Object.fromEntries(Object.entries(planted).map(([name, [status]]) => [name, status]));
    await expect.poll(() => statusesOf(Object.keys(planted)), slowly).toEqual(expected);
    // The probes have printed their markers, and a token shows them, also on another host.
    await expect.poll(() => portolan(server, 'ps', 'unhealthy'), slowly).toContain('mark-failing-healthcheck');
    await expect.poll(() => portolan(server, 'ps', 'failing'), slowly).toContain('mark-failing-command');
    expect(await portolan(host, 'ps', 'settings')).toMatch(/not published as metadata: env [^;]*SERVICE_LICENSE/i);

    const { Services } = await readAsAdmin<{ Services: Record<string, NodeService> }>(`catalog/node/${host.name}`);
    const containers = (await host.docker('ps', '--all', '--quiet', '--no-trunc')).split('\n');
    const identifiers = [...Object.keys(planted), 'crashed', 'unstarted', ...containers, host.name, 'dc1', 'any'];
    for (const machine of [server, host]) {
      const records = await readDns(machine, Object.values(Services));
      expect(records).toMatch(/^settings\.service\.consul\.\s.*\sSRV\s/m);
      const text = `${await readRoutes(machine, identifiers)}\n${records}`;
      expect([...new Set(text.toLowerCase().match(/mark-[a-z-]+/g))].sort(), machine.name).toEqual([
        'mark-listed-variable',
        'mark-metadata-label',
        'mark-published-page',
        'mark-tag-label',
        'mark-variable-of-the-agent',
      ]);
    }
  });

  test('a check reaches only its own container, and healthy containers pass', async () => {
    await host.sh('docker ps -aq | xargs -r docker rm -f; ip address add 10.8.0.1/32 dev eth0');
    await host.docker('network', 'create', '--internal', '--subnet=172.30.0.0/24', 'inner');
    const victim = ['--name=victim', '--network=inner', '--ip=172.30.0.9', ...labels('IGNORE=true')];
    await host.docker('run', '-d', ...victim, ...webServer('victim'));
    const aimed = labels(
      'IP=172.30.0.9',
      'PORT=80',
      'CHECK_HTTP=/',
      'CHECK_2_TCP=true',
      'CHECK_3_HTTP=/',
      'CHECK_3_METHOD=HEAD',
    );
    await run('isolated', '--network=none', ...aimed, ...labels('INTERNAL=true'), ...shell('sleep 100000'));
    await run('unpublished', ...aimed, ...webServer('own'));
    await run('published', '--publish=80:80', ...aimed, ...webServer('own'));
    const onHost = (address: string, port: number): string[] => [
      '--network=host',
      ...labels(`IP=${address}`, `PORT=${port}`, 'CHECK_HTTP=/'),
    ];
    await run('on-host', ...onHost('172.30.0.9', 8081), ...webServer('own', '8081'));
    await run('on-interface', ...onHost('10.8.0.1', 8082), ...webServer('own', '10.8.0.1:8082'));
    await run('named', '--publish=80', ...labels('IP=shop.test', 'CHECK_HTTP=/'), ...webServer('own'));
    const healthy = ['unpublished', 'published', 'on-host', 'on-interface', 'named'];
    await expect
      .poll(() => statusesOf(['isolated', ...healthy]), slowly)
      .toEqual({ isolated: 'critical', ...Object.fromEntries(healthy.map((name) => [name, 'passing'])) });
    const requests = (): Promise<string> => host.sh('docker logs victim 2>&1');
    expect(await requests()).toBe('');
    // The agent's host reaches that server, and the server logs each request.
    expect(await curl(host, 'http://172.30.0.9/')).toBe('victim');
    await expect.poll(requests, slowly).toContain('url:/');
  });
});
