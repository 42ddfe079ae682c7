import { expect, test } from 'vitest';
import { LocalState } from '../../../../src/agent/local/local-state.ts';
import { Timeline } from '../../../../src/agent/local/timeline.ts';
import { emptyService, type HealthCheck, type NodeService } from '../../../../src/base/model/index.ts';
import { createRecorder } from '../../../helpers/components/container-recorder.ts';
import { bytesRetainedBy } from '../../../helpers/retained-memory.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

const service = (ID: string, Meta: Readonly<Record<string, string>> = {}): NodeService => ({
  ...emptyService,
  ID,
  Service: 'web',
  Meta,
  CreateIndex: 0,
  ModifyIndex: 0,
});
const stateWith = (own: NodeService) =>
  ({ services: new Map([[own.ID, { service: own }]]), detailedChecksOf: () => [] }) as unknown as LocalState;
const noState = stateWith(service('other'));
const ofContainer = { 'portolan-engine': 'E', 'portolan-container': 'c0ffee', 'portolan-port': '80/tcp' };
const engineEvent = (Action: string, Attributes: Readonly<Record<string, string>>) => ({
  Type: 'container',
  Action,
  Actor: { ID: 'c0ffee', Attributes },
  time: 0,
  timeNano: '0',
});
const check = (Status: string, Output: string) =>
  ({ CheckID: 'c', Name: 'HTTP', Status, Output, ServiceID: 'h:shop:80', ServiceName: 'web' }) as HealthCheck;

test('the timeline records container, service and check events in order, with the container name', () => {
  const clock = new VirtualClock();
  const timeline = new Timeline(clock);
  const recorder = createRecorder(clock, { onChange: (change) => timeline.recordLedgerChange(change) });
  const web = service('h:shop:80', ofContainer);
  // Compose adds an ID prefix to the name of a container that it replaces. The timeline must remove that prefix.
  recorder.record(engineEvent('die', { name: '0123456789ab_shop', image: 'web:1', exitCode: '3' }));
  recorder.record(engineEvent('start', { name: 'shop', image: 'web:2' }));
  recorder.record(engineEvent('exec_start: true', { name: 'shop' }));
  timeline.recordLocalEvent({ kind: 'registered', service: web }, stateWith(web));
  timeline.recordLocalEvent(
    { kind: 'turned', check: check('critical', '503'), before: check('passing', '200') },
    stateWith(web),
  );
  const all = { since: 0, container: '' };
  expect(timeline.read(all).map(({ kind, container }) => [kind, container])).toEqual([
    ['ended', 'shop'],
    ['started', 'shop'],
    ['registered', 'shop'],
    ['turned', 'shop'],
  ]);
  expect(timeline.read(all)[0]).toMatchObject({ image: 'web:1', exitCode: 3 });
  expect(timeline.read(all)[3]).toMatchObject({
    from: 'passing',
    to: 'critical',
    output: '503',
    previousOutput: '200',
  });
  expect(timeline.read({ since: 0, container: 'other' })).toEqual([]);
});

test.each<[string, Partial<NodeService>, readonly object[]]>([
  ['another name', { Service: 'shop' }, [{ kind: 'moved', service: 'shop', serviceId: 'web-1' }]],
  ['another address', { Address: '10.0.0.2' }, [{ kind: 'moved', service: 'web', serviceId: 'web-1' }]],
  ['another port', { Port: 8080 }, [{ kind: 'moved', service: 'web', serviceId: 'web-1' }]],
  ['other tags', { Tags: ['blue'] }, []],
])('a service that is registered again with %s gets an event only if it has moved', (_, change, events) => {
  const clock = new VirtualClock();
  const timeline = new Timeline(clock);
  const state = new LocalState({
    clock,
    random: new SeededRandom(1),
    options: { checkUpdateIntervalMs: 0, discardCheckOutput: false },
    onDirty: () => undefined,
    onEvent: (event) => timeline.recordLocalEvent(event, noState),
  });
  state.setService({ service: service('web-1'), token: '', origin: 'api' });
  state.setService({ service: { ...service('web-1'), ...change }, token: '', origin: 'api' });
  expect(timeline.read({ since: 0, container: '' })).toMatchObject([{ kind: 'registered', service: 'web' }, ...events]);
});

