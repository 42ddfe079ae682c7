// Tests hung commands beside PostgreSQL when the agent loses its connection to them.
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { engineSkipReason, startEngine, type TestEngine } from '../../helpers/engine/dockerd.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { CheckedContainer } from '../resident-shell/checked-container.ts';
import { realEngine } from '../support/real-engine.ts';
import { Database, importShellImages, profiles } from './database.ts';

const { probe, block } = profiles.postgres;
const argv = ['/bin/sh', '-c', `${probe} | cat || exit 2`];
const options = { tags: 'release', timeout: 300_000 };

describe.skipIf(engineSkipReason({ own: true }) !== undefined)('a hung command is killed safely', options, () => {
  let docker: TestEngine;

  beforeAll(async () => {
    docker = await startEngine({ own: true });
    await importShellImages(docker);
  });
  afterAll(() => docker?.close());

  const waitForQuery = (database: Database): Promise<unknown> =>
    waitUntil('the query', async () => (await database.checkProcesses()).join().includes('SELECT'));

  /** Starts a proxy that refuses to carry the input of an exec. */
  async function startProxy(): Promise<{ readonly host: string; readonly closeExecs: () => void }> {
    const closers: (() => void)[] = [];
    const server = createServer((client) => {
      const engine = connect(docker.host.replace('unix://', ''));
      const close = (): void => {
        client.destroy();
        engine.destroy();
      };
      client.on('error', close).on('close', close);
      engine.on('error', close).pipe(client);
      client.on('data', (request: Buffer) => {
        if (request.includes('/start ')) closers.push(close);
        if (/^upgrade: /im.test(request.toString())) client.end('HTTP/1.1 403 Forbidden\r\n\r\n');
        else engine.write(request);
      });
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
    return {
      host: `tcp://127.0.0.1:${(server.address() as AddressInfo).port}`,
      closeExecs: () => closers.forEach((close) => close()),
    };
  }

  test('behind a proxy that closes its connection and carries no input', async () => {
    const database = await Database.start(docker, 'postgres', 'dash');
    const proxy = await startProxy();
    const { engine } = realEngine(proxy.host, { remote: true });
    await database.run(block);
    const result = engine.exec(database.id, { argv, timeoutMs: 10_000, outputBytesMax: 4096 });
    await waitForQuery(database);
    proxy.closeExecs();
    expect(await result).toMatchObject({ timedOut: true, ended: { gone: true } });
    await expect.poll(() => database.checkProcesses()).toEqual([]);
    await database.expectUnharmed();
  });

  test('after its resident shell was killed', async () => {
    const database = await Database.start(docker, 'postgres', 'dash');
    const run = await new CheckedContainer(docker, database.id).residentCommand(...argv);
    await database.run(block);
    const result = Promise.allSettled([run()]);
    await waitForQuery(database);
    await database.run('kill -9 "$(/usr/bin/pgrep -oxf "/bin/sh -s")"');
    await result;
    await expect.poll(() => database.checkProcesses(), { timeout: 90_000, interval: 1000 }).toEqual([]);
    await database.expectUnharmed();
  });
});
