// Simulates random histories of growing, shrinking, replacing, renaming and restarting servers.
import { expect, test } from 'vitest';
import { isOneSeed, seedsOf } from '../helpers/settings.ts';
import { changeKinds, MembershipSimulation } from './support/membership/membership-simulation.ts';

const seeds = seedsOf({ quick: 6, soak: 2000 });

test(
  `running clients keep their services and sessions, dead ones fail in time, and dead voters never outlast their replacements (${seeds.length} seeds)`,
  { timeout: 60_000 + seeds.length * 5000 },
  async () => {
    const made = new Set<string>();
    for (const seed of seeds) for (const kind of await new MembershipSimulation(seed).run()) made.add(kind);
    if (!isOneSeed) expect(made).toEqual(new Set(changeKinds));
  },
);

test('a sole server keeps the sessions of its clients if the network is late after its restart', async () => {
  // A seed that is divisible by three starts one server.
  expect(await new MembershipSimulation(3).run(['lateNetwork'])).toContain('lateNetwork');
});

test('a new leader that has not yet heard of a client does not give its name to a duplicate', async () => {
  expect(await new MembershipSimulation(443).run()).toContain('duplicateName');
});
