// A client writes rows to a real database while the agent checks it. A seed chooses the shell, the commands, their
// timeouts, and what happens to the agent while the commands hang.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { DatabaseKind } from '../../helpers/databases/row-writer.ts';
import { engineSkipReason, startEngine, type TestEngine } from '../../helpers/engine/dockerd.ts';
import { seedsOf } from '../../helpers/settings.ts';
import { SeededRandom } from '../../helpers/sim/seeded-random.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { commandShapes } from './command-shapes.ts';
import { ContainerAgent } from './container-agent.ts';
import { Database, importShellImages, profiles, shells } from './database.ts';

const events = ['timeout', 'reload', 'stop', 'kill'] as const;
const checksPerRound = 3;
/** These limits only detect a hang, in ms. */
const stepLimitMs = 120_000;
const testLimitMs = 900_000;

async function watchDatabase(docker: TestEngine, kind: DatabaseKind, seed: number): Promise<void> {
  const random = new SeededRandom(seed);
  const take = <T>(items: T[]): T => items.splice(random.integer(items.length), 1)[0]!;
  const { probe, block, unblock } = profiles[kind];
  const shell = take([...shells]);
  const database = await Database.start(docker, kind, shell);
  const agent = await ContainerAgent.start(docker, {}, seed % 2 === 0);
  const shapes = [...commandShapes(probe)];
  const remainingEvents = [...events];
  let context = '';

  async function waitFor<T>(what: string, read: () => Promise<T>, holds: (value: T) => boolean): Promise<void> {
    let value: T;
    const condition = async (): Promise<boolean> => {
      expect(database.writer.droppedConnections, context).toEqual([]);
      return holds((value = await read()));
    };
    await waitUntil(() => `${what} (${context}): ${JSON.stringify(value)}`, condition, stepLimitMs);
  }
  const waitForChecks = (pattern: RegExp): Promise<void> =>
    waitFor(
      `the results ${pattern}`,
      () => agent.checks(),
      (checks) => checks.filter(({ Status, Output }) => pattern.test(`${Status} ${Output}`)).length === checksPerRound,
    );
  const waitForProcesses = (what: string, holds: (lines: readonly string[]) => boolean): Promise<void> =>
    waitFor(what, () => database.checkProcesses(), holds);
  const isProbe = (line: string): boolean => line.startsWith(probe.replaceAll('"', ''));

  while (remainingEvents.length > 0) {
    const event = take(remainingEvents);
    const usesShell = take([true, false]);
    const checks = Array.from({ length: checksPerRound }, (_, at) => ({
      name: `${event}-${at}`,
      docker_container_id: database.id,
      args: ['/bin/sh', '-c', take(shapes)],
      interval: '1s',
      timeout: take(['2s', '3s', '4s']),
    }));
    context = JSON.stringify({ shell, event, usesShell, commands: checks.map(({ args }) => args[2]) });
    await agent.reload({ checks, performance: { resident_check_shell: usesShell } });
    await waitForChecks(/^passing/);

    await database.run(block);
    await waitForProcesses('a hung probe', (lines) => lines.some(isProbe));
    if (event === 'stop' || event === 'kill') await agent.restart(event);
    if (event === 'reload') {
      const replaced = checks.map((check) => ({ ...check, interval: '2s' }));
      await agent.reload({ checks: replaced, performance: { resident_check_shell: !usesShell } });
    }
    await waitForChecks(/^critical Timed out/);
    await database.run(unblock);
    await waitForChecks(/^passing/);

    await agent.reload({});
    await waitForProcesses('the end of all processes of the checks', (lines) => lines.length === 0);
  }
  await database.expectUnharmed();
}

for (const [engine, kinds, options] of [
  ['docker-28', ['postgres'], {}],
  ['docker-28', ['mariadb', 'redis'], { tags: 'release' }],
  ['podman-5', ['postgres'], { tags: 'release' }],
] as const) {
  describe.skipIf(engineSkipReason({ kind: engine }) !== undefined)(
    `${kinds.join(' and ')} on ${engine}`,
    options,
    () => {
      let docker: TestEngine;

      beforeAll(async () => {
        docker = await startEngine({ kind: engine });
        await importShellImages(docker);
      });
      afterAll(() => docker?.close());

      const cases = kinds.flatMap((kind) => seedsOf({ quick: 2, soak: 12 }).map((seed) => [kind, seed] as const));
      test.each(cases)('checks do not harm %s with seed %i', { timeout: testLimitMs }, (kind, seed) =>
        watchDatabase(docker, kind, seed),
      );
    },
  );
}
