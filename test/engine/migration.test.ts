// Follows docs/guides/migration.md on one of two hosts, from a Consul agent with a registrator to Portolan and back. A
// client continuously queries the servers for the services on both hosts and must never get an empty or wrong response.
import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { waitUntil } from '../helpers/wait.ts';
import { Program } from '../helpers/programs/program.ts';
import { engineSkipReason, startEngine, type TestEngine } from '../helpers/engine/dockerd.ts';
import { bundle, hostName } from './support/registrator-fixture.ts';
import { consulPath, RegistratorProcess } from './support/registrator-process.ts';

const consul = engineSkipReason({ own: true }) === undefined ? consulPath() : undefined;
const ports = { http: 21_600, dns: 21_700, lan: 21_800, server: 21_900 };
/** The delay between two queries, in ms. */
const queryIntervalMs = 10;
const settleLimitMs = 30_000;
/** The address of the other host. Nothing connects to it. */
const other = '192.0.2.1:80';

interface Instance {
  readonly Service: {
    readonly ID: string;
    readonly Service: string;
    readonly Address: string;
    readonly Port: number;
    readonly Meta: Readonly<Record<string, string>> | null;
  };
}

function requestJson<T>(host: string, method: string, path: string, body?: unknown): Promise<T> {
  return new Promise((resolve, reject) => {
    const sent = request({ host, port: ports.http, method, path, agent: false }, (response) => {
      let text = '';
      response.on('data', (chunk: Buffer) => (text += chunk.toString()));
      response.on('end', () => {
        if (response.statusCode === 200) resolve((text === '' ? undefined : JSON.parse(text)) as T);
        else reject(new Error(`${method} ${path}: ${response.statusCode} ${text}`));
      });
    });
    sent.on('error', reject).end(body === undefined ? undefined : JSON.stringify(body));
  });
}

/** A client that continuously queries the servers for one service and records every incorrect response. */
class PollingClient {
  readonly wrong: string[] = [];
  responseCount = 0;
  readonly #done: Promise<void>;
  #stopped = false;

  /** @param right The addresses that a correct response may contain. */
  constructor(server: string, service: string, right: readonly string[]) {
    this.#done = (async () => {
      while (!this.#stopped) {
        const found = await requestJson<readonly Instance[]>(server, 'GET', `/v1/health/service/${service}?passing`);
        const addresses = found.map(({ Service: { Address, Port } }) => `${Address}:${Port}`);
        const isRight = addresses.length > 0 && addresses.every((address) => right.includes(address));
        if (!isRight) this.wrong.push(`${service} at ${addresses.join() || 'no place'}`);
        this.responseCount++;
        await new Promise((resolve) => setTimeout(resolve, queryIntervalMs));
      }
    })();
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#done;
  }
}

