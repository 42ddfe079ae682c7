// Tests `portolan registrator` as a separate process: its command line, and its operation with an agent that does not
// watch containers (both Portolan and Consul).
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { AgentProcess } from '../../helpers/agents/agent-process.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { engineSkipReason, startEngine, type TestEngine } from '../../helpers/engine/dockerd.ts';
import { hostName } from '../support/registrator-fixture.ts';
import { consulPath, RegistratorProcess } from '../support/registrator-process.ts';

const skip = engineSkipReason({ own: true }) !== undefined;
const limitMs = 20_000;

describe('the command line of the registrator', () => {
  const uri = 'consul://127.0.0.1:1';
  const noEngine = { DOCKER_HOST: 'unix:///nonexistent/docker.sock' };

  const rows: readonly (readonly [args: string, exitCode: number, says: string])[] = [
    ['--version', 0, 'Portolan'],
    ['-h', 0, '-useIpFromLabel'],
    ['', 2, 'Missing required argument'],
    [`${uri} consul://127.0.0.1:2`, 2, 'Too many arguments'],
    [`-no-such-flag ${uri}`, 2, 'no-such-flag'],
    [`-ttl=60 ${uri}`, 1, '-ttl and -ttl-refresh must be specified together or not at all'],
    [`-ttl-refresh=30 ${uri}`, 1, '-ttl and -ttl-refresh must be specified together or not at all'],
    [`-ttl=30 -ttl-refresh=60 ${uri}`, 1, '-ttl must be greater than -ttl-refresh'],
    [`-ttl=30 -ttl-refresh=30 ${uri}`, 1, '-ttl must be greater than -ttl-refresh'],
    [`-retry-interval=0 ${uri}`, 1, '-retry-interval must be greater than 0'],
    [`-deregister=sometimes -ip=192.0.2.1 ${uri}`, 1, '-deregister must be "always", "on-success"'],
    [`-tags={{.Nope -ip=192.0.2.1 ${uri}`, 1, '-tags'],
    ['-ip=192.0.2.1 etcd://127.0.0.1:2379/prefix', 1, 'the etcd backend'],
    [`-ip=192.0.2.1 ${uri}`, 1, 'cannot reach the agent'],
  ];
  test.each(rows)('the arguments "%s" cause exit code %i', async (args, exitCode, expectedOutput) => {
    const registrator = new RegistratorProcess(args === '' ? [] : args.split(' '), noEngine);
    const code = await registrator.ended();
    expect(registrator.output).toContain(expectedOutput);
    expect(code).toBe(exitCode);
  });

  test('with -retry-attempts=2, the registrator requests the leader three times and then exits with code 1', async () => {
    const requests: string[] = [];
    // Respond like a client agent that has no known servers.
    const server = createServer((request, response) => {
      requests.push(`${request.method} ${request.url}`);
      response.writeHead(500).end('No known Consul servers');
    }).listen(0, '127.0.0.1');
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    const flags = ['-retry-attempts=2', '-retry-interval=10', '-ip=192.0.2.1'];
    const registrator = new RegistratorProcess([...flags, `consul://127.0.0.1:${port}`], noEngine);
    expect(await registrator.ended()).toBe(1);
    server.close();
    expect(requests).toEqual(Array.from({ length: 3 }, () => 'GET /v1/status/leader'));
    expect(registrator.output).toContain('No known Consul servers');
  });
});

interface AgentService {
  readonly ID: string;
  readonly Service: string;
  readonly Address: string;
  readonly Port: number;
  readonly Tags: readonly string[];
  readonly Meta: Readonly<Record<string, string>>;
}

let engine: TestEngine | undefined;

beforeAll(async () => {
  if (!skip) engine = await startEngine({ own: true });
});

afterAll(async () => {
  await engine?.close();
});

const consul = skip ? undefined : consulPath();
const foreign: readonly (readonly [name: string, program: string | undefined, port: number])[] = [
  ['Portolan without a registrator of its own', undefined, 21_580],
  ...(consul === undefined ? [] : [['Consul 1.8.7', consul, 21_590] as const]),
];

