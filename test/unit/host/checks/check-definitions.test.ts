// Tests how the fields of a definition reach the running check, and what happens when the definition changes.
import { createServer } from 'node:http';
import { type AddressInfo, createServer as createTcpServer } from 'node:net';
import { expect, test, vi } from 'vitest';
import type { ProcessResult } from '../../../../src/base/interfaces/index.ts';
import type { CheckDefinition } from '../../../../src/base/model/index.ts';
import type { AliasResult } from '../../../../src/host/checks/alias.ts';
import { CheckManager, type CheckTls } from '../../../../src/host/checks/index.ts';
import { recordingLogger } from '../../../helpers/logger.ts';
import { silentMetrics } from '../../../helpers/metrics.ts';
import { listenUntilTestEnds, serveBytes } from '../../../helpers/mock-targets.ts';
import { FakeEngine } from '../../../helpers/sim/fake-engine.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';
import { simulateChecks, startingAs } from './simulated-checks.ts';

const eager = { status: 'critical', output: '', firstRun: { reason: 'container' } as const };
const intervalMs = 60_000;

function setUp(result: Partial<ProcessResult> = {}) {
  const clock = new VirtualClock();
  const { logger, lines } = recordingLogger();
  const statuses: string[] = [];
  const timeoutsMs: number[] = [];
  const watches = new Map<string, (view: AliasResult) => void>();
  const checks = new CheckManager({
    clock,
    logger,
    random: new SeededRandom(1),
    metrics: silentMetrics,
    engines: [],
    processRunner: {
      async run(_argv, { timeoutMs, onTimeout }) {
        timeoutsMs.push(timeoutMs);
        const output = Buffer.from('active');
        if (result.timedOut === true) onTimeout?.(output);
        return { exitCode: 0, signal: null, output, outputBytesTotal: output.length, timedOut: false, ...result };
      },
    },
    aliasSource: {
      local: () => ({ hasService: () => true, checks: () => [] }),
      onLocalChange: () => () => undefined,
      watchNode(_node, onView, token) {
        watches.set(token, onView);
        return () => watches.delete(token);
      },
    },
    onStatus: (_id, status, output) => statuses.push(`${status}: ${output}`),
  });
  return { clock, checks, lines, statuses, timeoutsMs, watches };
}

test.each<CheckDefinition>([{ ttlMs: 1000 }, { aliasService: 'web' }, { scriptArgs: ['x'], intervalMs }])(
  'the check %j starts again after its removal, and stops when it is replaced',
  (definition) => {
    const { clock, checks } = setUp();
    checks.add('c', definition, eager);
    checks.remove('c');
    checks.add('c', definition, eager);
    expect(clock.pendingTimers).toBe(1);
    checks.add('c', {}, eager);
    expect([clock.pendingTimers, checks.ttlExpiresAt('c')]).toEqual([0, undefined]);
    checks.remove('c');
  },
);

test('a new token restarts only an alias check of another node', async () => {
  const { clock, checks, watches } = setUp();
  const startMs = clock.wallMs();
  for (const token of ['old', 'new']) {
    checks.add('alias', { aliasNode: 'other' }, { ...eager, token });
    checks.add('ttl', { ttlMs: 1000, token, notes: token }, { ...eager, token });
    await clock.advance(100);
  }
  expect([...watches.keys()]).toEqual(['new']);
  expect(checks.ttlExpiresAt('ttl')).toBe(startMs + 1000);
});

test('an alias check reports a new reason for the same status', async () => {
  const { clock, checks, watches, statuses, lines } = setUp();
  checks.add('c', { aliasNode: 'other' }, eager);
  for (const view of [null, { denial: 'denied' }]) {
    watches.get('')!(view);
    await clock.advance(1);
  }
  expect(statuses).toEqual([expect.stringContaining('could not be found'), expect.stringContaining('denied')]);
  expect(lines).toHaveLength(1);
});