describe.skipIf(consul === undefined)('migrating one host from Consul and registrator to Portolan', () => {
  const directory = mkdtempSync(join(tmpdir(), 'portolan-migration-'));
  const programs: Program[] = [];
  let engine: TestEngine;
  let server: string;
  let clients: PollingClient[] = [];

  /** Starts an agent. Consul and Portolan get the same arguments. */
  function agent(program: readonly string[], address: string, dataDir: string, ...more: readonly string[]): Program {
    const [path = '', ...first] = program;
    const args = [
      ...first,
      'agent',
      `-bind=${address}`,
      `-client=${address}`,
      `-data-dir=${join(directory, dataDir)}`,
      `-http-port=${ports.http}`,
      `-dns-port=${ports.dns}`,
      `-serf-lan-port=${ports.lan}`,
      `-server-port=${ports.server}`,
      '-serf-wan-port=-1',
      // Otherwise Consul would contact HashiCorp to check for updates.
      '-hcl=disable_update_check = true',
      ...more,
    ];
    const started = new Program({ path, env: { ...process.env, DOCKER_HOST: engine.host } }, args, directory);
    programs.push(started);
    return started;
  }

  const inside = (...program: readonly string[]): string[] => ['nsenter', `--net=${engine.netns}`, ...program];
  const client = (): string[] => ['-node=shop-host', `-retry-join=${server}:${ports.lan}`];
  const flags = (): string[] => [`-hostname=${hostName}`, `-advertise=${engine.hostAddress}`];
  const registrator = (): RegistratorProcess =>
    new RegistratorProcess([...flags(), `consul://${engine.hostAddress}:${ports.http}`], { DOCKER_HOST: engine.host });

  const addresses = async (service: string): Promise<string> => {
    const found = await requestJson<readonly Instance[]>(server, 'GET', `/v1/health/service/${service}?passing`);
    return found
      .map(({ Service: { Address, Port, Meta } }) => {
        const by = Meta !== null && 'portolan-engine' in Meta ? ' by Portolan' : '';
        return `${Address}:${Port}${by}`;
      })
      .sort()
      .join();
  };

  /**
   * Waits until the servers list both services on both hosts. `by` states whether Portolan registered this host's
   * services.
   */
  const settled = (by: '' | ' by Portolan'): Promise<unknown> =>
    waitUntil(
      () => `the services to be registered\n${programs.map(({ log }) => log.slice(-3000)).join('\n--\n')}`,
      async () =>
        (await addresses('one')) === [`${engine.hostAddress}:8601${by}`, other].sort().join() &&
        (await addresses('health')) === [`${engine.hostAddress}:8602${by}`, other].sort().join(),
      settleLimitMs,
    );

  /** Registers the existing services again without ownership metadata, as gliderlabs/registrator does. */
  const removeOwnership = async (): Promise<void> => {
    const services = await requestJson<Record<string, Instance['Service']>>(
      engine.hostAddress,
      'GET',
      '/v1/agent/services',
    );
    for (const { ID, Service: Name, Address, Port } of Object.values(services)) {
      await requestJson(engine.hostAddress, 'PUT', '/v1/agent/service/register', { ID, Name, Address, Port });
    }
  };

  const waitForAgent = (): Promise<unknown> =>
    // The registrator exits if its first request for the leader fails, which it does until the agent has joined.
    waitUntil('the agent to reach the server', () =>
      requestJson(engine.hostAddress, 'GET', '/v1/status/leader').then(
        () => true,
        () => false,
      ),
    );

  beforeAll(async () => {
    engine = await startEngine({ own: true });
    server = engine.hostAddress.replace(/\d+$/, '1');
    agent([consul!], server, 'server', '-server', '-bootstrap-expect=1', '-node=server');
    await waitUntil('a leader', async () => {
      const leader = await requestJson<string>(server, 'GET', '/v1/status/leader').catch(() => '');
      return leader !== '';
    });
    for (const Name of ['one', 'health']) {
      await requestJson(server, 'PUT', '/v1/agent/service/register', { Name, Address: '192.0.2.1', Port: 80 });
    }
    await engine.run('--name=plain', '--publish=8601:80', 'acme/one');
    await engine.run(
      '--name=checked',
      '--publish=8602:80',
      '--env=SERVICE_CHECK_HTTP=/health',
      '--env=SERVICE_CHECK_INTERVAL=1s',
      '--env=SERVICE_CHECK_HEALTH=false',
      'acme/health',
    );
  });

  afterAll(async () => {
    for (const each of clients) await each.stop();
    for (const each of programs) await each.kill();
    await engine?.close();
    rmSync(directory, { recursive: true, force: true });
  });

  test('services stay discoverable during the migration and the rollback', async () => {
    const here = engine.hostAddress;
    const agentOfHost = `-http-addr=${here}:${ports.http}`;
    const old = agent(inside(consul!), here, 'consul', ...client());
    await waitForAgent();
    const first = registrator();
    await settled(' by Portolan');
    await first.end('SIGTERM');
    await removeOwnership();
    await requestJson(here, 'PUT', '/v1/agent/service/register', { Name: 'by-hand', Port: 5432 });
    await settled('');
    const env = { ...process.env, DOCKER_HOST: engine.host };
    // `portolan compare` must find no differences. Otherwise it exits with code 1, and this call throws.
    execFileSync(process.execPath, [bundle, 'compare', ...flags(), agentOfHost], { env });
    const listServices = (program: string, ...first: readonly string[]): string =>
      execFileSync(program, [...first, 'catalog', 'services', agentOfHost, '-node=shop-host']).toString();
    await waitUntil('three services', () => listServices(consul!).trim().split('\n').length === 3);
    const before = listServices(consul!);
    clients = [
      new PollingClient(server, 'one', [`${here}:8601`, other]),
      new PollingClient(server, 'health', [`${here}:8602`, other]),
    ];

    execFileSync(consul!, ['leave', agentOfHost]);
    await old.ended();
    cpSync(join(directory, 'consul'), join(directory, 'portolan'), { recursive: true });
    const block = `-hcl=registrator { hostname = "${hostName}" }`;
    const current = agent(inside(process.execPath, bundle), here, 'portolan', ...client(), '-registrator', block);
    await settled(' by Portolan');
    // The agent syncs its services one at a time, so the manually registered one can be the last.
    await waitUntil('the manually registered service', async () => (await addresses('by-hand')) !== '');
    expect(listServices(process.execPath, bundle)).toBe(before);

    execFileSync(process.execPath, [bundle, 'leave', agentOfHost]);
    await current.ended();
    agent(inside(consul!), here, 'consul', ...client());
    await waitForAgent();
    const last = registrator();
    await settled(' by Portolan');
    await last.end('SIGTERM');

    for (const each of clients) await each.stop();
    expect(clients.flatMap(({ wrong }) => wrong)).toEqual([]);
    for (const each of clients) expect(each.responseCount).toBeGreaterThan(0);
  }, 120_000);
});
