// Asks every reader about a container whose port is closed, and requires one answer.
import { describe, expect, test } from 'vitest';
import { setHealthGauges } from '../../../../src/agent/health-metrics.ts';
import { findFailingServices } from '../../../../src/cli/diagnosis/failing-services.ts';
import { toJsonRows, toVerdictRows } from '../../../../src/cli/host-view/index.ts';
import { containerObstacle, serviceObstacle } from '../../../../src/cli/shared/services/obstacles.ts';
import { findingsOf, summarizeHost } from '../../../../src/views/index.ts';
import type { FakeContainerSpec } from '../../../helpers/sim/fake-engine.ts';
import { type Definition, Readers } from './readers.ts';

const server = { restart: 'always', ports: [{ target: 80 }] };
const twoPorts = { published: { '80/tcp': [{ HostPort: '8080' }], '81/tcp': [{ HostPort: '8081' }] } };
const onlyExposed = { hostConfig: { PublishAllPorts: true } };
const command = { SERVICE_CHECK_EXEC: 'probe', SERVICE_CHECK_INTERVAL: '2s' };
const healthcheck = { Test: ['CMD', 'true'] };
const open = ['0.0.0.0:80'];

async function start(listeners: string[], labels: Definition['labels'] = {}, spec: Partial<FakeContainerSpec> = {}) {
  const readers = await Readers.create({ ...server, labels }, spec);
  readers.host.listeners.set(readers.id, listeners);
  return readers;
}

async function expectAgreement(readers: Readers, state: string, isFailing: boolean): Promise<void> {
  const { states, fails } = await readers.ask();
  expect(Object.entries(states).filter(([, each]) => each !== state)).toEqual([]);
  expect(Object.entries(fails).filter(([, each]) => each !== isFailing)).toEqual([]);
}

function checkGauges({ host: { state, clock } }: Readers): Record<string, number> {
  const gauges: Record<string, number> = {};
  const gauge = (key: string[], value: number, labels: { value: string }[]): void => {
    if (key.at(-1) === 'checks') gauges[labels[0]!.value] = value;
  };
  const cluster = {
    role: { hasLeader: () => true, stats: () => ({}) },
    knownServers: {},
    certificates: { current: [] },
  };
  setHealthGauges({ metrics: { gauge }, problems: { current: [] }, clock } as never, cluster as never, { state });
  return gauges;
}