describe.skipIf(skip).each(foreign)('with %s', (_, program, port) => {
  let agent: AgentProcess;
  const processes: RegistratorProcess[] = [];

  beforeAll(async () => {
    agent = new AgentProcess({
      ports: { http: port, dns: port + 100 },
      address: engine!.hostAddress,
      netns: engine!.netns,
      env: { DOCKER_HOST: engine!.host },
      args: program === undefined ? ['-registrator=false'] : [],
      ...(program === undefined ? {} : { program }),
    });
    await agent.start();
  });

  afterAll(async () => {
    await agent?.close();
  });

  beforeEach(async () => {
    expect(await listServices()).toEqual([]);
  });

  afterEach(async () => {
    for (const each of processes.splice(0)) await each.end('SIGKILL');
    await engine!.api.removeContainers();
    for (const { ID } of await listServices()) await agent.request('PUT', `/v1/agent/service/deregister/${ID}`);
  });

  const docker = (...args: string[]): Promise<string> => engine!.docker(...args);

  function registrator(...flags: readonly string[]): RegistratorProcess {
    const started = new RegistratorProcess(
      [`-hostname=${hostName}`, `-advertise=${engine!.hostAddress}`, ...flags, `consul://${agent.address}:${port}`],
      { DOCKER_HOST: engine!.host },
    );
    processes.push(started);
    return started;
  }

  async function listServices(): Promise<readonly AgentService[]> {
    const { json } = await agent.get('/v1/agent/services');
    return Object.values(json as Record<string, AgentService>).sort((a, b) => (a.ID < b.ID ? -1 : 1));
  }

  const lines = (services: readonly AgentService[]): readonly string[] =>
    services.map(({ ID, Service, Address, Port }) => `${ID} ${Service} ${Address}:${Port}`);

  /** Waits until the agent has exactly these services, each given as `<ID> <name> <address>:<port>`. */
  async function waitForServices(...expected: readonly string[]): Promise<readonly AgentService[]> {
    let found: readonly AgentService[] = [];
    const wanted = [...expected].sort().join('\n');
    await waitUntil(
      () =>
        `the agent to have\n${wanted}\nbut it has\n${lines(found).join('\n')}\n${processes.map((each) => each.output).join('\n')}`,
      async () => {
        found = await listServices();
        return [...lines(found)].sort().join('\n') === wanted;
      },
      limitMs,
    );
    return found;
  }

  const published = (name: string, hostPort: number, service = 'one', address = engine!.hostAddress): string =>
    `${hostName}:${name}:80 ${service} ${address}:${hostPort}`;

  test('services follow container starts and removals, and stay registered when the registrator exits cleanly on SIGTERM', async () => {
    await engine!.run('--name', 'early', '-p', '8401:80', 'acme/one');
    const running = registrator();
    await waitForServices(published('early', 8401));
    const late = await engine!.run('--name', 'late', '-p', '8402:80', '-l', 'SERVICE_TAGS=a,b', 'acme/one');
    const services = await waitForServices(published('early', 8401), published('late', 8402));
    expect(services[1]!.Tags).toEqual(['a', 'b']);
    await waitUntil('both in the catalog', async () => {
      const { json } = await agent.get('/v1/catalog/service/one');
      return (json as unknown[]).length === 2;
    });
    await docker('rm', '-f', late);
    await waitForServices(published('early', 8401));
    expect(await running.end('SIGTERM')).toBe(0);
    await waitForServices(published('early', 8401));
  });

  test('-on-exit=deregister removes the services on exit', async () => {
    await engine!.run('--name', 'brief', '-p', '8403:80', 'acme/one');
    const running = registrator('-on-exit=deregister');
    await waitForServices(published('brief', 8403));
    expect(await running.end('SIGINT')).toBe(0);
    await waitForServices();
  });

  test('each of -internal, -ip, -explicit, -useIpFromLabel and -tags changes how containers are registered', async () => {
    const plain = await engine!.run('--name', 'plain', '-p', '8404:80', '-l', 'where=198.51.100.9/24', 'acme/one');
    const named = await engine!.run('--name', 'named', '-l', 'SERVICE_NAME=shop', '-p', '8405:80', 'acme/one');
    await engine!.run('--name', 'closed', 'acme/one');
    const closed = await docker('inspect', '-f', '{{.NetworkSettings.Networks.bridge.IPAddress}}', 'closed');
    const inside = await Promise.all(
      [plain, named].map((id) => docker('inspect', '-f', '{{.NetworkSettings.Networks.bridge.IPAddress}}', id)),
    );
    const each = async (flags: readonly string[], ...expected: readonly string[]): Promise<readonly AgentService[]> => {
      const running = registrator('-on-exit=deregister', ...flags);
      const found = await waitForServices(...expected);
      expect(await running.end('SIGTERM')).toBe(0);
      await waitForServices();
      return found;
    };
    await each(
      ['-internal'],
      published('plain', 80, 'one', inside[0]),
      published('named', 80, 'shop', inside[1]),
      published('closed', 80, 'one', closed),
    );
    const address = '192.0.2.1';
    await each(['-ip', address], published('plain', 8404, 'one', address), published('named', 8405, 'shop', address));
    await each(['-explicit'], published('named', 8405, 'shop'));
    await each(
      ['-useIpFromLabel', 'where'],
      published('plain', 8404, 'one', '198.51.100.9'),
      published('named', 8405, 'shop'),
    );
    const tagged = await each(
      ['-tags', 'x,{{strSlice .ID 0 12}}'],
      published('plain', 8404),
      published('named', 8405, 'shop'),
    );
    expect(tagged.map(({ Tags }) => Tags)).toEqual([named, plain].map((id) => ['x', id.slice(0, 12)]));
  });

  test('-deregister on-success removes services after exit code 0 or a signal, but after a failure only when the container is removed', async () => {
    registrator('-deregister', 'on-success', '-resync=1');
    const script = 'while [ ! -s /tmp/code ]; do sleep 0.1; done; exit $(cat /tmp/code)';
    const run = (name: string, at: string): Promise<string> =>
      engine!.run('--name', name, '-p', `${at}:80`, 'acme/one', 'sh', '-c', script);
    const good = await run('good', '8406');
    const bad = await run('bad', '8407');
    const killed = await run('killed', '8408');
    await waitForServices(published('good', 8406), published('bad', 8407), published('killed', 8408));
    await docker('exec', '-d', good, 'sh', '-c', 'echo 0 > /tmp/code');
    await docker('exec', '-d', bad, 'sh', '-c', 'echo 3 > /tmp/code');
    expect(await docker('wait', bad)).toBe('3');
    await docker('kill', killed);
    await waitForServices(published('bad', 8407));
    await docker('rm', bad);
    await waitForServices();
  });

  test('-deregister on-success makes the checked service of a failed container critical until it starts again', async () => {
    registrator('-deregister', 'on-success');
    const script = 'while [ ! -e /tmp/fail ]; do sleep 0.1; done; rm /tmp/fail; exit 3';
    const labels = ['-l', 'SERVICE_CHECK_TTL=1h', '-l', 'SERVICE_CHECK_INITIAL_STATUS=passing'];
    const id = await engine!.run('--name', 'web', '-p', '80', ...labels, 'acme/one', 'sh', '-c', script);
    const waitForStatus = (status: number): Promise<unknown> =>
      waitUntil(
        `the health status ${status}`,
        async () => (await agent.get(`/v1/agent/health/service/id/${hostName}:web:80`)).status === status,
        limitMs,
      );
    await waitForStatus(200);
    await docker('exec', '-d', id, 'touch', '/tmp/fail');
    await waitForStatus(503);
    await docker('start', id);
    await waitForStatus(200);
  });

  test("-cleanup removes stale gliderlabs/registrator services that have this host's name, and keeps unrelated services", async () => {
    const unrelated = ['otherhost:gone:80 x 192.0.2.9:1', 'custom-1 x 192.0.2.9:1', `${hostName}:a:80 x 192.0.2.9:1`];
    for (const id of [
      `${hostName}:gone:80`,
      `${hostName}:keep:53:udp`,
      ...unrelated.map((each) => each.split(' ')[0]!),
    ]) {
      await agent.request('PUT', '/v1/agent/service/register', { ID: id, Name: 'x', Address: '192.0.2.9', Port: 1 });
    }
    await engine!.run('--name', 'keep', '-p', '8409:80', 'acme/one');
    const leftovers = [`${hostName}:gone:80 x 192.0.2.9:1`, `${hostName}:keep:53:udp x 192.0.2.9:1`];
    const without = registrator();
    await waitForServices(published('keep', 8409), ...leftovers, ...unrelated);
    await without.end('SIGTERM');
    registrator('-cleanup');
    await waitForServices(published('keep', 8409), ...unrelated);
  });

  test('-resync restores a removed service and does not rewrite unchanged ones', async () => {
    await engine!.run('--name', 'steady', '-p', '8410:80', 'acme/one');
    await engine!.run('--name', 'plucked', '-p', '8411:80', 'acme/one');
    registrator('-resync=1');
    await waitForServices(published('steady', 8410), published('plucked', 8411));
    const stored = async (): Promise<unknown> => {
      const { json } = await agent.get('/v1/catalog/service/one');
      const entries = json as readonly { readonly ServiceID: string; readonly ModifyIndex: number }[];
      return entries.find(({ ServiceID }) => ServiceID === `${hostName}:steady:80`)?.ModifyIndex;
    };
    const before = await waitUntil('the service in the catalog', stored);
    for (let round = 0; round < 2; round++) {
      await agent.request('PUT', `/v1/agent/service/deregister/${hostName}:plucked:80`);
      await waitForServices(published('steady', 8410), published('plucked', 8411));
    }
    expect(await stored()).toBe(before);
  });

  test("the agent runs HTTP checks, and the registrator updates the check that mirrors Docker's HEALTHCHECK", async () => {
    await engine!.run(
      '--name=checked',
      '--publish=8412:80',
      '--env=SERVICE_CHECK_HTTP=/health',
      '--env=SERVICE_CHECK_INTERVAL=1s',
      'acme/health',
    );
    registrator();
    await waitUntil('two passing checks', async () => {
      const { json } = await agent.get('/v1/agent/checks');
      const checks = Object.values(json as Record<string, { Status: string; ServiceID: string }>);
      return (
        checks.filter(({ ServiceID, Status }) => ServiceID.includes('checked') && Status === 'passing').length === 2
      );
    });
    await docker('exec', 'checked', 'touch', '/tmp/sick');
    await waitUntil('one critical check', async () => {
      const { json } = await agent.get('/v1/agent/checks');
      const checks = Object.values(json as Record<string, { Status: string; Output: string }>);
      return checks.some(({ Status, Output }) => Status === 'critical' && Output === 'unhealthy: exit status 1');
    });
  });

  test('a service with an HTTPS check and a host name in SERVICE_IP is registered', async () => {
    const labels = ['--label=SERVICE_IP=shop.test', '--label=SERVICE_CHECK_HTTPS=/', '--label=SERVICE_ID=named'];
    await engine!.run('--name=named', '--publish=8416:80', ...labels, 'acme/one');
    registrator();
    await waitForServices('named one shop.test:8416');
  });

  test('an ID with special characters is registered and deregistered', async () => {
    const ID = 'a b/c?d#e%f:ü';
    await engine!.run('--name', 'odd', '-p', '8413:80', '-l', `SERVICE_ID=${ID}`, 'acme/one');
    registrator();
    await waitForServices(`${ID} one ${engine!.hostAddress}:8413`);
    await docker('rm', '-f', 'odd');
    await waitForServices();
  });

  test('if containers start and stop while the agent is killed, no service is missing or stale after the agent restarts', async () => {
    await engine!.run('--name', 'stays', '-p', '8414:80', 'acme/one');
    const removedId = await engine!.run('--name', 'goes', '-p', '8415:80', 'acme/one');
    const running = registrator();
    await waitForServices(published('stays', 8414), published('goes', 8415));
    // The agent must have persisted both services, so that it restores the stale one after the restart.
    await waitUntil('both services to be persisted', () => readdirSync(join(agent.dataDir, 'services')).length === 2);
    await agent.kill();
    await docker('rm', '-f', removedId);
    await engine!.run('--name', 'comes', '-p', '8416:80', 'acme/one');
    await waitUntil('the backend outage to be logged', () =>
      running.output.includes('lost the connection to the registry backend'),
    );
    await agent.start();
    await waitForServices(published('stays', 8414), published('comes', 8416));
    expect(running.running).toBe(true);
  });

  test('the registrator catches up as soon as a frozen agent resumes', async () => {
    await engine!.run('--name', 'calm', '-p', '8417:80', 'acme/one');
    registrator();
    await waitForServices(published('calm', 8417));
    agent.signal('SIGSTOP');
    await engine!.run('--name', 'impatient', '-p', '8418:80', 'acme/one');
    await docker('rm', '-f', 'calm');
    agent.signal('SIGCONT');
    await waitForServices(published('impatient', 8418));
  });

  test('a killed registrator that restarts without -cleanup leaves no missing or stale services', async () => {
    await engine!.run('--name', 'one', '-p', '8419:80', 'acme/one');
    const two = await engine!.run('--name', 'two', '-p', '8420:80', '-l', 'SERVICE_ID=own-id', 'acme/one');
    const first = registrator();
    await waitForServices(published('one', 8419), `own-id one ${engine!.hostAddress}:8420`);
    await first.end('SIGKILL');
    await docker('rm', '-f', two);
    await engine!.run('--name', 'three', '-p', '8421:80', 'acme/one');
    registrator();
    await waitForServices(published('one', 8419), published('three', 8421));
  });
});
