import { expect, test, vi } from 'vitest';
import type { Metrics } from '../../../../../src/base/interfaces/index.ts';
import {
  backendMessages,
  engineMessages,
  ConnectionTracker,
} from '../../../../../src/host/registrator/reconcile/connection-status.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';
import { recordingLogger, recordingMetrics } from '../../../../helpers/components/checks.ts';

test('each connection state change is logged once, with different messages for "never connected" and "connection lost"', () => {
  const { logger, lines } = recordingLogger();
  const { metrics } = recordingMetrics();
  const connection = new ConnectionTracker(
    'unix:///x',
    engineMessages,
    { clock: new VirtualClock(), logger, metrics },
    () => undefined,
  );
  const gone = new Error('no such socket');
  connection.down(gone);
  connection.down(gone);
  connection.up();
  connection.up();
  connection.down(gone);
  expect(lines.map(({ level, message }) => `${level} ${message.split(';', 1)[0]}`)).toEqual([
    'warn cannot connect to the Docker daemon',
    'info connected to the Docker daemon',
    'warn lost the connection to the Docker daemon',
  ]);
});

test('the status says since when a connection is down and why, and the gauge and the readers follow it', async () => {
  const clock = new VirtualClock();
  const { logger, lines } = recordingLogger();
  const [gauge, changed] = [vi.fn<Metrics['gauge']>(), vi.fn<() => void>()];
  const metrics = { ...recordingMetrics().metrics, gauge };
  const connection = new ConnectionTracker('unix:///x', engineMessages, { clock, logger, metrics }, changed);
  connection.up();
  await clock.advance(1_000);
  const sinceMs = clock.wallMs();
  for (const message of ['no such socket', 'no such socket', 'permission denied']) {
    connection.down(new Error(message));
    await clock.advance(1_000);
  }
  expect(connection.status).toMatchObject({ state: 'down', sinceMs, lastError: 'permission denied' });
  expect(gauge.mock.calls.map(([, value]) => value)).toEqual([1, 0, 0, 0]);
  expect([changed.mock.calls.length, lines.length]).toEqual([3, 3]);
});

test('an outage of the backend is logged once, even if its error changes', () => {
  const { logger, lines } = recordingLogger();
  const deps = { clock: new VirtualClock(), logger, metrics: recordingMetrics().metrics };
  const connection = new ConnectionTracker('this agent', backendMessages, deps, () => undefined);
  for (const message of ['connection refused', 'socket hang up']) connection.down(new Error(message));
  expect(lines).toMatchObject([{ level: 'warn', message: backendMessages.missing }]);
});
