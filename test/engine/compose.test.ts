// Builds the single-host example in compose/one-box with BuildKit, starts it as its Compose file describes, and queries
// it from its containers.
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { BuildEngine, buildSkipReason, repository } from '../helpers/engine/images/base-images.ts';
import { engineSkipReason } from '../helpers/engine/dockerd.ts';
import { outsideAccess, shellIn, shellOf } from '../helpers/outside-access/index.ts';
import { Lan } from './support/lan.ts';
import { pollCommand } from './support/poll-command.ts';

const kind = 'docker-28';
const skip = (engineSkipReason({ kind }) ?? (await buildSkipReason())) !== undefined;
const agentAddress = '172.30.85.2';

const otherNetworks = `
services:
  portolan:
    networks: { box: { ipv4_address: 172.29.1.9 }, app: { ipv4_address: 172.29.2.9 } }
  stock:
    dns: !override 172.29.1.9
    networks: [box, app]
networks:
  box: { ipam: { config: !override [{ subnet: 172.29.1.0/24 }] } }
  app: { ipam: { config: [{ subnet: 172.29.2.0/24 }] } }
`;

interface HealthEntry {
  readonly Node: { readonly Node: string; readonly Address: string };
  readonly Service: { readonly Address: string; readonly Port: number; readonly Tags: readonly string[] };
  readonly Checks: readonly { readonly Name: string; readonly Type: string; readonly Status: string }[];
}

