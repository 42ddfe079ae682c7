// Follows the cluster tutorial on three hosts with the image and compose/host, and applies the events of production to
// it while a container on each host calls a service by name.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { isSoak, runSeed } from '../helpers/settings.ts';
import { SeededRandom } from '../helpers/sim/seeded-random.ts';
import { Deployment, type Call } from './production/deployment.ts';
import * as events from './production/events.ts';
import { Switch } from './production/machine.ts';
import { engineSkipReason } from './support/dockerd.ts';
import { BuildEngine, buildSkipReason, repository } from './support/images/base-images.ts';

const timeout = 900_000;
/** The duration of the random events in a soak run, in ms. */
const soakMs = 3_600_000;
const skipReason = engineSkipReason({ kind: 'docker-28' }) ?? (await buildSkipReason());

interface Instance {
  readonly Service: { readonly ID: string; readonly CreateIndex: number };
  readonly Checks: readonly { readonly CheckID: string; readonly Status: string; readonly ModifyIndex: number }[];
}

describe.skipIf(skipReason !== undefined)('three hosts in production', { timeout }, () => {
  let build: BuildEngine;
  let deployment: Deployment;
  let firstCall: string;

  const failedConnections = (calls: readonly Call[]): readonly Call[] => calls.filter((call) => call.connectionError);

  beforeAll(async () => {
    build = await BuildEngine.start({ kind: 'docker-28', agentImage: 'cached' });
    deployment = new Deployment(await Switch.create(), repository, build.engine.host);
    firstCall = await deployment.setUp();
    await deployment.startLoad();
  }, timeout);

  afterAll(async () => {
    await deployment?.close();
    await build?.engine.close();
  }, timeout);

  test('the tutorial ends with a call by name, and each agent runs without root', async () => {
    expect(firstCall).toBe('<title>Welcome to nginx!</title>');
    for (const host of deployment.hosts) {
      const status = await host.sh('cat /proc/$(pgrep -o -P $(docker inspect -f {{.State.Pid}} portolan))/status');
      expect(status).toMatch(/^Uid:\t8500\t8500\t8500\t8500$/m);
      // Bit 10 is NET_BIND_SERVICE, bit 12 is NET_ADMIN, and bit 13 is NET_RAW.
      expect(status).toMatch(/^CapPrm:\t0+3400$/m);
      expect(status).toMatch(/^NoNewPrivs:\t1$/m);
      expect(await host.sh('curl -sSf --noproxy "*" http://127.0.0.1:8500/ui/')).toContain('<title>');
    }
  });

  test('the read-only container writes a debug archive to standard output', async () => {
    const args = ['debug', '-duration=10s', '-interval=10s', '-capture=agent', '-output=-'];
    const archive = await deployment.portolan(deployment.hosts[0], 'admin', ...args);
    // This is the first byte of a gzip stream.
    expect(archive[0]).toBe('\u001f');
  });

  test('a rollout fails no call', async () => {
    const calls = await deployment.callsDuring(() => events.rollOut(deployment, deployment.hosts));
    expect(calls.filter((call) => call.lookupError ?? call.connectionError)).toEqual([]);
    const versions = calls.toSorted((a, b) => a.atMs - b.atMs).map(({ instance }) => instance!.split(' ')[0]);
    expect([versions[0], versions.at(-1)]).toEqual(['1.28', '1.29']);
  });

  test('replacing the agents fails no connection and changes no registration', async () => {
    // A service that was registered again, or a check that failed for a moment, has a new index.
    const registrations = async (): Promise<unknown> =>
      (await deployment.read<Instance[]>(deployment.hosts[0], 'health/service/shop')).map(({ Service, Checks }) => [
        Service.ID,
        Service.CreateIndex,
        Checks.map(({ CheckID, Status, ModifyIndex }) => `${CheckID} ${Status} ${ModifyIndex}`),
      ]);
    const before = await registrations();
    const calls = await deployment.callsDuring(() => events.replaceAgents(deployment, deployment.hosts));
    expect(failedConnections(calls)).toEqual([]);
    expect(new Set(calls.filter((call) => call.lookupError).map(({ from }) => from)).size).toBe(3);
    expect(await registrations()).toEqual(before);
  });

  test('the cluster recovers from a power cut of its leader', async () => {
    const order = await deployment.leaderFirst();
    const calls = await deployment.callsDuring(() => events.cutPower(deployment, order));
    expect(calls.filter(({ from, lookupError }) => lookupError && from !== order[0].name)).toEqual([]);
  });

  test('after a shutdown of all hosts, any two elect a leader and serve calls', async () => {
    await expect(events.shutDownAndStartTwo(deployment, deployment.hosts)).resolves.toBeUndefined();
  });

  test('a backup restores into a new cluster', async () => {
    await expect(events.restoreIntoNewCluster(deployment, deployment.hosts)).resolves.toBeUndefined();
  });

  if (isSoak)
    test(`the cluster recovers from random events (seed ${runSeed})`, { timeout: soakMs + timeout }, async () => {
      const random = new SeededRandom(runSeed);
      const all = Object.entries(events);
      for (const endMs = Date.now() + soakMs; Date.now() < endMs;) {
        const [name, event] = all[Math.floor(random.next() * all.length)]!;
        const order = deployment.startingWith(Math.floor(random.next() * deployment.hosts.length));
        await expect(event(deployment, order), `${name} from ${order[0].name}`).resolves.toBeUndefined();
      }
    });
});