test('a TTL check that had expired before a restart does not quote or log that again', async () => {
  const { clock, checks, statuses, lines } = setUp();
  checks.add(
    'c',
    { ttlMs: 1000 },
    { status: 'critical', output: 'TTL expired', firstRun: { reason: 'restored' } as const },
  );
  await clock.advance(1000);
  expect([statuses, lines]).toEqual([['critical: TTL expired'], []]);
});

test("the second failure of a new container's TTL check is logged", () => {
  const { checks, lines } = setUp();
  checks.add('c', { ttlMs: 1000 }, eager);
  for (const output of ['starting', 'unhealthy']) checks.updateTtl('c', 'critical', output);
  expect(lines).toEqual(['WARN Check is now critical check=c output=unhealthy']);
});

test('definitions whose fields have another order share their command', async () => {
  const { clock, checks, timeoutsMs, statuses } = setUp();
  checks.add('a', { scriptArgs: ['x'], intervalMs }, { ...eager, container: 'web' });
  checks.add('b', { intervalMs, scriptArgs: ['x'] }, { ...eager, container: 'web' });
  await clock.advance(1);
  expect([timeoutsMs.length, statuses.length]).toEqual([1, 2]);
});

test("a script's timeouts count towards failures_before_critical", async () => {
  const { clock, checks, statuses, timeoutsMs } = setUp({ timedOut: true });
  checks.add(
    'c',
    { scriptArgs: ['x'], failuresBeforeCritical: 3, intervalMs },
    { status: 'passing', output: '', firstRun: { reason: 'restored' } as const },
  );
  await clock.advanceUntil(() => statuses.length > 0, 3 * intervalMs);
  expect([timeoutsMs.length, statuses]).toEqual([3, [expect.stringMatching(/^critical.*Timed out/)]]);
});

test.each<[CheckDefinition, Partial<ProcessResult>, string]>([
  [{ scriptArgs: ['x'] }, { timedOut: true }, 'Timed out (30s)'],
  [{ scriptArgs: ['x'], failuresBeforeCritical: 3 }, { startError: 'not found' }, 'not found'],
  [{ osService: 'x' }, { timedOut: true }, 'timed out after 30000 ms'],
  [{ osService: 'x' }, { startError: 'not found' }, 'with systemctl: not found'],
])('the passing check %j is critical at once after %j', async (definition, result, text) => {
  const { clock, checks, statuses } = setUp(result);
  checks.add(
    'c',
    { ...definition, intervalMs },
    { status: 'passing', output: '', firstRun: { reason: 'restored' } as const },
  );
  await clock.advance(1);
  expect(statuses).toEqual([expect.stringMatching(/^critical/)]);
  expect(statuses[0]).toContain(text);
});

