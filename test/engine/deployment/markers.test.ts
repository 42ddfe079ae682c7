// Runs a few histories of simulation/deployment/markers.test.ts on real hosts, and pastes the commands that refusals print.
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { randomHistory } from '../../helpers/markers/history.ts';
import { Replay } from '../../helpers/markers/replay.ts';
import { isOneSeed, seedsOf } from '../../helpers/settings.ts';
import { type Release, releaseUnderTest } from '../calls-by-name/releases.ts';
import { prepareHost, RealEnvironment } from './marker-environment.ts';
import { skipReason, TwoHosts } from './two-hosts.ts';

/** The limit for one history, in ms. It only detects a hang. */
const timeout = 1_200_000;
/**
 * In each of these histories, a command is pasted beside another project, and a container inherits an image's volume.
 * Together they have takeovers, renames, removals, changed targets, moves to another host, and all three moves of Docker's
 * directory.
 */
const seedsWithCommands = [42, 23, 118, 47];
const furtherSeeds = seedsOf({ quick: 0, soak: 20 });
const seeds = isOneSeed ? furtherSeeds : [...new Set([...seedsWithCommands, ...furtherSeeds])];

describe.skipIf(skipReason !== undefined)('a deployment to real hosts', { timeout }, () => {
  let cluster: TwoHosts;
  let release: Release;

  beforeAll(async () => {
    release = await releaseUnderTest();
    cluster = await TwoHosts.create();
    await cluster.setUp(release);
    await Promise.all(cluster.hosts.map(prepareHost));
  }, timeout);

  afterAll(() => cluster?.close(), timeout);

  test.each(seeds)('hides no marker and drops no edit silently (seed %i)', async (seed) => {
    const history = randomHistory(seed);
    const environment = new RealEnvironment(cluster, release, history.application.name);
    onTestFinished(() => environment.close(), timeout);
    const { violations, transcript, counts, oracle } = await Replay.run(history, environment);
    expect(violations, transcript).toEqual([]);
    // Another history may keep a file that is rightly refused.
    if (!seedsWithCommands.includes(seed)) return;
    expect(counts.succeeded, transcript).toBe(counts.deployments);
    expect(counts.pastedBesideOtherProject, transcript).toBeGreaterThan(0);
    expect(oracle.found.inheritedMarkers, transcript).toBeGreaterThan(0);
  });
});
