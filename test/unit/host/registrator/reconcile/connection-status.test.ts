import { expect, test } from 'vitest';
import { engineMessages, ConnectionTracker } from '../../../../../src/host/registrator/reconcile/connection-status.ts';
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
