// Damages the files of simulated servers in every way, and follows their advice. PORTOLAN_SEEDS=500 runs that many
// seeds, PORTOLAN_FIRST_SEED=n selects the first, and PORTOLAN_SEED=n replays one. Removed files are also put back, and archives
// are unpacked at later times. The oracle reads the damaged files itself: an unreported loss fails the test if the
// remaining files show the write.
import { expect, test } from 'vitest';
import { isOneSeed, seedsOf } from '../helpers/settings.ts';
import { DamageSimulation } from './support/damage/damage-simulation.ts';
import { damages } from './support/damage/files.ts';

const seeds = seedsOf({ quick: 40, soak: 2_000 });
/** From this number of seeds on, a run must have damaged each kind of file in each way. */
const exhaustiveSeedsMin = 300;

const fileKinds = ['last segment', 'older segment', 'meta.json', 'state.bin', 'term', 'commit', 'loss', 'node-id'];
const outcomes = [
  'completed repair',
  'interrupted repair',
  'lost with a report',
  'accept the loss',
  'put the files back',
  'move the directory',
  'recover with peers.json',
  'replace a server',
  'put files back on a stopped server',
  'put files back on a running server',
  'unpack on a stopped server',
  'unpack on a running server',
  'keep the newer history',
  'renamed file',
];

test(
  `no read is wrong, and no write that the files prove is lost without a report (${seeds.length} seeds)`,
  // Each seed takes about 0.7 s, and a slow machine may take many times that.
  { tags: 'ci', timeout: 60_000 + seeds.length * 10_000 },
  async () => {
    const events = new Set<string>();
    for (const seed of seeds) {
      for (const [event, count] of await new DamageSimulation(seed).run()) if (count > 0) events.add(event);
    }
    if (isOneSeed) return;
    // Check that every kind of event occurred, because otherwise the run proves nothing.
    const combinations = fileKinds.flatMap((kind) => damages.map((damage) => `${kind}: ${damage}`));
    const expected = [...outcomes, ...(seeds.length >= exhaustiveSeedsMin ? combinations : [...fileKinds, ...damages])];
    const seen = new Set([...events].flatMap((event) => [event, ...event.split(': ')]));
    expect(expected.filter((event) => !seen.has(event))).toEqual([]);
  },
);

test('the same seed produces the same run', { tags: 'ci' }, async () => {
  expect(await new DamageSimulation(4).run()).toEqual(await new DamageSimulation(4).run());
});
