// Runs a whole host with seeded faults: Docker, the registrator, container DNS, the table and the catalog. A failure
// reports its seed and history, and `PORTOLAN_SEED=n` replays it.
import { expect, test } from 'vitest';
import { seedsOf } from '../helpers/settings.ts';
import { HostSimulation } from './support/host/host-simulation.ts';

const seeds = seedsOf({ quick: 5, soak: 2000 });

test(`names work, cluster ports have their rules, calls reach their service and queries are answered in time (${seeds.length} seeds)`, async () => {
  const failures: string[] = [];
  const totals = { answers: 0, calls: 0, passingPorts: 0 };
  let firstHistory: string | undefined;
  for (const seed of seeds) {
    const simulation = new HostSimulation(seed);
    await simulation.run();
    const { violations, counts } = simulation.properties;
    for (const key of ['answers', 'calls', 'passingPorts'] as const) totals[key] += counts[key];
    if (violations.length === 0) continue;
    failures.push(`seed ${seed}: ${violations[0]}`);
    firstHistory ??= simulation.history.join('\n');
  }
  expect(failures.join('\n'), firstHistory).toBe('');
  expect(Math.min(...Object.values(totals))).toBeGreaterThanOrEqual(seeds.length);
}, 3_600_000);
