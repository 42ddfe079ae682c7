// A container's check on an agent whose bridge cannot reach published ports. `engine/bridged-agent` has the real network.
import { expect, onTestFinished, test, vi } from 'vitest';
import { listenersIn } from '../../../../../src/base/lib/index.ts';
import type { CheckDefinition } from '../../../../../src/base/model/index.ts';
import { createRunner } from '../../../../../src/host/checks/create-runner.ts';
import { withListenerFallback } from '../../../../../src/host/checks/proxy/blocked-port.ts';
import type { ContainerSockets, Route } from '../../../../../src/host/checks/proxy/container-sockets.ts';
import type { CheckResult } from '../../../../../src/host/checks/runner.ts';
import { LookupScheduler } from '../../../../../src/host/resolver/lookup-scheduler.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';
import { once } from '../runners/run-once.ts';

const tableWith = (queue: number, address = '00000000'): string =>
  `   0: ${address}:0050 00000000:0000 0A 00000000:0000000${queue} 00:00000000`;
const unanswered = { status: 'critical', output: 'i/o timeout', connectFailure: 'unreachable' } as const;

interface Run {
  readonly result?: CheckResult;
  readonly route?: Route | 'error';
  /** It is null if the table cannot be read. */
  readonly table?: string | null;
}

function socketsOf(current: () => Run): ContainerSockets {
  const sockets: Partial<ContainerSockets> = {
    async findRoute() {
      const { route = { containerPort: 80 } } = current();
      if (route === 'error') throw new Error('Docker is down');
      return route;
    },
    tableOf() {
      const { table = tableWith(0) } = current();
      const listeners = Promise.resolve(table === null ? undefined : listenersIn(table));
      return { requestedMs: 0, listeners, mayBeRedirected: async () => false };
    },
  };
  return sockets as ContainerSockets;
}

test.each<[string, readonly Run[], string]>([
  ['follows the listener', [{ table: '' }, {}, { table: '' }], 'critical passing critical'],
  ['fails for a listener on loopback', [{ table: tableWith(0, '0100007F') }], 'critical'],
  ['fails for a server that may hang with a full queue', [{ table: tableWith(6) }], 'critical'],
  ['passes for a server that becomes busy', [{}, { table: tableWith(6) }], 'passing passing'],
  ['fails if it has connected before', [{ result: { status: 'passing', output: '' } }, {}], 'passing critical'],
  ['fails with any other error', [{}, { result: { status: 'critical', output: '500' } }], 'passing critical'],
  ['fails for a stopped container', [{}, { route: 'stopped' }], 'passing critical'],
  ['fails if its target is no published port', [{ route: 'direct' }], 'critical'],
  ['fails without evidence', [{ table: null }, { route: 'error' }], 'critical critical'],
  ['keeps passing while Docker is down', [{}, { table: null }, { route: 'error' }], 'passing passing passing'],
])('a check that cannot connect %s', async (_title, runs, expected) => {
  let current: Run = {};
  const runner = withListenerFallback(
    { run: async (report) => report(current.result ?? unanswered) },
    {
      container: 'web',
      target: { protocol: 'tcp', host: '192.0.2.1', port: 8080 },
      sockets: socketsOf(() => current),
      clock: new VirtualClock(),
    },
  );
  const statuses: string[] = [];
  for (current of runs) statuses.push((await once(runner)).status);
  expect(statuses.join(' ')).toBe(expected);
});

test.each<CheckDefinition>([{ http: 'http://web.test/' }, { tcp: 'web.test:80' }, { grpc: 'web.test:80' }])(
  "the check %j has this fallback only if it is a label's, and the agent is on a bridge",
  async (definition) => {
    const error = Object.assign(new Error('EHOSTUNREACH'), { code: 'EHOSTUNREACH' });
    const lookup = vi.spyOn(LookupScheduler.prototype, 'resolve').mockRejectedValue(error);
    onTestFinished(() => lookup.mockRestore());
    const resultOf = (isFromLabels: boolean, isOnBridge: boolean): Promise<CheckResult> => {
      const check = { timeoutMs: 1000, outputBytesMax: 100, initialStatus: 'critical', container: 'web', isFromLabels };
      const bridge = isOnBridge ? { hostAddresses: () => [] } : undefined;
      const deps = { clock: new VirtualClock(), processRunner: undefined as never, engines: [], tls: {}, bridge };
      const sockets = socketsOf(() => ({}));
      return once(createRunner({ ...check, definition: { ...definition, intervalMs: 1000 } }, { ...deps, sockets })!);
    };
    expect(await resultOf(true, true)).toMatchObject({ status: 'passing', caveat: { kind: 'listener' } });
    expect([(await resultOf(false, true)).status, (await resultOf(true, false)).status]).toEqual([
      'critical',
      'critical',
    ]);
  },
);
