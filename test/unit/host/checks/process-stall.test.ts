// Tests the result of a check whose timeout expires while the agent's process is stalled.
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import type { Clock } from '../../../../src/base/interfaces/index.ts';
import type { CheckResult, CheckRunner } from '../../../../src/host/checks/runner.ts';
import { httpRunner } from '../../../../src/host/checks/runners/http.ts';
import { runProbe } from '../../../../src/host/checks/runners/network-probe.ts';
import { scriptRunner } from '../../../../src/host/checks/runners/script.ts';
import { superviseRun } from '../../../../src/host/checks/supervised-run.ts';
import { TtlCheck } from '../../../../src/host/checks/ttl.ts';
import { SystemProcessRunner } from '../../../../src/platform/process-runner.ts';
import { SystemClock } from '../../../../src/platform/system-clock.ts';
import { recordingLogger } from '../../../helpers/components/checks.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

const timeoutMs = 2_000;

/** A clock whose timers become overdue in a stall. As in Node.js, a timer without a delay runs after the sockets are read. */
class StallingClock extends SystemClock {
  readonly #timers = new Set<{ readonly dueMs: number; readonly callback: () => void }>();
  #stalledMs = 0;

  override monotonicMs(): number {
    return this.#stalledMs;
  }

  override after(delayMs: number, callback: () => void): ReturnType<Clock['after']> {
    if (delayMs === 0) return super.after(0, callback);
    const timer = { dueMs: this.#stalledMs + delayMs, callback };
    this.#timers.add(timer);
    return { cancel: () => void this.#timers.delete(timer) };
  }

  /** Runs the overdue timers in the order of their creation, because Node.js does not order them by their due time. */
  stall(durationMs: number): void {
    this.#stalledMs += durationMs;
    for (const timer of this.#timers) {
      if (timer.dueMs <= this.#stalledMs && this.#timers.delete(timer)) timer.callback();
    }
  }
}

function supervise(runner: CheckRunner, clock: Clock): Promise<CheckResult> {
  const { logger } = recordingLogger();
  const { signal } = new AbortController();
  return new Promise((onResult) =>
    superviseRun({ checkId: 'web', runner, timeoutMs, clock, logger, signal, onResult }),
  );
}

async function checkHttp(clock: Clock, listener: RequestListener): Promise<CheckResult> {
  const server = createServer(listener).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const request = { url, method: 'GET', header: {}, body: '', userAgent: 'test' };
  const tls = { skipVerify: false, serverName: undefined, tls: {} };
  return await supervise(httpRunner({ ...request, ...tls, timeoutMs, outputBytesMax: 100, clock }), clock);
}

test.each([10, 150, 5_000])(
  'a response that has arrived counts if a stall ends %i ms after the timeout',
  async (lateMs) => {
    const clock = new StallingClock();
    const result = await checkHttp(clock, (_request, response) => {
      response.end('fine');
      // The timers of a real stall also run between two polls of the sockets.
      setImmediate(() => clock.stall(timeoutMs + lateMs));
    });
    expect(result).toEqual({ status: 'passing', output: expect.stringContaining('200 OK') as unknown });
  },
);

test.each([10, 150, 300, 5_000])('a timeout keeps its text if a stall ends %i ms after it', async (lateMs) => {
  const clock = new StallingClock();
  const result = await checkHttp(clock, () => {
    clock.stall(timeoutMs + lateMs);
    setImmediate(() => {
      for (let step = 0; step < 100; step++) clock.stall(10);
    });
  });
  expect(result).toEqual({ status: 'critical', output: expect.stringContaining('while awaiting headers') as unknown });
});

test('the exit code of a script counts if a stall has delayed its timeout', async () => {
  const clock = new StallingClock();
  const processRunner = new SystemProcessRunner({ clock });
  const result = supervise(scriptRunner({ argv: ['true'], timeoutMs, outputBytesMax: 100, processRunner }), clock);
  clock.stall(2 * timeoutMs);
  expect(await result).toEqual({ status: 'passing', output: '' });
});

test('without a stall, a probe ends at its timeout', async () => {
  const clock = new VirtualClock();
  const onTimeout = (): CheckResult => ({ status: 'critical', output: `timed out at ${clock.monotonicMs()}` });
  const result = supervise(
    { run: (report, signal) => runProbe({ clock, timeoutMs, onTimeout, report, signal }, () => () => undefined) },
    clock,
  );
  await clock.advance(2 * timeoutMs);
  expect((await result).output).toBe(`timed out at ${timeoutMs}`);
});

test('a TTL check reads an update that has arrived during the stall before it expires', () => {
  const clock = new StallingClock();
  const statuses: string[] = [];
  const check = new TtlCheck({
    clock,
    ttlMs: 10_000,
    outputBytesMax: 100,
    lastOutput: '',
    onStatus: (status) => statuses.push(status),
  });
  clock.stall(60_000);
  check.update('passing', '');
  clock.stall(9_000);
  expect(statuses).toEqual(['passing']);
});