describe.skipIf(skip)('the single-host example (compose/one-box)', () => {
  let build: BuildEngine;
  let lan: Lan;
  let environment: Readonly<Record<string, string>>;
  let firstResponse: string;

  const compose = (...args: string[]): Promise<string> =>
    build.cli(['compose', ...args], { cwd: join(repository, 'compose/one-box'), env: environment });
  const inside = (service: string, ...command: string[]): Promise<string> =>
    build.engine.api.exec(`one-box-${service}-1`, command);

  beforeAll(async () => {
    build = await BuildEngine.start({ kind });
    lan = await Lan.connect(build.engine);
    environment = { DOCKER_SOCKET_DIR: build.socketDir };
    // Run the commands from the Compose file's header comment with no delay between them, as a user who pastes them
    // would.
    await compose('up', '-d', '--build', '--wait');
    await inside('portolan', 'portolan', 'wait', 'shop');
    firstResponse = await inside('stock', 'wget', '-q', '-O', '-', 'http://shop.service.consul:8080/').catch(String);
  });

  afterAll(async () => {
    await build?.engine.close();
    await lan?.close();
  });

  const passing = async (service: string): Promise<readonly HealthEntry[]> =>
    JSON.parse(
      await inside('stock', 'wget', '-q', '-O', '-', `http://portolan:8500/v1/health/service/${service}?passing`),
    ) as HealthEntry[];

  async function waitForInstances(service: string, instances: number): Promise<readonly HealthEntry[]> {
    let last: readonly HealthEntry[] = [];
    await pollCommand(
      () => `${instances} passing instances of ${service}, not ${JSON.stringify(last)}`,
      async () => {
        last = await passing(service).catch(() => []);
        return last.length === instances;
      },
    );
    return last;
  }

  /** Resolves a name from a container on the stack's network. Returns '' if there is no address. */
  async function resolve(name: string, ...server: string[]): Promise<string> {
    const output = await inside('stock', 'nslookup', name, ...server).catch(() => '');
    return /Name:.*\nAddress: ([\d.]+)/.exec(output)?.[1] ?? '';
  }

  test('the shop service resolves as soon as "wait" has returned', () => {
    expect(firstResponse).toBe('the shop is open');
  });

  test('doctor finds no problem', async () => {
    expect(await inside('portolan', 'portolan', 'doctor', '-metadata=never')).toMatch(/^No problems found\./);
  });

  test.each([
    ['shop', 8080, 'docker', 'the shop is open'],
    ['stock', 8081, 'ttl', '7 crates of oranges'],
  ])('%s resolves by name, is passing and is reachable', async (service, port, type, page) => {
    const [entry] = await waitForInstances(service, 1);
    const format = '{{(index .NetworkSettings.Networks "one-box_box").IPAddress}}';
    const address = await build.engine.docker('inspect', `one-box-${service}-1`, '--format', format);
    expect(entry).toMatchObject({
      Node: { Node: 'one-box', Address: agentAddress },
      Service: { Address: address, Port: port },
    });
    expect(entry!.Checks.map((check) => check.Type)).toContain(type);
    expect(await resolve(`${service}.service.consul`)).toBe(address);
    expect(await inside('stock', 'wget', '-q', '-O', '-', `http://${service}.service.consul:${port}/`)).toBe(page);
  });

  test('no other container is registered, including the agent', async () => {
    const services = await inside('shop', 'wget', '-q', '-O', '-', 'http://portolan:8500/v1/catalog/services');
    expect(JSON.parse(services)).toEqual({ consul: [], shop: ['demo', 'web'], stock: [] });
  });

  test('an unrelated container and another host have no access', async () => {
    const { engine } = build;
    expect(await outsideAccess(shellOf(engine), shellIn(lan.otherHost), engine.hostAddress)).toEqual([]);
  });

  test('names outside .consul are forwarded to the recursor', async () => {
    expect(await resolve('portolan', agentAddress)).toBe(agentAddress);
  });

  // The exec check of `shop` and the HEALTHCHECK of `stock` both request index.html, so renaming that file makes either
  // check fail.
  test.each(['shop', 'stock'])(
    '%s is removed from DNS when its check fails, and is restored when it passes',
    async (service) => {
      await inside(service, 'mv', '/www/index.html', '/www/closed.html');
      await waitForInstances(service, 0);
      expect(await resolve(`${service}.service.consul`)).toBe('');
      await inside(service, 'mv', '/www/closed.html', '/www/index.html');
      await waitForInstances(service, 1);
      expect(await resolve(`${service}.service.consul`)).not.toBe('');
    },
  );

  test('a service scaled to two containers has two addresses', async () => {
    await compose('up', '-d', '--no-build', '--scale', 'shop=2');
    const entries = await waitForInstances('shop', 2);
    expect(new Set(entries.map(({ Service }) => Service.Address)).size).toBe(2);
    await compose('up', '-d', '--no-build', '--scale', 'shop=1');
    await waitForInstances('shop', 1);
  });

  test('the keys survive a restart, and a recreation in another subnet', { tags: 'release' }, async () => {
    const greeting = (): Promise<string> =>
      pollCommand('the key', () => inside('portolan', 'portolan', 'kv', 'get', 'greeting').catch(() => undefined));
    await inside('portolan', 'portolan', 'kv', 'put', 'greeting', 'hello');
    await compose('restart', 'portolan');
    expect(await greeting()).toBe('hello');
    for (const subnet of ['172.30.95', '172.30.85']) {
      await compose('down', '-t', '1');
      environment = { ...environment, EXAMPLE_SUBNET: subnet };
      await compose('up', '-d', '--no-build', '--wait');
      expect(await greeting()).toBe('hello');
      const [shop] = await waitForInstances('shop', 1);
      expect(shop!.Service.Address).toContain(subnet);
    }
  });

  test('the agent is healthy and stops successfully, and the stack shuts down', async () => {
    await compose('up', '-d', '--no-build', '--wait');
    await compose('stop', '-t', '20', 'portolan');
    expect(await build.engine.docker('inspect', '--format', '{{.State.ExitCode}}', 'one-box-portolan-1')).toBe('0');
    const log = await compose('logs', 'portolan');
    expect(log).toContain('shutdown complete');
    // The agent must not warn about container addresses, because all clients in this stack are on the same container
    // network.
    expect(log).not.toContain('is an address inside the container network');
    await compose('down', '-v');
    expect(await build.engine.docker('ps', '-aq')).toBe('');
  });

  test('with an override for another subnet and a second network, DNS responds on both and where ps suggests', async () => {
    const directory = await mkdtemp(join(tmpdir(), 'portolan-override-'));
    onTestFinished(() => rm(directory, { recursive: true }));
    const override = join(directory, 'override.yaml');
    await writeFile(override, otherNetworks);
    await compose('-f', 'compose.yaml', '-f', override, 'up', '-d', '--no-build', '--wait', 'stock');
    await waitForInstances('stock', 1);
    const addresses = ['172.29.1.9', '172.29.2.9'];
    for (const address of addresses) expect(await resolve('stock.service.consul', address)).toMatch(/^172\.29\.1\./);
    const suggested = /Query: dig @(\S+)/.exec(await inside('portolan', 'portolan', 'ps'))?.[1];
    expect(addresses).toContain(suggested);
    expect(await inside('stock', 'wget', '-q', '-O', '-', 'http://portolan:8500/ui/')).toContain(suggested);
  });
});
