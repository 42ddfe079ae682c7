// Runs the recipes of the reverse proxy guide in containers on a cluster of `compose/bridge`, and sends requests through
// them during releases with the manual's function, a replacement of all agents, and a power cut. Requires root and zsh.
// @schedule alone
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { json } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { engineSkipReason } from '../helpers/engine/dockerd.ts';
import { buildSkipReason, repository } from '../helpers/engine/images/base-images.ts';
import { commandBlocks } from '../helpers/manual-blocks.mjs';
import { describeWith } from '../helpers/programs/clients.ts';
import { findProxyPrograms, guideBlocks, proxyGuide, proxyRecipes } from '../helpers/programs/proxy-recipes.ts';
import { pasteIntoZsh } from '../helpers/zsh.ts';
import type { Machine } from './production/machine.ts';
import { BridgeCluster } from './support/bridge-cluster.ts';

const skip = (engineSkipReason({ own: true }) ?? (await buildSkipReason())) !== undefined;
const timeout = 400_000;

const releaseRecipe = commandBlocks(proxyGuide).find(({ code }) => code.includes('release()'))!.code;
const cliFunction = /`(portolan\(\) \{.*?\})`/.exec(proxyGuide)![1]!;
const runCommand = commandBlocks(proxyGuide)[0]!.code;

/** The replicas on each host. The proxies run on the first. */
const replicaCounts = [1, 2, 1];
/** The application ends at once at its stop signal, so only the drain protects its requests. */
const server = 'test $VERSION = broken || echo $VERSION $(hostname) >/tmp/index.html; exec httpd -f -h /tmp';
const composeFile = JSON.stringify({
  name: 'store',
  services: {
    web: {
      image: 'acme/web:1',
      init: true,
      ports: ['80'],
      environment: { VERSION: '${VERSION}' },
      labels: [...[...runCommand.matchAll(/-l (\S+)/g)].map(([, label]) => label), 'SERVICE_CHECK_INTERVAL=2s'],
    },
  },
});

/** How often each response or failure has occurred, by proxy. */
type Results = Readonly<Record<string, Readonly<Record<string, number>>>>;
const isFailure = (result: string): boolean => result.startsWith('failed');

