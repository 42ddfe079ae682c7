import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import {
  requestSnapshot,
  serveSnapshot,
  type SnapshotHandler,
  snapshotOps,
} from '../../../../src/cluster/rpc/index.ts';
import { recordingLogger, silentLogger } from '../../../helpers/logger.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';
import { record, streamPair } from '../../../helpers/stream-pair.ts';

const { vectors } = JSON.parse(readFileSync('test/fixtures/rpc/snapshot.json', 'utf8')) as {
  readonly vectors: readonly {
    readonly request_hex: string;
    readonly request: { AllowStale: boolean; Datacenter: string; Op: number; Token: string };
    readonly response_hex: string;
    readonly response: { Error: string; Index: number; LastContact: number; KnownLeader: boolean };
  }[];
};

/** Creates both ends of a connection and a function that delivers their data. */
function connect() {
  const wire = streamPair();
  const clock = new VirtualClock();
  const settle = async (): Promise<void> => {
    for (let turn = 0; turn < 40; turn++) {
      wire.settle(50_000);
      await clock.advance(0);
    }
  };
  return { ...wire, clock, settle };
}

async function collect(archive: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of archive) chunks.push(chunk);
  return Buffer.concat(chunks);
}

describe.each(vectors.map((vector, at) => [at, vector] as const))('the recorded exchange %i', (_, vector) => {
  test('the client sends the recorded request bytes', async () => {
    const { a, b, clock, settle } = connect();
    const seen = record(b);
    const pending = requestSnapshot(a, vector.request, { clock }).then(
      ({ reply }) => reply,
      (error: Error) => error,
    );
    await settle();
    expect(seen.bytes.toString('hex')).toBe(vector.request_hex.slice(2));
    expect(seen.ended).toBe(true);
    b.write(Buffer.from(vector.response_hex, 'hex'));
    b.end();
    await settle();
    if (vector.response.Error === '') expect(await pending).toEqual(vector.response);
    else expect(await pending).toMatchObject({ kind: 'server', message: vector.response.Error });
  });

  test('the server sends the recorded response bytes', async () => {
    const { a, b, clock, settle } = connect();
    const seen = record(a);
    const requests: unknown[] = [];
    void serveSnapshot(
      b,
      async (request) => {
        requests.push(request);
        return { reply: vector.response };
      },
      { clock, logger: silentLogger },
    );
    a.write(Buffer.from(vector.request_hex.slice(2), 'hex'));
    a.end();
    await settle();
    expect(requests).toEqual([vector.request]);
    expect(seen.bytes.toString('hex')).toBe(vector.response_hex);
    expect(seen.ended).toBe(true);
    expect(clock.pendingTimers).toBe(0);
  });
});

describe('between a Portolan client and server', () => {
  const archive = Buffer.alloc(5_000_000, 'snapshot');

  test('a large archive is transferred in both directions', async () => {
    const { a, b, clock, settle } = connect();
    const handler: SnapshotHandler = async (request, sent) => {
      const received = await collect(sent);
      expect(received.equals(archive)).toBe(true);
      return { reply: { Index: request.Op }, archive: [received, received] };
    };
    void serveSnapshot(b, handler, { clock, logger: silentLogger });
    const pending = requestSnapshot(a, { Op: snapshotOps.restore }, { clock, archive: [archive] });
    let received: Buffer | undefined;
    void pending.then(async (response) => (received = await collect(response.archive)));
    for (let turn = 0; turn < 20; turn++) await settle();
    expect((await pending).reply).toMatchObject({ Index: 1, Error: '' });
    expect(received?.length).toBe(archive.length * 2);
  });

  test('a rejected restore reports its error to the client although the server does not read the archive', async () => {
    const { a, b, clock, settle } = connect();
    const deny: SnapshotHandler = async () => {
      throw new Error('Permission denied');
    };
    void serveSnapshot(b, deny, { clock, logger: silentLogger });
    const pending = requestSnapshot(a, { Op: snapshotOps.restore }, { clock, archive: [archive, archive] });
    const failed = expect(pending).rejects.toThrow(/^Permission denied$/);
    await settle();
    await failed;
    await settle();
    expect(clock.pendingTimers).toBe(0);
  });

  test('an error that the server throws while it reads the archive reaches the client', async () => {
    const { a, b, clock, settle } = connect();
    const half: SnapshotHandler = async (_, sent) => {
      for await (const chunk of sent) throw new Error(`cannot read ${chunk.length > 0}`);
      return { reply: {} };
    };
    void serveSnapshot(b, half, { clock, logger: silentLogger });
    const failed = expect(requestSnapshot(a, { Op: 1 }, { clock, archive: [archive] })).rejects.toThrow(
      'cannot read true',
    );
    await settle();
    await failed;
  });

  test('the server disconnects a client that never ends its request', async () => {
    const { a, b, clock, settle } = connect();
    void serveSnapshot(b, async () => ({ reply: {} }), { clock, logger: silentLogger });
    record(a);
    a.write(Buffer.from(vectors[0]!.request_hex.slice(2), 'hex'));
    await settle();
    await clock.advance(9_999);
    expect(b.closed).toBe(false);
    await clock.advance(10_001);
    expect(b.closed).toBe(true);
    expect(clock.pendingTimers).toBe(0);
  });

  test('waiting for the response ends on timeout and on abort', async () => {
    const slow = connect();
    const late = expect(requestSnapshot(slow.a, {}, { clock: slow.clock, timeoutMs: 1_000 })).rejects.toMatchObject({
      kind: 'timeout',
    });
    await slow.clock.advance(1_000);
    await late;
    const aborted = connect();
    const abort = new AbortController();
    const abortAssertion = expect(
      requestSnapshot(aborted.a, {}, { clock: aborted.clock, signal: abort.signal }),
    ).rejects.toMatchObject({ kind: 'aborted' });
    await aborted.clock.advance(0);
    abort.abort();
    await abortAssertion;
    expect(aborted.a.closed).toBe(true);
    expect(aborted.clock.pendingTimers).toBe(0);
  });

  test.each(['ff', 'c1', 'db7fffffff', 'a0'])(
    'the malformed request %s is logged and closes the connection',
    async (hex) => {
      const { a, b, clock, settle } = connect();
      const { logger, lines } = recordingLogger();
      void serveSnapshot(b, async () => ({ reply: {} }), { clock, logger });
      record(a);
      a.write(Buffer.from(hex, 'hex'));
      await settle();
      expect(b.closed).toBe(true);
      expect(lines.join()).toContain('a snapshot connection failed');
    },
  );
});
