// Tests the conversion of task metadata to containers, and of its changes to events.
import { expect, test } from 'vitest';
import { snapshotOf } from '../../../../../src/host/environment/ecs/docker-api-conversion.ts';
import { eventsBetween } from '../../../../../src/host/environment/ecs/task-events.ts';

const Networks = [{ NetworkMode: 'awsvpc', IPv4Addresses: ['invalid', '10.5.0.7'], IPv6Addresses: ['fd00::7'] }];

/** @param web The changes to a running container, or undefined if the task has only the agent. */
function snapshotWith(web: object | undefined, task: object = {}) {
  const agent = { DockerId: 'agent', Name: 'agent', KnownStatus: 'RUNNING', Networks };
  const Containers = [agent, web && { DockerId: 'web', Name: 'web', KnownStatus: 'RUNNING', ...web }];
  return snapshotOf({ TaskARN: 'arn:task/abc', Containers, ...task }, 'agent');
}

const healthy = { Health: { status: 'HEALTHY' } };

test.each([
  [undefined, {}, ['start']],
  [undefined, { KnownStatus: 'PULLED' }, ['update']],
  [undefined, { Type: 'CNI_PAUSE' }, []],
  [{}, { RestartCount: 1 }, ['start']],
  [{}, { StartedAt: '2026-01-01T00:00:00Z' }, ['start']],
  [{}, { Health: { status: 'UNKNOWN' } }, ['health_status: starting']],
  [{}, healthy, ['health_status: healthy']],
  [healthy, { Health: { status: 'UNHEALTHY' } }, ['health_status: unhealthy']],
  [healthy, { Health: { status: 'HEALTHY', output: 'fine' } }, ['update']],
  [{}, { DesiredStatus: 'STOPPED' }, ['update']],
  [{}, undefined, ['destroy']],
])('the change from %j to %j causes the events %j', (before, after, actions) => {
  expect(eventsBetween(snapshotWith(before), snapshotWith(after), 0).map(({ Action }) => Action)).toEqual(actions);
});

test('an exit is reported with its code and time', () => {
  expect(eventsBetween(snapshotWith({}), snapshotWith({ KnownStatus: 'STOPPED', ExitCode: 0 }), 1500.5)).toMatchObject([
    { Action: 'die', Actor: { Attributes: { name: 'web', exitCode: '0' } }, timeNano: '1500000000' },
  ]);
});

test("the task's stop applies to its containers, and its first valid address of each family is used", () => {
  const { containers, identity } = snapshotWith({}, { DesiredStatus: 'STOPPED' });
  expect(containers.get('web')?.IsStopRequested).toBe(true);
  expect(identity.address).toEqual({ ipv4: '10.5.0.7', ipv6: 'fd00::7' });
});

test('a container counts as created until it runs', () => {
  const statuses = ['PULLED', 'RUNNING', 'STOPPED'].map(
    (KnownStatus) => snapshotWith({ KnownStatus }).containers.get('web')?.State?.Status,
  );
  expect(statuses).toEqual(['created', 'running', 'exited']);
});

test('a container without a status makes the response invalid instead of counting as stopped', () => {
  expect(() => snapshotWith({ KnownStatus: '' })).toThrow('no KnownStatus');
});
