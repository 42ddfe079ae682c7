import { once as nextEvent } from 'node:events';
import { Worker } from 'node:worker_threads';
import { expect, onTestFinished, test } from 'vitest';
import { httpRunner } from '../../../../../src/host/checks/runners/http.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';
import { once } from './run-once.ts';

/** Responds without waiting for the request, as a script under inetd does, and then wakes the test's thread. */
const serverCode = `
  const { parentPort, workerData: hasResponded } = require('node:worker_threads');
  const server = require('node:net').createServer((socket) => {
    socket.on('error', () => undefined).resume();
    socket.end('HTTP/1.1 200 OK\\r\\n\\r\\nearly', () => {
      Atomics.store(hasResponded, 0, 1);
      Atomics.notify(hasResponded, 0);
    });
  });
  server.listen(0, '127.0.0.1', () => parentPort.postMessage(server.address().port));
`;
const hangLimitMs = 30_000;

test('an HTTP check accepts data that arrives before it has noticed the connection', { tags: 'ci' }, async () => {
  const hasResponded = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  const server = new Worker(serverCode, { eval: true, execArgv: [], workerData: hasResponded });
  onTestFinished(async () => {
    await server.terminate();
  });
  const [port] = (await nextEvent(server, 'message')) as [number];
  const request = { url: `http://127.0.0.1:${port}/`, method: 'GET', header: {}, body: '', userAgent: 'test' };
  const tls = { tls: {}, skipVerify: false, serverName: undefined };
  const result = once(
    httpRunner({ ...request, ...tls, timeoutMs: 1000, outputBytesMax: 64, clock: new VirtualClock() }),
  );
  // Node.js starts to connect in the next tick.
  await new Promise((resolve) => process.nextTick(resolve));
  expect(Atomics.wait(hasResponded, 0, 0, hangLimitMs)).not.toBe('timed-out');
  expect(await result).toEqual({ status: 'passing', output: `HTTP GET ${request.url}: 200 OK Output: early` });
});