describe('an unused port', () => {
  test.each<[string, string[], Definition['labels'], Partial<FakeContainerSpec>]>([
    ['beside a working one', open, {}, twoPorts],
    ['with an alias', open, { SERVICE_81_ALIAS: 'admin' }, twoPorts],
    ['with a command of its own', open, { SERVICE_81_CHECK_EXEC: 'probe' }, twoPorts],
    ['that is only exposed', [], {}, onlyExposed],
    ['that is only exposed and has a command', [], command, onlyExposed],
  ])('%s is no failure', async (_, listeners, labels, spec) => {
    const readers = await start(listeners, labels, spec);
    expect((await readers.deploy()).word).toBe('ready');
    await readers.host.clock.advance(130_000);
    await expectAgreement(readers, 'running', false);
    expect(await readers.deployAgain()).toEqual({ succeeds: true, warning: '' });
    expect(await readers.finish(containerObstacle(readers.client, 'shop-app-1', AbortSignal.any([])))).toBeUndefined();
    expect(checkGauges(readers)).toMatchObject({ critical: 0, unused: expect.toSatisfy((number) => number > 0) });

    const host = await readers.fetchHost();
    expect(findFailingServices(host, 0)).toEqual({ summary: '', starting: '', failures: [] });
    expect(summarizeHost(host.view, true)).toMatch(/ an unused port\.$/);
    expect(toJsonRows(host.view.rows, [])).toContainEqual(expect.objectContaining({ state: 'unused' }));
    expect(JSON.stringify(toVerdictRows(host))).not.toMatch(/critical|hasNeverPassed/);
  });

  test('with a command is starting until that command has passed', async () => {
    const readers = await start(open, { SERVICE_81_CHECK_EXEC: 'probe' }, twoPorts);
    await readers.host.clock.advance(50_000);
    expect((await readers.fetchHost()).containers[0]!.verdict).toEqual({ state: 'starting', hasNeverPassed: true });
    await readers.host.clock.advance(20_000);
    expect((await readers.fetchHost()).containers[0]!.verdict).toEqual({ state: 'running' });
  });

  test('does not let a deployment accept a container whose command fails', async () => {
    const readers = await start([], command, onlyExposed);
    readers.host.engine.onExec = (_id, { argv }) =>
      argv[0] === 'grep' ? { exitCode: 0 } : { exitCode: 1, output: 'no database' };
    expect(await readers.deploy()).toMatchObject({ word: 'waiting', reason: expect.stringMatching(/: no database$/) });
    await expectAgreement(readers, 'unhealthy', true);
  });

  test('does not excuse a failing HEALTHCHECK', async () => {
    const readers = await start([], {}, { ...onlyExposed, healthcheck });
    readers.host.engine.setHealth(readers.id, 'unhealthy');
    await readers.host.clock.advance(130_000);
    await expectAgreement(readers, 'unhealthy', true);
    const { failures } = findFailingServices(await readers.fetchHost(), 0);
    expect(failures).toMatchObject([{ cause: expect.not.stringContaining('listens') }]);
    expect(checkGauges(readers)).toMatchObject({ critical: 1, unused: 1 });
  });

  test('is the reason why its own name does not resolve, and keeps a wait for that name going', async () => {
    const readers = await start(open, {}, twoPorts);
    await readers.host.clock.advance(10_000);
    const report = await readers.report();
    const instances = readers.instances();
    const unused = instances.filter(({ Service }) => Service.Port === 8081);
    expect(findingsOf(instances, [report], 0)).toEqual([]);
    expect(findingsOf(unused, [report], 0)).toMatchObject([
      { code: 'port_unused', severity: 'critical', cause: expect.stringContaining('listens on port 81') },
    ]);
    expect(serviceObstacle('app-81', unused, 1)).toContain('the check "Unused port" is critical');
  });
});

describe.each([
  ['no check', {}],
  ['a command', command],
  ['an alias', { SERVICE_ALIAS: 'other' }],
])('a container with %s', (_, labels) => {
  test('is starting until its port opens, and then works', async () => {
    const readers = await start([], labels);
    await readers.host.clock.advance(30_000);
    const { states, fails } = await readers.ask();
    expect(new Set(Object.values(states))).toEqual(new Set(['starting']));
    expect(fails).toMatchObject({ psSummary: false, ui: false, metric: false });
    expect(findFailingServices(await readers.fetchHost(), 0)).toMatchObject({
      summary: '',
      starting: expect.stringMatching(/starting\.$/),
    });
    const { clock, listeners } = readers.host;
    clock.after(15_000, () => listeners.set(readers.id, open));
    expect((await readers.deploy()).word).toBe('ready');
    expect(listeners.get(readers.id)).toBe(open);
    await expectAgreement(readers, 'running', false);
    expect((await readers.fetchHost()).containers[0]!.verdict).toEqual({ state: 'running' });
  });

  test('fails if it listens only on loopback, with the cause and a remedy', async () => {
    const readers = await start(['127.0.0.1:80'], labels);
    const cause = expect.stringContaining('only at 127.0.0.1');
    expect(await readers.deploy()).toMatchObject({ word: 'waiting', reason: cause });
    await readers.host.clock.advance(10_000);
    await expectAgreement(readers, 'unhealthy', true);
    const finding = {
      cause,
      remedy: expect.stringMatching(/0\.0\.0\.0:80.*SERVICE_80_CHECK_TCP=false.*SERVICE_IGNORE/),
    };
    expect(findFailingServices(await readers.fetchHost(), 0).failures).toMatchObject([finding]);
    const findings = findingsOf(readers.instances(), [await readers.report()], readers.host.clock.wallMs());
    expect(findings).toMatchObject(readers.instances().map(() => finding));
  });
});

test('a closed port is no failure while the HEALTHCHECK is starting, even after a minute', async () => {
  const readers = await start([], {}, { healthcheck });
  await readers.host.clock.advance(130_000);
  const { states, fails } = await readers.ask();
  expect([states.ps, fails]).toMatchObject(['starting', { psSummary: false, ui: false, metric: false }]);
});
