import { describe, expect, test } from 'vitest';
import { SignalHandler, type SignalPolicy, signalPolicyOf } from '../../../src/agent/signals.ts';
import { silentLogger } from '../../helpers/logger.ts';
import { VirtualClock } from '../../helpers/sim/virtual-clock.ts';

const client: SignalPolicy = { skipLeaveOnInterrupt: false, leaveOnTerminate: true, exitZeroOn: [] };
const server: SignalPolicy = { skipLeaveOnInterrupt: true, leaveOnTerminate: false, exitZeroOn: [] };

function setUp(policy: SignalPolicy, leaveMs = 0) {
  const clock = new VirtualClock();
  const actionsTaken: string[] = [];
  const handler = new SignalHandler({
    logger: silentLogger,
    clock,
    policy,
    actions: {
      reload: async () => void actionsTaken.push('reload'),
      leave: () =>
        new Promise((resolve) => {
          actionsTaken.push('leave');
          clock.after(leaveMs, resolve);
        }),
      exit: (code) => void actionsTaken.push(`exit ${code}`),
      abort: (code) => void actionsTaken.push(`abort ${code}`),
    },
  });
  return { clock, actionsTaken, handler };
}

describe('signals', () => {
  test.each([
    ['client', 'SIGINT', client, ['leave', 'exit 0']],
    ['client', 'SIGTERM', client, ['leave', 'exit 0']],
    ['server', 'SIGINT', server, ['exit 1']],
    ['server', 'SIGTERM', server, ['exit 1']],
  ] as const)('a %s applies its leave policy on %s', async (_role, signal, policy, expected) => {
    const { clock, actionsTaken, handler } = setUp(policy);
    handler.end(signal);
    await clock.advance(1);
    expect(actionsTaken).toEqual(expected);
  });

  test.each([
    [undefined, 'SIGTERM', false, 1],
    ['never', 'SIGTERM', false, 1],
    ['yes', 'SIGTERM', false, 1],
    ['always', 'SIGTERM', true, 0],
    ['always', 'SIGINT', false, 0],
    ['unless-configured', 'SIGTERM', false, 0],
    ['unless-configured', 'SIGTERM', true, 1],
    ['unless-configured', 'SIGINT', false, 1],
  ] as const)(
    'PORTOLAN_EXIT_ZERO_ON_STOP=%s and %s, with leave_on_terminate set: %s, give the exit code %i',
    (value, signal, isLeaveOnTerminateSet, code) => {
      const variables = { PORTOLAN_EXIT_ZERO_ON_STOP: value };
      const { actionsTaken, handler } = setUp(
        signalPolicyOf({ ...server, isLeaveOnTerminateSet }, variables, silentLogger),
      );
      handler.end(signal);
      expect(actionsTaken).toEqual([`exit ${code}`]);
    },
  );

  test('a second signal during the leave exits at once', () => {
    const { actionsTaken, handler } = setUp(client, 5_000);
    handler.end('SIGTERM');
    handler.end('SIGTERM');
    expect(actionsTaken).toEqual(['leave', 'exit 1']);
  });

  test.each([
    ['a server', server, ['exit 1', 'abort 1']],
    ['a leaving client', client, ['leave', 'exit 1', 'abort 1']],
  ])('%s exits immediately on a signal during shutdown', (_, policy, expected) => {
    const { actionsTaken, handler } = setUp(policy, 5_000);
    for (let signals = 0; signals < expected.length; signals++) handler.end('SIGTERM');
    expect(actionsTaken).toEqual(expected);
  });

  test('if the leave after SIGTERM hangs, the agent exits with code 1 after 15 s', async () => {
    const { clock, actionsTaken, handler } = setUp(client, 60_000);
    handler.end('SIGTERM');
    await clock.advance(14_999);
    expect(actionsTaken).toEqual(['leave']);
    await clock.advance(1);
    expect(actionsTaken).toEqual(['leave', 'exit 1']);
  });

  test('a leave requested through the API has no timeout', async () => {
    const { clock, actionsTaken, handler } = setUp(server, 60_000);
    handler.leave();
    await clock.advance(60_000);
    expect(actionsTaken).toEqual(['leave', 'exit 0']);
  });

  test('SIGHUP reloads the configuration', () => {
    const { actionsTaken, handler } = setUp(server);
    handler.hangup();
    expect(actionsTaken).toEqual(['reload']);
  });
});
