import { expect, test } from 'vitest';
import { asRestarted, withRestoredHealth } from '../../../../../src/host/registrator/engine/inferred-state.ts';
import { inspectOf } from '../../../../helpers/components/registrator.ts';

const [earlier, StartedAt, later] = ['2026-01-01T00:00:00Z', '2026-01-01T00:01:00Z', '2026-01-01T00:02:00Z'] as const;

test.each([
  [[0, 1, 1], later, 0, 'healthy'],
  [[0, 1, 1, 1], later, 0, 'starting'],
  [[0, 1, 1, 1], later, 4, 'healthy'],
  [[0], earlier, 0, 'starting'],
])('after a daemon restart, the exit codes %j from %s with %i retries mean %s', (codes, Start, Retries, expected) => {
  const State = { StartedAt, Health: { Status: 'starting', Log: codes.map((ExitCode) => ({ Start, ExitCode })) } };
  expect(withRestoredHealth({ Id: 'id', State, Config: { Healthcheck: { Retries } } }).State?.Health?.Status).toBe(
    expected,
  );
});

test.each([
  ['starting', StartedAt, 'healthy'],
  ['starting', earlier, 'starting'],
  ['unhealthy', StartedAt, 'unhealthy'],
])('a container that is %s and was healthy in the run from %s counts as %s', (Status, run, expected) => {
  const before = { StartedAt: run, Health: { Status: 'healthy' } };
  expect(withRestoredHealth({ Id: 'id', State: { StartedAt, Health: { Status } } }, before).State?.Health?.Status).toBe(
    expected,
  );
});

function restartedWith(HostPort: string) {
  const requested = {
    '80/tcp': [
      { HostIp: '', HostPort },
      { HostIp: '10.0.0.5', HostPort: '81' },
    ],
  };
  return asRestarted({
    ...inspectOf({ expose: ['90'], requested, runtime: {} }),
    State: { Running: true, Restarting: true },
  });
}

test('a restarting container is expected on its fixed host ports', () => {
  expect(restartedWith('80')).toMatchObject({
    State: { Restarting: false },
    NetworkSettings: {
      Ports: {
        '90/tcp': null,
        '80/tcp': [
          { HostIp: '0.0.0.0', HostPort: '80' },
          { HostIp: '10.0.0.5', HostPort: '81' },
        ],
      },
    },
  });
});

test.each(['', '0', '8000-8009'])('the next ports are unknown if one host port is "%s"', (port) => {
  expect(restartedWith(port)).toBeUndefined();
});
