/**
 * Sends well-formed inputs with extreme values to the built server, both as requests to every write route and as
 * container labels. `PORTOLAN_FUZZ` sets the number of inputs and `PORTOLAN_SEED` the seed. Round N of a run uses the
 * seed plus N, so a failed round can be repeated alone. Several workers send inputs concurrently, so the order of
 * inputs differs between runs.
 */
import { expect, test } from 'vitest';
import { routes as declaredRoutes } from '../../src/http/routes/route-table.ts';
import { runSeed as seed } from '../helpers/settings.ts';
import { SeededRandom } from '../helpers/sim/seeded-random.ts';
import { Client } from './write-fuzz/client.ts';
import { createCredentials } from '../helpers/fuzz/credentials.ts';
import { print, Report } from '../helpers/fuzz/report.ts';
import { runRound } from './write-fuzz/round.ts';
import { routes } from './write-fuzz/routes.ts';
import { Targets } from './write-fuzz/targets.ts';

const defaultInputs = 3000;
const inputs = Number(process.env['PORTOLAN_FUZZ'] ?? defaultInputs);
/** Each round starts with an empty server, which keeps the state bounded. */
const inputsPerRound = 20_000;
/**
 * The test fails if a route receives at least this many inputs and accepts none. A smaller number of inputs could all
 * be rejected by chance.
 */
const significantInputs = 100;
/** The time limit of the test on a busy machine, in ms. */
const timeoutMs = 2 * (240_000 + 20 * inputs);

/**
 * Runs a round. Garbage collection or a busy machine can cause a single stall, so a round with a stall is measured again
 * with the same inputs, and only the stalls of that run are failures. Any other failure counts in both runs.
 */
async function runConfirmingStalls(report: Report, run: () => Promise<void>): Promise<void> {
  const stalls: string[] = [];
  report.onStall = (description) => stalls.push(description);
  await run();
  if (stalls.length === 0) return;
  print(`Repeating the round after ${stalls[0]}`);
  report.onStall = (description) => report.fail(description);
  await run();
}

test('the fuzzer has a generator for every write route', () => {
  const writeRoutes = declaredRoutes
    .filter(({ method }) => method !== 'GET')
    .map(({ method, pattern }) => `${method} ${pattern}`);
  expect(new Set(routes.map(({ name }) => name))).toEqual(new Set(writeRoutes));
});

test(
  'fuzzed writes do not crash or stall the server, and the state can be restored from the Raft log and from snapshots',
  { timeout: timeoutMs },
  async () => {
    const report = new Report();
    const parts = {
      report,
      credentials: await createCredentials(),
      targets: await Targets.start(),
      client: await Client.create(),
    };
    const startMs = performance.now();
    try {
      for (let round = 0; round * inputsPerRound < inputs; round++) {
        const count = Math.min(inputsPerRound, inputs - round * inputsPerRound);
        report.position = `PORTOLAN_SEED=${seed + round} PORTOLAN_FUZZ=${count}`;
        await runConfirmingStalls(report, () => runRound(count, new SeededRandom(seed + round), parts));
        const rate = Math.round((1000 * report.inputs) / (performance.now() - startMs));
        print(
          `${report.inputs} of ${inputs} inputs, ${rate} per second, longest stall ${report.longestStallMs} ms, ${report.failures.length} failures`,
        );
      }
    } finally {
      parts.client.close();
      parts.targets.close();
    }
    print(report.table());
    expect(report.failures).toEqual([]);
    expect(report.acceptedShare).toBeGreaterThan(0.4);
    const exempt = new Set(routes.filter((route) => route.neverAccepted !== undefined).map(({ name }) => name));
    const alwaysRefused = [...report.counts].filter(
      ([, { sent, accepted }]) => sent >= significantInputs && accepted === 0,
    );
    expect(alwaysRefused.filter(([name]) => !exempt.has(name))).toEqual([]);
  },
);
