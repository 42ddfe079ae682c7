import { EventEmitter } from 'node:events';
import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { expect, test } from 'vitest';
import { type Payload, WriteDeadlines } from '../../../../src/http/transport/write-deadlines.ts';
import { recordingLogger } from '../../../helpers/logger.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

const mib = 1024 * 1024;

function setUp() {
  const clock = new VirtualClock();
  const readers = new WriteDeadlines({ clock, logger: recordingLogger().logger });
  /** Creates a fake connection with unsent bytes and registers it with `WriteDeadlines`. */
  const watch = (payload: Payload) => {
    const socket = {
      bytesWritten: 1000,
      writableLength: 1000,
      destroyed: false,
      destroy: () => (socket.destroyed = true),
    };
    const response = new EventEmitter();
    readers.watch(socket as unknown as Socket, response as ServerResponse, payload);
    return { socket, response };
  };
  return { clock, watch };
}

test('a connection is closed after its client has read nothing for 60 s, and each read restarts that timeout', async () => {
  const { clock, watch } = setUp();
  const [stalled, slow] = [watch({ length: mib }), watch({ length: mib })];
  await clock.advance(59_000);
  expect(stalled.socket.destroyed).toBe(false);
  slow.socket.writableLength--;
  await clock.advance(59_000);
  expect([stalled.socket.destroyed, slow.socket.destroyed]).toEqual([true, false]);
});

test('slow connections are closed sooner while unsent responses hold a lot of memory', async () => {
  const { clock, watch } = setUp();
  const connections = Array.from({ length: 20 }, () => watch({ length: 10 * mib }));
  const open = (): number => connections.filter(({ socket }) => !socket.destroyed).length;
  await clock.advance(1000);
  expect(open()).toBe(9);
  await clock.advance(5000);
  expect(open()).toBe(3);
});

test('the memory limit for unsent responses counts a shared body once and does not count completed responses', async () => {
  const { clock, watch } = setUp();
  const shared = { length: 10 * mib };
  const connections = Array.from({ length: 20 }, () => watch(shared));
  watch({ length: 100 * mib }).response.emit('close');
  await clock.advance(30_000);
  expect(connections.filter(({ socket }) => socket.destroyed)).toEqual([]);
});