describeWith('proxies on a bridge cluster', findProxyPrograms(), (programs) => {
  const recipes = proxyRecipes(programs);
  let cluster: BridgeCluster;
  let fabioToken: string;

  /** Sends requests from the LAN while `action` runs. */
  async function during(action: () => Promise<unknown>, { address } = cluster.hosts[0]!): Promise<Results> {
    const urls = Object.fromEntries(recipes.map(({ name }, index) => [name, `http://${address}:${8080 + index}/`]));
    const command = [process.execPath, join(import.meta.dirname, 'support/proxy-traffic.mjs'), JSON.stringify(urls)];
    const traffic = spawn('nsenter', [`--target=${cluster.lan.pid}`, '--net', ...command]);
    await once(traffic.stderr, 'data');
    await action().finally(() => traffic.stdin.end());
    return (await json(traffic.stdout)) as Results;
  }

  /** Prints the numbers of an event, and requires that no request through these proxies has failed. */
  function expectNoFailure(event: string, results: Results, selected = recipes): void {
    console.log(`${event}: ${JSON.stringify(results)}`);
    for (const { name } of selected) {
      expect(Object.keys(results[name]!), name).not.toEqual([]);
      expect(Object.keys(results[name]!).filter(isFailure), name).toEqual([]);
    }
  }

  /** Waits until each proxy reaches exactly the running replicas, which must have this version. */
  async function untilBalanced(version: string, count: number, proxyHost?: Machine): Promise<void> {
    const list = 'docker ps -q -f label=SERVICE_NAME=shop';
    const running = cluster.hosts.filter(({ isRunning }) => isRunning);
    const ids = (await Promise.all(running.map((host) => host.sh(list)))).flatMap((text) => text.split('\n'));
    expect(ids).toHaveLength(count);
    const expected = ids.map((id) => `${version} ${id}`).sort();
    let results: Results = {};
    await cluster.until(
      () => `responses from ${expected.join()} instead of ${JSON.stringify(results)}`,
      async () => {
        results = await during(() => pause(1_500), proxyHost);
        return Object.values(results).every((each) => Object.keys(each).sort().join() === expected.join());
      },
    );
  }

  async function untilDeclaredFailed(): Promise<void> {
    const listPassing = (): Promise<readonly unknown[]> =>
      cluster.read(cluster.hosts[0]!, 'health/service/shop?passing');
    await cluster.until('three passing replicas', async () => (await listPassing().catch(() => [])).length === 3);
    await pause(3_000);
  }

  /** Runs the manual's function, on the second host in zsh and on the others in Bash. It returns all output. */
  function release(host: Machine, version: string, prelude = cliFunction): Promise<string> {
    const index = cluster.hosts.indexOf(host);
    const script = `${prelude}\n${releaseRecipe}\nrelease web ${replicaCounts[index]} && echo released || echo refused`;
    const shell = index === 1 ? pasteIntoZsh : 'bash -c';
    return host.sh(`VERSION=$1 CONSUL_HTTP_TOKEN=$2 ${shell} "$3" 2>&1`, version, cluster.token('deploy'), script);
  }

  async function createFabioToken(host: Machine): Promise<string> {
    const rules = readFileSync(join(repository, 'deploy/policies/fabio.hcl'), 'utf8');
    await cluster.portolan(host, 'acl', 'policy', 'create', '-name=fabio', `-rules=${rules}`);
    const token = await cluster.portolan(host, 'acl', 'token', 'create', '-policy-name=fabio', '-format=json');
    return (JSON.parse(token) as { SecretID: string }).SecretID;
  }

  async function startProxies(host: Machine, network: string, api: string): Promise<void> {
    for (const [index, recipe] of recipes.entries()) {
      const directory = join(cluster.directory, `${recipe.name}-${host.name}`);
      const args = recipe.install({ api, dns: '172.17.0.1:53', port: 80, uiPort: 9998, directory });
      const path = realpathSync(recipe.program.path);
      // The container uses the programs and libraries of this machine.
      const libraries = (recipe.program.env['LD_LIBRARY_PATH'] ?? '').split(':').filter((each) => existsSync(each));
      const mounts = ['/usr', '/lib', '/lib64', '/etc/group', '/etc/passwd', dirname(path), ...libraries];
      await host.docker(
        ...['run', '-d', `--network=${network}`, `--publish=${8080 + index}:80`, '--label=SERVICE_IGNORE=true'],
        ...[...new Set(mounts)].filter((each) => existsSync(each)).map((each) => `--volume=${each}:${each}:ro`),
        ...[`--volume=${directory}:${directory}`, `--env=LD_LIBRARY_PATH=${libraries.join(':')}`],
        ...[`--name=${recipe.name}`, `--env=FABIO_REGISTRY_CONSUL_TOKEN=${fabioToken}`, 'busybox', path, ...args],
      );
    }
  }

  beforeAll(async () => {
    if (skip) return;
    cluster = await BridgeCluster.create(3);
    await cluster.start({ env: `PORTOLAN_LOCAL_CONFIG='${guideBlocks('nginx', 'hcl')[0]!.trim()}'` });
    const changes = ['ENV VERSION=2', `CMD ${JSON.stringify(['sh', '-c', server])}`].flatMap((line) => ['-c', line]);
    const startReplicas = async (host: Machine, index: number): Promise<void> => {
      await host.docker('import', ...changes, join(repository, '.cache/base-images/busybox-1.36.tar'), 'acme/web:1');
      const start = `VERSION=1 docker compose up -d --scale web=${replicaCounts[index]}`;
      await host.sh(`printf %s "$1" >compose.yaml; ${start}`, composeFile);
    };
    fabioToken = await createFabioToken(cluster.hosts[0]!);
    await Promise.all([
      ...cluster.hosts.map(startReplicas),
      startProxies(cluster.hosts[0]!, 'portolan', 'portolan:8500'),
    ]);
  }, timeout);

  afterAll(() => cluster?.close(), timeout);

  test.skipIf(skip)('every replica gets requests, and a release on all hosts fails none', { timeout }, async () => {
    await untilBalanced('1', 4);
    const second = cluster.hosts[1]!;
    const task = await second.sh('VERSION=1 docker compose run -d web sleep 1000');
    const results = await during(async () => {
      for (const output of await Promise.all(cluster.hosts.map((host) => release(host, '2'))))
        expect(output).toMatch(/released$/);
      await pause(2_000);
    });
    expectNoFailure('release', results);
    expect(await second.docker('inspect', '-f', '{{.State.Running}}', task), 'the one-off task').toBe('true');
    await second.docker('rm', '-f', task);
    await untilBalanced('2', 4);
  });

  test.skipIf(skip)('a release of an unhealthy version leaves the old replicas in service', { timeout }, async () => {
    const hosts = cluster.hosts.slice(0, 2);
    const listContainers = (): Promise<string[]> => Promise.all(hosts.map((host) => host.docker('ps', '-aq')));
    const before = await listContainers();
    // The default timeout would make the test wait for two minutes.
    const impatient = `${cliFunction.replace('portolan()', 'cli()')}\nportolan() { cli "$1" -timeout=8s "\${@:2}"; }`;
    const results = await during(async () => {
      for (const output of await Promise.all(hosts.map((host) => release(host, 'broken', impatient))))
        expect(output).toMatch(/Timed out .*404[^]*refused$/);
    });
    expectNoFailure('unhealthy release', results);
    expect(await listContainers()).toEqual(before);
    await untilBalanced('2', 4);
  });

  test.skipIf(skip)('a release starts no second container on a writable volume', { timeout }, async () => {
    const host = cluster.hosts[0]!;
    const web = { image: 'busybox', command: 'sleep 1000', init: true, volumes: ['data:/data'] };
    const file = JSON.stringify({ name: 'database', services: { web }, volumes: { data: {} } });
    await host.sh('mkdir database; cd database; echo "$1" >compose.yaml; docker compose up -d 2>&1', file);
    const before = await host.docker('ps', '-aq');
    expect(await release(host, '3', `cd database\n${cliFunction}`)).toMatch(/database_data[^]*Refused[^]*refused$/);
    expect(await host.docker('ps', '-aq')).toBe(before);
    await host.sh('cd database; docker compose down --volumes 2>&1');
  });

  test.skipIf(skip)('no request fails while the agents are replaced', { timeout }, async () => {
    const results = await during(async () => {
      for (const host of cluster.hosts) await cluster.replaceAgent(host);
      await pause(3_000);
    });
    expectNoFailure('replacement of the agents', results);
    await untilBalanced('2', 4);
  });

  test.skipIf(skip)("the recipes also work on a bridge with an agent on the host's network", { timeout }, async () => {
    const host = cluster.hosts[2]!;
    const settings = `${/`(addresses \{.*?\})`/.exec(proxyGuide)![1]}\n${guideBlocks('nginx', 'hcl')[0]}`;
    await host.sh(
      'cd agent; docker compose down; cp "$1" .; PORTOLAN_LOCAL_CONFIG=$2 docker compose up -d',
      join(repository, 'compose/host/compose.yaml'),
      settings,
    );
    await cluster.untilHealthy();
    await startProxies(host, 'bridge', '172.17.0.1:8500');
    await untilBalanced('2', 4, host);
  });

  test.skipIf(skip)('after a power cut, the proxies that retry fail no request', { timeout }, async () => {
    // The requests start after the cut, because one that the host is processing is lost with any proxy.
    await cluster.hosts[2]!.cutPower();
    const results = await during(untilDeclaredFailed);
    expectNoFailure(
      'power cut',
      results,
      recipes.filter(({ retries }) => retries),
    );
    await untilBalanced('2', 3);
  });

  test.skipIf(skip)("a replica from the guide's command gets requests", { timeout }, async () => {
    await cluster.hosts[0]!.sh(runCommand);
    await untilBalanced('2', 4);
  });
});