test.each<[string, (target: string) => CheckDefinition, RegExp, isFromLabels?: boolean]>([
  [
    'follows redirects with GET by default',
    (target) => ({ http: `http://${target}/`, method: '' }),
    /^passing.*Output: GET none $/,
  ],
  [
    'sends its method, headers and body',
    (target) => ({ http: `http://${target}/`, method: 'PUT', header: { From: ['me'] }, body: 'hi' }),
    /Output: PUT me hi$/,
  ],
  ['can disable redirects', (target) => ({ http: `http://${target}/`, disableRedirects: true }), /^critical.*307/],
  ['uses plain TCP by default', (tcp) => ({ tcp }), /^passing: TCP connect/],
  ['can require TLS', (tcp) => ({ tcp, tcpUseTls: true, tlsSkipVerify: true }), /^critical/],
  ['from labels stays on its host', (target) => ({ http: `http://${target}/away` }), /was not followed/, true],
  // The resolver treats the abbreviated address as a name, and needs no DNS query for it.
  ['may resolve to loopback', (target) => ({ tcp: target.replace('.0.0', '') }), /^passing/],
  [
    'from labels may not resolve to loopback',
    (target) => ({ tcp: target.replace('.0.0', '') }),
    /may not connect/,
    true,
  ],
  [
    'from labels may resolve to loopback if its definition allows it',
    (target) => ({ tcp: target.replace('.0.0', ''), mayResolveToLoopback: true }),
    /^passing/,
    true,
  ],
])('a network check %s', async (_title, definitionOf, expected, isFromLabels = false) => {
  const server = createServer((request, response) => {
    const origin = request.url === '/away' ? `http://localhost:${request.socket.localPort}` : '';
    response.writeHead(request.url === '/echo' ? 200 : 307, { location: `${origin}/echo` });
    response.write(`${request.method} ${request.headers.from ?? 'none'} `);
    request.pipe(response);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { clock, checks, statuses } = setUp();
  try {
    checks.add(
      'c',
      { ...definitionOf(`127.0.0.1:${(server.address() as AddressInfo).port}`), intervalMs },
      { ...eager, isFromLabels },
    );
    await clock.advance(1);
    await vi.waitFor(() => expect(statuses).toHaveLength(1), { interval: 1, timeout: 30_000 });
    expect(statuses[0]).toMatch(expected);
  } finally {
    server.close();
    await checks.stop();
  }
});

test("a container's check asks Docker whether its port has a proxy, and reads the container's sockets", async () => {
  const port = await listenUntilTestEnds(createTcpServer((socket) => socket.end()));
  const engine = new FakeEngine({ clock: new VirtualClock() });
  const container = engine.run({ name: 'web', published: { '80/tcp': [{ HostPort: String(port) }] } });
  engine.onExec = () => ({ output: 'sl local_address\n' });
  const { clock, checks, outputs } = simulateChecks(undefined, { engines: [engine] });
  const definition = { tcp: `127.0.0.1:${port}`, intervalMs };
  checks.add('new', definition, { ...eager, container, isFromLabels: true });
  checks.add('restored', definition, {
    ...startingAs({ reason: 'restored' }, 'passing'),
    container,
    isFromLabels: true,
  });
  checks.add('from the API', definition, { ...eager, container });
  await clock.advance(0);
  await vi.waitFor(() => expect(outputs).toHaveLength(3), { interval: 1, timeout: 30_000 });
  expect(outputs.toSorted()).toEqual([
    expect.stringMatching(/Docker's proxy closed the connection, .* port 80$/),
    expect.stringMatching(/Success$/),
    expect.stringMatching(/Success\nThis check may reach only Docker's proxy/),
  ]);
});

test.each<[string, CheckTls | undefined]>([
  ["the agent's TLS settings", { cert: 'not a certificate' }],
  ['the defaults without them', undefined],
])('a check with TLS uses %s', async (_title, tls) => {
  const port = await serveBytes((socket) => socket.end('no TLS here'));
  const { clock, checks, outputs } = simulateChecks(undefined, { options: tls ? { tls } : {} });
  checks.add('c', { tcp: `127.0.0.1:${port}`, tcpUseTls: true, tlsSkipVerify: true, intervalMs }, eager);
  await clock.advance(0);
  await vi.waitFor(() => expect(outputs).toHaveLength(1), { interval: 1, timeout: 30_000 });
  expect(outputs[0]).toMatch(tls ? /no start line/ : /does not look like a TLS handshake/);
});

test("a label's command shares no run with the same command from a file or the API, for which exit code 1 is a warning", async () => {
  const { clock, checks, statuses } = simulateChecks(() => ({ exitCode: 1 }));
  const definition = { dockerContainerId: 'c1', scriptArgs: ['probe'], intervalMs };
  const initial = { ...startingAs({ reason: 'restored' }, 'warning'), container: 'c1' };
  checks.add('label', definition, { ...initial, isFromLabels: true });
  checks.add('api', definition, initial);
  checks.add('script', { scriptArgs: ['probe'], intervalMs }, { ...initial, isFromLabels: true });
  await clock.advance(intervalMs);
  expect(new Set(statuses)).toEqual(new Set(['label critical', 'api warning', 'script warning']));
});