test('the timeline keeps the last 2,000 events and counts all events', { tags: 'ci' }, async () => {
  const clock = new VirtualClock();
  const timeline = new Timeline(clock);
  const before = timeline.index;
  for (let id = 1; id <= 2_500; id++) {
    await clock.advance(1);
    timeline.recordLocalEvent({ kind: 'registered', service: service(`s${id}`) }, noState);
  }
  const kept = timeline.read({ since: 0, container: '' });
  expect([kept.length, kept[0]!.serviceId, kept.at(-1)!.serviceId]).toEqual([2_000, 's501', 's2500']);
  expect(timeline.index).toBe(before + 2_500);
  expect(timeline.read({ since: kept.at(-2)!.at, container: '' })).toHaveLength(1);
});

test('a registration says whether the service has a check', () => {
  const timeline = new Timeline(new VirtualClock());
  for (const id of ['plain', 'h:shop:80'])
    timeline.recordLocalEvent({ kind: 'registered', service: service(id) }, noState);
  timeline.recordLocalEvent(
    { kind: 'check-set', check: { ...check('critical', ''), hasResult: false }, before: undefined },
    noState,
  );
  expect(timeline.read({ since: 0, container: '', withChecks: true }).map(({ hasCheck }) => hasCheck)).toEqual([
    false,
    true,
  ]);
});

test('the timeline wakes a waiter on the next event', async () => {
  const timeline = new Timeline(new VirtualClock());
  const changed = timeline.changed(timeline.index, new AbortController().signal);
  timeline.recordLocalEvent({ kind: 'gone', service: service('s') }, noState);
  await changed;
  await expect(timeline.changed(timeline.index, AbortSignal.abort(new Error('left')))).rejects.toThrow('left');
});

test('added and removed checks do not displace the other events', () => {
  const timeline = new Timeline({ wallMs: () => 1 } as never);
  const service = { ID: 'web', Service: 'web' } as never;
  const check = { CheckID: 'job', Name: 'job', ServiceID: '', ServiceName: '', Status: 'passing', Output: '' } as never;
  timeline.recordLocalEvent({ kind: 'registered', service }, noState);
  for (let count = 0; count < 2_500; count++) timeline.recordLocalEvent({ kind: 'check-removed', check }, noState);
  expect(timeline.read({ since: 0, container: '' })).toMatchObject([{ kind: 'registered' }]);
  const indexes = timeline.read({ since: 0, container: '', withChecks: true }).map(({ index }) => index);
  expect([indexes.length, indexes[0], indexes[1], indexes.at(-1)]).toEqual([1_001, 1, 1_502, 2_501]);
});

test.each([
  ['outputs that are parts of long texts', 20, 'a'.repeat(1_000)],
  ['long outputs and names that are not ASCII', 4_000, '€'.repeat(1_000)],
])('the timeline holds at most 8 MB with %s', { tags: 'ci' }, async (_title, nameLength, start) => {
  const timeline = new Timeline(new VirtualClock());
  const retained = await bytesRetainedBy(() => {
    for (let count = 0; count < 2_000; count++) {
      const text = `${count}${start.repeat(20)}`;
      const failed = { ...check('critical', text), Name: text.slice(0, nameLength) };
      const before = check('passing', text.slice(1, 500));
      timeline.recordLocalEvent({ kind: 'turned', check: failed, before }, noState);
      timeline.recordLocalEvent({ kind: 'check-set', check: failed, before }, noState);
    }
  });
  expect(retained).toBeLessThan(8 * 1024 * 1024);
  expect(timeline.read({ since: 0, container: '' }).at(-1)!.output).toBe(`1999${start}`.slice(0, 1_000));
});

test('the timeline keeps 2,000 events with the longest outputs in ASCII', () => {
  const timeline = new Timeline(new VirtualClock());
  const [before, failed] = [check('passing', 'a'.repeat(4_096)), check('critical', 'b'.repeat(4_096))];
  for (let count = 0; count < 2_001; count++)
    timeline.recordLocalEvent({ kind: 'turned', check: failed, before }, noState);
  expect(timeline.read({ since: 0, container: '' })).toHaveLength(2_000);
});
