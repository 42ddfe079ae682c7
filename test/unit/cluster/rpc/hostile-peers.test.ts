// Tests the limits on how much memory an RPC client can make a server use, and the reverse. Other peers must be
// unaffected when one peer reaches a limit.
import { describe, expect, test } from 'vitest';
import { encodeShape, shapes as forms } from '../../../../src/base/codec/index.ts';
import {
  createRpcClient,
  createRpcServer,
  type RpcDial,
  RpcPool,
  type RpcServerAddress,
  YamuxSession,
} from '../../../../src/cluster/rpc/index.ts';
import { BusyClock } from '../../../helpers/busy-clock.ts';
import { recordingLogger } from '../../../helpers/logger.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';
import { MemoryStream, type Recorder, record, streamPair } from '../../../helpers/stream-pair.ts';

const { bytes, str, struct } = forms;
const shapes = {
  'Test.Ask': { request: struct({ Data: bytes }), reply: struct({ Data: bytes }) },
} as const;
const MiB = 1024 * 1024;
const requestHead = encodeShape(struct({ ServiceMethod: str }), { ServiceMethod: 'Test.Ask' });

/** Returns the first bytes of a msgpack map `{Data: …}` whose value announces `length` bytes, without those bytes. */
function partialBody(length: number): Buffer {
  const head = Buffer.from('81a444617461db00000000', 'hex');
  head.writeUInt32BE(length, 7);
  return head;
}

function connectionFrom(address: string) {
  const [from, to] = [
    { address, port: 40_000 },
    { address: '10.0.0.1', port: 8300 },
  ];
  const clientEnd = new MemoryStream(from, to);
  const serverEnd = new MemoryStream(to, from);
  clientEnd.peer = serverEnd;
  serverEnd.peer = clientEnd;
  return { near: clientEnd, far: serverEnd };
}

/** Delivers all pending data. */
function deliver(...streams: readonly MemoryStream[]): void {
  while (streams.flatMap((one) => [one.step(), one.peer.step()]).includes(true));
}

/** Sets up a server for Test.Ask and a function that opens streams to it. */
function setUpServer(handler: () => Promise<unknown> = () => Promise.resolve({ Data: null })) {
  const { logger, lines } = recordingLogger();
  const clock = new VirtualClock();
  const server = createRpcServer({ shapes, handler, logger, clock, payloadBytesMax: () => 32 * MiB });
  const from = (address: string): { readonly near: MemoryStream; readonly received: Recorder } => {
    const { near: clientEnd, far: serverEnd } = connectionFrom(address);
    server.serve(serverEnd);
    return { near: clientEnd, received: record(clientEnd) };
  };
  return { from, lines, clock };
}

