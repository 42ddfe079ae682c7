// Lets commands of many shapes time out beside a database, and looks at the database and at what remains in its container.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { engineSkipReason, startEngine, type TestEngine } from '../../helpers/engine/dockerd.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { realEngine, type RealEngine } from '../support/real-engine.ts';
import { commandShapes } from './command-shapes.ts';
import { Database, importShellImages, profiles, shells } from './database.ts';

/** No other timer has this delay, so a test can hold it. */
const timeoutMs = 1234;
const options = { tags: 'release', timeout: 600_000 };

describe.skipIf(engineSkipReason() !== undefined)('a command that times out', options, () => {
  let docker: TestEngine;

  beforeAll(async () => {
    docker = await startEngine();
    await importShellImages(docker);
  });
  afterAll(() => docker?.close());

  /** Lets the timeout expire as soon as the command hangs. */
  async function timeOut({ engine, clock }: RealEngine, database: Database, script: string) {
    const hangs = (line: string): boolean => /^postgres: .*SELECT|^mariadb|^redis-cli|^\S*sleep 9/.test(line);
    const expire = clock.holdNext(timeoutMs);
    const [result] = await Promise.all([
      engine.exec(database.id, { argv: ['/bin/sh', '-c', script], timeoutMs, outputBytesMax: 4096 }),
      waitUntil(script, async () => (await database.checkProcesses()).some(hangs)).finally(expire),
    ]);
    return result;
  }

  async function expectCleanEnd(client: RealEngine, database: Database, script: string): Promise<void> {
    expect.soft(await timeOut(client, database, script), script).toMatchObject({ timedOut: true });
    await expect.poll(() => database.checkProcesses(), { message: script }).toEqual([]);
    expect(database.writer.droppedConnections, script).toEqual([]);
  }

  const hang = '/usr/bin/sleep 999';

  // MariaDB reaps no orphan, and its client handles SIGINT, after which Bash continues.
  test.each([true, false])('leaves no zombie under Bash beside MariaDB, if remote is %s', async (remote) => {
    const database = await Database.start(docker, 'mariadb', 'bash');
    const client = realEngine(docker.host, { remote });
    await database.run(profiles.mariadb.block);
    for (const script of commandShapes(profiles.mariadb.probe)) await expectCleanEnd(client, database, script);
    await database.expectUnharmed();
  });

  describe.each(shells)('under %s', (shell) => {
    test.each(['postgres', 'redis'] as const)('leaves %s unharmed, and no process or zombie', async (kind) => {
      const database = await Database.start(docker, kind, shell, '--cap-drop=KILL');
      const client = realEngine(docker.host, { remote: true });
      const { probe, block } = profiles[kind];
      await database.run(block);
      const withActions = [`${probe} || kill 1`, `${hang} || kill 1`, `${hang} | grep ok || kill 1`];
      for (const script of [...commandShapes(probe), ...withActions]) await expectCleanEnd(client, database, script);
      await database.expectUnharmed();
    });

    test('never gives PostgreSQL an orphan that fails', async () => {
      const database = await Database.start(docker, 'postgres', shell);
      const client = realEngine(docker.host);
      for (const script of [
        ...commandShapes(hang).filter((shape) => !shape.startsWith('/tmp/check')),
        `/bin/busybox timeout 999 ${hang} || exit 2`,
        `(until ${hang}; do /usr/bin/sleep 1; done) | cat`,
        `trap "" INT TERM; while :; do ${hang}; /usr/bin/sleep 1; done`,
        `/usr/bin/timeout 999 ${hang} & wait $!; ls`,
        `/usr/bin/setsid ${hang} & ${hang}; ls`,
        `result=$(${hang}); ls`,
        `echo 999 | /usr/bin/xargs /usr/bin/sleep`,
      ]) {
        await expectCleanEnd(client, database, script);
      }
      // Nothing but PostgreSQL would reap the first process of these commands.
      for (const script of [`${hang} & exec ${hang}`, `(${hang} &); ${hang}`]) {
        const { ended } = await timeOut(client, database, script);
        expect(ended, script).toEqual({ gone: false, by: expect.stringContaining('init: true') });
      }
      await database.expectUnharmed();
    });

    test('runs no further command if the first process tolerates orphans', async () => {
      const database = await Database.start(docker, 'redis', shell);
      const client = realEngine(docker.host, { remote: true });
      for (const script of [
        `(${hang} || kill 1); kill 1`,
        `result=$(${hang}) || kill 1`,
        `[ -n "$(${hang} || kill 1)" ] || kill 1`,
        `${hang} & wait $! || kill 1`,
        `trap : INT; ${hang} || kill 1`,
        `if ! /usr/bin/timeout 999 ${hang}; then kill 1; fi`,
        `(trap "" INT; exec ${hang}) || kill 1`,
      ]) {
        expect(await timeOut(client, database, script), script).toMatchObject({ ended: { gone: true } });
        await expect(database.writer.waitForRows(3), script).resolves.toBeUndefined();
      }
      await database.expectUnharmed();
    });
  });
});
