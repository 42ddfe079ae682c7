// Runs servers from the image in containers whose memory limit the kernel enforces. The tests of each group build on
// each other.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { globalAgent } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { hasLeader, sendRequest } from '../helpers/agents/agent-requests.ts';
import {
  type HttpTarget,
  keysPerBatch,
  restoreSnapshot,
  saveSnapshot,
  writeKeyBatch,
  writeKeys,
} from '../helpers/agents/bulk-keys.ts';
import { waitUntil } from '../helpers/wait.ts';
import { engineSkipReason } from '../helpers/engine/dockerd.ts';
import { BuildEngine, buildSkipReason, repository } from '../helpers/engine/images/base-images.ts';

const kind = 'docker-28';
const skip = (engineSkipReason({ kind }) ?? (await buildSkipReason())) !== undefined;
const memoryMb = 512;

/** Returns the number of keys for which the sizing page asks for the container's memory. */
function keysOfSizingPage(): number {
  const page = readFileSync(join(repository, 'docs/operations/sizing.md'), 'utf8');
  const [, baseMb, gbPerMillion] = /(\d+) MB, plus ([\d.]+) GB per million key/.exec(page)!;
  return ((memoryMb - Number(baseMb)) / Number(gbPerMillion)) * 1_000;
}

let build: BuildEngine;
beforeAll(async () => {
  if (!skip) build = await BuildEngine.start({ kind, agentImage: 'cached' });
}, 240_000);
afterAll(() => build?.engine.close());

async function startServer(name: string, port: number, limitMb: number): Promise<HttpTarget> {
  const limits = [`--memory=${limitMb}m`, `--memory-swap=${limitMb}m`, '--no-healthcheck'];
  const command = ['agent', '-server', '-bootstrap', '-client=0.0.0.0', '-hcl=performance { raft_multiplier = 1 }'];
  await build.engine.run(`--name=${name}`, ...limits, '-p', `${port}:8500`, 'portolan', ...command);
  const server = { host: build.engine.hostAddress, port };
  await waitUntil('a leader', () => hasLeader(server));
  return server;
}

async function expectRunning(name: string): Promise<void> {
  const state = await build.engine.docker('inspect', '--format={{.State.Status}} {{.State.OOMKilled}}', name);
  expect(state, await build.engine.api.logs(name)).toBe('running false');
}

describe.skipIf(skip)('a server in a container with 256 MB', { timeout: 300_000 }, () => {
  test('concurrent reads of all keys cause no refusal and no exit near the budget', async () => {
    const server = { ...(await startServer('small', 8501, 256)), agent: globalAgent };
    const Value = Buffer.alloc(4096, 'v').toString('base64');
    const keys = 14_000;
    for (let first = 0; first < keys; first += 50) {
      const body = Array.from({ length: 50 }, (_, at) => ({ KV: { Verb: 'set', Key: `app/${first + at}`, Value } }));
      expect((await sendRequest(server, 'PUT', '/v1/txn', { body })).status).toBe(200);
    }
    let isReading = true;
    const reads = Promise.all(
      ['recurse', 'recurse&stale', 'recurse&pretty'].map(async (query) => {
        const { json } = await sendRequest(server, 'GET', `/v1/kv/app/?${query}`);
        return (json as unknown[]).length;
      }),
    ).finally(() => (isReading = false));
    reads.catch(() => undefined);
    const statuses = new Set<number>();
    // oxlint-disable-next-line no-unmodified-loop-condition -- the end of the reads changes it
    for (let count = 0; isReading; count++) {
      statuses.add((await sendRequest(server, 'PUT', `/v1/kv/small/${count}`, { body: 'value' })).status);
    }
    expect([await reads, [...statuses]]).toEqual([[keys, keys, keys], [200]]);
    await expectRunning('small');
    await build.engine.docker('rm', '-f', 'small');
  });
});

describe.skipIf(skip)('a server in a container with 512 MB', { timeout: 300_000 }, () => {
  let directory: string;
  let server: HttpTarget;
  const backup = (): string => join(directory, 'backup.snap');
  const send = (method: string, path: string, body?: unknown) => sendRequest(server, method, path, { body });
  const problems = async (): Promise<string[]> =>
    (await send('GET', '/v1/agent/problems')).text.match(/memory_\w+/g) ?? [];
  const register = (ID: string, Status: string) =>
    send('PUT', '/v1/catalog/register', {
      Node: 'external',
      Address: '192.0.2.1',
      Service: { ID, Service: 'web' },
      Check: { CheckID: ID, Name: 'http', ServiceID: ID, Status },
    });

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'portolan-memory-'));
    server = await startServer('server', 8500, memoryMb);
  }, 240_000);

  afterEach(() => expectRunning('server'));

  afterAll(() => rmSync(directory, { recursive: true, force: true }));

  test('the heap limit follows the limit of the container', async () => {
    const limit = await waitUntil('the gauge', async () => {
      const { text } = await send('GET', '/v1/agent/metrics');
      return Number(/runtime\.heap_limit_bytes","Value":(\d+)/.exec(text)?.[1] ?? 0) || undefined;
    });
    expect(limit / 2 ** 20).toBe(422);
  });

  test('the keys that the sizing page allows cause no problem', async () => {
    expect((await register('web-1', 'passing')).status).toBe(200);
    await writeKeys(server, 'app', keysOfSizingPage());
    expect(await problems()).toEqual([]);
    await saveSnapshot(server, backup());
  });

  test('with more keys, the server warns and later refuses them', async () => {
    let keysAfterWarning = 0;
    for (let batch = 0; ; batch++) {
      const { status, text } = await writeKeyBatch(server, 'more', batch);
      if (status !== 200) {
        expect([status, text]).toEqual([
          507,
          expect.stringMatching(/^the leader has no memory for more data: .*512 MB/),
        ]);
        break;
      }
      if ((await problems()).includes('memory_low')) keysAfterWarning += keysPerBatch;
    }
    expect(keysAfterWarning).toBeGreaterThan(20_000);
    expect(await problems()).toEqual(['memory_full']);
  });

  test('the full server accepts a change of health', async () => {
    expect((await register('web-1', 'critical')).status).toBe(200);
    expect((await send('GET', '/v1/health/service/web?passing')).json).toEqual([]);
  });

  test('the full server saves and restores its own state', async () => {
    const file = join(directory, 'full.snap');
    await saveSnapshot(server, file);
    expect(await restoreSnapshot(server, file)).toEqual({ status: 200, text: '' });
  });

  test('the first write after a delete succeeds', async () => {
    expect((await send('DELETE', '/v1/kv/?recurse')).status).toBe(200);
    expect((await register('web-2', 'passing')).status).toBe(200);
    await expect.poll(problems, { timeout: 60_000 }).toEqual([]);
  });

  test('the backup is restored beside as many other keys', async () => {
    await writeKeys(server, 'other', keysOfSizingPage());
    expect(await restoreSnapshot(server, backup())).toEqual({ status: 200, text: '' });
    expect((await send('GET', '/v1/kv/?keys&separator=/')).json).toEqual(['app/']);
    const folders = (await send('GET', '/v1/kv/app/?keys&separator=/')).json;
    expect(folders).toHaveLength(Math.ceil(keysOfSizingPage() / keysPerBatch));
    expect((await send('PUT', '/v1/kv/after', 'restore')).status).toBe(200);
  });
});