describe('a server', () => {
  test('the pipelined requests of a client share one time slice', async () => {
    const clock = new BusyClock(1);
    let handled = 0;
    const handler = () => Promise.resolve({ Data: Uint8Array.of(handled++) });
    const { near, far } = connectionFrom('10.6.6.6');
    createRpcServer({ shapes, handler, logger: recordingLogger().logger, clock }).serve(far);
    near.write(Buffer.concat(Array.from({ length: 100 }, () => Buffer.concat([requestHead, partialBody(0)]))));
    deliver(near);
    await expect.poll(() => handled).toBe(100);
    expect(clock.yields).toBeGreaterThan(10);
  });

  test('a server limits the total memory of unfinished requests across all clients', () => {
    const { from, lines } = setUpServer();
    const chunk = Buffer.alloc(60 * MiB);
    const clients = Array.from({ length: 5 }, (_, at) => from(`10.6.6.${at}`));
    for (const { near: clientEnd } of clients) {
      clientEnd.write(requestHead);
      clientEnd.write(partialBody(63 * MiB));
      clientEnd.write(chunk);
      deliver(clientEnd);
    }
    expect(clients.map(({ near: clientEnd }) => clientEnd.peer.closed)).toEqual([true, false, false, false, false]);
    expect(lines).toEqual([expect.stringContaining('unfinished requests exceed their memory budget')]);
  });

  test('a server closes a stream whose client does not read its response for 60 s', async () => {
    const { from, clock } = setUpServer(() => Promise.resolve({ Data: new Uint8Array(10 * MiB) }));
    const { near: clientEnd } = from('10.6.6.6');
    clientEnd.pause();
    clientEnd.write(requestHead);
    clientEnd.write(Buffer.from('80', 'hex'));
    clientEnd.step();
    clientEnd.step();
    await new Promise(setImmediate);
    await clock.advance(59_000);
    expect(clientEnd.peer.closed).toBe(false);
    await clock.advance(1000);
    expect(clientEnd.peer.closed).toBe(true);
  });

  test("a server limits the memory of one client's unfinished requests and keeps serving other clients", () => {
    const { from, lines } = setUpServer();
    const chunk = Buffer.alloc(60 * MiB);
    const hostile = Array.from({ length: 5 }, () => from('10.6.6.6'));
    for (const { near: clientEnd } of hostile) {
      clientEnd.write(requestHead);
      clientEnd.write(partialBody(63 * MiB));
      clientEnd.write(chunk);
      deliver(clientEnd);
    }
    expect(hostile.map(({ near: clientEnd }) => clientEnd.closed)).toEqual([false, false, false, false, true]);
    expect(lines).toEqual([expect.stringContaining('exceeded its RPC buffer limit from=10.6.6.6')]);
    const other = from('10.0.0.7');
    other.near.write(requestHead);
    other.near.write(Buffer.from('80', 'hex'));
    deliver(other.near);
    // Closing the streams frees the memory that was counted against this client, so its next large request is accepted.
    for (const { near: clientEnd } of hostile) clientEnd.destroy();
    deliver(...hostile.map(({ near: clientEnd }) => clientEnd));
    const again = from('10.6.6.6');
    again.near.write(requestHead);
    again.near.write(partialBody(63 * MiB));
    again.near.write(chunk);
    deliver(again.near);
    expect([other.near.closed, again.near.closed]).toEqual([false, false]);
  });

  test('a server limits the memory of responses that a client does not read', async () => {
    const response = { Data: new Uint8Array(100 * MiB) };
    const { from, lines } = setUpServer(() => Promise.resolve(response));
    const hostile = Array.from({ length: 3 }, () => from('10.6.6.6'));
    for (const { near: clientEnd } of hostile) {
      clientEnd.pause();
      clientEnd.write(requestHead);
      clientEnd.write(Buffer.from('80', 'hex'));
      clientEnd.step();
      clientEnd.step();
      await new Promise(setImmediate);
    }
    expect(hostile.map(({ near: clientEnd }) => clientEnd.peer.closed)).toEqual([false, false, true]);
    expect(lines).toHaveLength(1);
  });

  test('a raised size limit applies to a stream that is already open', () => {
    let limit = MiB;
    const server = createRpcServer({
      shapes,
      handler: () => Promise.resolve({ Data: null }),
      logger: recordingLogger().logger,
      clock: new VirtualClock(),
      payloadBytesMax: () => limit,
    });
    const isRejected = ({ near: clientEnd }: { readonly near: MemoryStream }): boolean => {
      const received = record(clientEnd);
      clientEnd.write(requestHead);
      clientEnd.write(partialBody(40 * MiB));
      deliver(clientEnd);
      return received.ended;
    };
    const [first, second] = [connectionFrom('10.0.0.7'), connectionFrom('10.0.0.7')];
    server.serve(first.far);
    server.serve(second.far);
    expect(isRejected(first)).toBe(true);
    limit = 32 * MiB;
    expect(isRejected(second)).toBe(false);
  });

  test('a server rejects an oversized method name', () => {
    const { from } = setUpServer();
    const { near: clientEnd, received } = from('10.6.6.6');
    clientEnd.write(encodeShape(struct({ ServiceMethod: str }), { ServiceMethod: 'x'.repeat(100_000) }));
    deliver(clientEnd);
    expect(received.ended).toBe(true);
    expect(received.bytes).toHaveLength(0);
  });
});

