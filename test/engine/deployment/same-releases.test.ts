// Applies one seeded series of changes to a single host with `docker compose up` and to two hosts with `deploy`.
// After each, it compares the code and the settings that run, the data, the hooks, and which services have restarted.
// The seed chooses the order, the hosts and some of the changed services. plain-side.ts has the permitted differences.
import { afterAll, beforeAll, describe, onTestFinished, test } from 'vitest';
import { seedsOf } from '../../helpers/settings.ts';
import { SeededRandom } from '../../helpers/sim/seeded-random.ts';
import { releaseUnderTest } from '../calls-by-name/releases.ts';
import { Registry } from './registry.ts';
import { allChanges, firstDeployment, pullPolicies } from './same-releases/changes.ts';
import { Comparison, type Fixture } from './same-releases/comparison.ts';
import { HookLog } from './same-releases/hook-log.ts';
import { skipReason, TwoHosts } from './two-hosts.ts';

/** The limit for the setup, in ms. It only detects a hang. */
const timeout = 1_800_000;
/** The limit for a series, in ms. It allows ten minutes for each change. */
const seriesTimeout = 600_000 * allChanges.length;

let cluster: TwoHosts;
let fixture: Fixture;

async function setUp(): Promise<void> {
  const release = await releaseUnderTest();
  cluster = await TwoHosts.create();
  const [plainHost, registryHost] = [cluster.addMachine('plain'), cluster.addMachine('registry')];
  await cluster.setUp(release);
  const hookLog = new HookLog(registryHost);
  await hookLog.start();
  const registry = await Registry.start(registryHost, cluster.createDirectory('registry'));
  fixture = { cluster, release, plainHost, registry, hookLog };
}

function shuffled<T>(items: readonly T[], random: SeededRandom): T[] {
  const remaining = [...items];
  return items.flatMap(() => remaining.splice(random.integer(remaining.length), 1));
}

async function expectSameReleases(seed: number): Promise<void> {
  const [project, random] = [`series${seed}`, new SeededRandom(seed)];
  onTestFinished(async () => {
    const hosts = [...cluster.hosts, fixture.plainHost];
    await Promise.all(hosts.map((host) => host.docker('compose', '-p', project, 'down')));
  }, timeout);
  const series = new Comparison(fixture, project, shuffled(cluster.hosts, random));
  for (const change of [firstDeployment, ...shuffled(allChanges, random), pullPolicies]) await change(series, random);
}

describe.skipIf(skipReason !== undefined)('a deployed application', { timeout }, () => {
  beforeAll(setUp, timeout);
  afterAll(() => cluster?.close(), timeout);

  test.each(seedsOf({ quick: 1, soak: 5 }))(
    'runs the same as on one host after every kind of change (seed %i)',
    { timeout: seriesTimeout },
    (seed) => expectSameReleases(seed),
  );
});