const server: RpcServerAddress = { name: 's1', datacenter: 'dc1', address: '10.0.0.1', port: 8300 };

/** Sets up a client whose connections are passed to `onSession`. */
function setUpClient(onSession: (stream: MemoryStream, clock: VirtualClock) => void) {
  const clock = new VirtualClock();
  const connections: MemoryStream[] = [];
  const dial: RpcDial = () => {
    const { near: clientEnd, far: serverEnd } = connectionFrom('10.0.0.9');
    connections.push(clientEnd);
    onSession(serverEnd, clock);
    return Promise.resolve(clientEnd);
  };
  const pool = new RpcPool({ clock, dial });
  const client = createRpcClient({ pool, shapes, clock });
  const settle = async (): Promise<void> => {
    for (let turn = 0; turn < 4; turn++) {
      await clock.advance(0);
      deliver(...connections);
    }
    await clock.advance(0);
  };
  return { clock, connections, pool, client, settle };
}

/** Returns a server that sends the given bytes in response to any data on any stream. */
function respondingWith(response: readonly Uint8Array[]) {
  return (stream: MemoryStream, clock: VirtualClock): void => {
    YamuxSession.serve(stream, {
      clock,
      onStream: (one) => {
        one.subscribe({
          onData: () => {
            for (const part of response) one.write(part);
          },
          onEnd: () => one.end(),
          onDrain: () => undefined,
          onClose: () => undefined,
        });
      },
    });
  };
}

describe('a client', () => {
  const responseHead = encodeShape(struct({ ServiceMethod: str, Error: str }), {
    ServiceMethod: 'Test.Ask',
    Error: '',
  });

  test('a client limits the total size of partial responses from one server', async () => {
    const { client, settle } = setUpClient(
      respondingWith([responseHead, partialBody(120 * MiB), Buffer.alloc(70 * MiB)]),
    );
    const calls = [1, 2].map(() => client.call(server, 'Test.Ask', {}).then(String, String));
    await settle();
    expect(await Promise.race(calls)).toContain('the responses from this server exceed 134217728 bytes');
  });

  test('a client rejects an oversized error text', async () => {
    const long = encodeShape(struct({ ServiceMethod: str, Error: str }), {
      ServiceMethod: 'Test.Ask',
      Error: 'x'.repeat(100_000),
    });
    const { client, settle } = setUpClient(respondingWith([long, Uint8Array.of(0x80)]));
    const call = client.call(server, 'Test.Ask', {}).then(String, String);
    await settle();
    expect(await call).toBe('RpcError: rpc error making call: msgpack decode error: a value has more than 65536 bytes');
  });

  test('a client does not leak connections to a server that sends GoAway on each one', async () => {
    // A normal GoAway frame, which forbids new streams.
    const goAway = Buffer.from('000300000000000000000000', 'hex');
    const { client, clock, connections, settle } = setUpClient((stream) => {
      record(stream);
      stream.write(goAway);
    });
    for (let call = 0; call < 20; call++) {
      const outcome = client.call(server, 'Test.Ask', {}, { timeoutMs: 1 }).catch(String);
      await settle();
      await clock.advance(1);
      await settle();
      expect(await outcome).toContain('i/o deadline reached');
    }
    expect(connections.length).toBeGreaterThan(10);
    expect(connections.filter(({ closed }) => !closed).length).toBeLessThanOrEqual(1);
  });
});

describe('a session', () => {
  test('a yamux session discards data that arrives after the end of a stream', () => {
    const { a, b, settle } = streamPair();
    const received: Recorder[] = [];
    YamuxSession.serve(b, {
      clock: new VirtualClock(),
      onStream: (stream) => received.push(record(stream)),
    });
    record(a);
    a.write(Buffer.from('000000050000000100000001', 'hex'));
    a.write(Buffer.from('41', 'hex'));
    a.write(Buffer.from('000000000000000100000001', 'hex'));
    a.write(Buffer.from('42', 'hex'));
    settle();
    expect(received[0]).toMatchObject({ ended: true });
    expect(received[0]!.bytes.toString()).toBe('A');
  });
});
