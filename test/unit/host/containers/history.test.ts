// Sends the events of Docker and Podman to the timeline, and tests the causes of exits and the restart loops in it.
import { expect, test } from 'vitest';
import { PlayedHost } from './played-host.ts';

const worker = { services: [] };
const times = (count: number, steps: string): string => Array<string>(count).fill(steps).join(', ');

test.each([
  ['a crash', 'die 3', 'crashed', 3],
  ['a crash with --rm', 'die 3, destroy', 'crashed', 3],
  ['a crash after a reload', 'kill 1, die 1', 'crashed', 1],
  ['a crash that a user cleans up', 'die 3, wait 10, stop, destroy', 'crashed', 3],
  ['a finished job', 'die 0', 'finished', 0],
  ['docker stop', 'kill 15, die 1, stop', 'stopped', 1],
  ['docker stop after its timeout', 'kill 15, wait 10, kill 9, die 137, stop', 'stopped', 137],
  ['podman stop', 'died 137, stop', 'stopped', 137],
  ['docker rm -f', 'kill 9, die 137, destroy', 'stopped', 137],
  ['docker kill', 'kill 9, die 137', 'killed', 137],
  ['a lack of memory', 'oom, die 137', 'out-of-memory', 137],
  ['a lack of memory that is reported late', 'die 137, oom', 'out-of-memory', 137],
])('the exit of %s has its cause', async (_, steps, cause, exitCode) => {
  for (const setup of [worker, {}])
    expect((await PlayedHost.play(`start, ${steps}`, setup)).lastExit).toMatchObject({ cause, exitCode });
});

test('a corrected cause wakes blocking queries', async () => {
  const host = await PlayedHost.play('start, die 137');
  const { index } = host.timeline;
  expect((await host.play('oom')).timeline.index).toBeGreaterThan(index);
});

test('a signal that does not stop the container is marked', async () => {
  const { events } = await PlayedHost.play('kill 1, kill 15, kill 3, kill 9');
  expect(events.map(({ isReload }) => isReload)).toEqual([true, undefined, undefined, undefined]);
});

test('a pause has its own events, for the readers that ask for them', async () => {
  const { events, timeline } = await PlayedHost.play('start, pause, unpause');
  expect(events.map(({ kind }) => kind)).toEqual(['started', 'paused', 'resumed']);
  expect(timeline.read({ since: 0, container: '', withChecks: true })).toHaveLength(1);
});

test('a user who stops a container between two restarts has not caused its last exit', async () => {
  const host = await PlayedHost.play(`${times(3, 'start, crash 1')}, stop`, { restartsAlways: true });
  expect([host.lastExit!.cause, host.exits[0]!.cause, host.verdict.fault]).toEqual(['crashed', 'stopped', undefined]);
});

test.each([
  ['crashes', false, 'start, die 1', 4],
  ['crashes with the longest delay of Docker', true, 'wait 60, start, die 1', 4],
  ['immediate exits with code 0 and a restart policy', true, 'start, die 0', 4],
  ['runs of a job', false, 'start, die 0', undefined],
  ['batches of a worker', true, 'start, wait 5, die 0', undefined],
  ['crashes after long runs', true, 'start, wait 600, die 1', undefined],
  ['manual starts with long pauses', false, 'wait 600, start, die 1', undefined],
  ['restarts by a user', true, 'start, kill 15, die 1, stop', undefined],
])('four %s have the right number of exits in a loop', async (_, restartsAlways, steps, exits) => {
  const { lastExit } = await PlayedHost.play(times(4, steps), { ...worker, restartsAlways });
  expect(lastExit!.restartLoop?.exits).toBe(exits);
});

test.each([
  ['com.amazonaws.ecs.task-definition-family', 3],
  ['another.label', undefined],
])('with the label %s, the containers that replace a crashed one have %s exits in a loop', async (label, exits) => {
  const labels = { [label]: 'shop', 'com.amazonaws.ecs.container-name': 'web' };
  const history = ['a', 'b', 'c'].map((name) => `as ${name}, start, die 1, wait 20`).join(', ');
  expect((await PlayedHost.play(history, { ...worker, labels })).lastExit!.restartLoop?.exits).toBe(exits);
});

test(
  'a restart loop displaces neither other events, nor its beginning, nor the end of another loop',
  { tags: 'ci' },
  async () => {
    const loop = (name: string, count: number): string => `as ${name}, ${times(count, 'start, die 1')}`;
    const history = [loop('db', 1), loop('earlier', 10), loop('worker', 1_100)].join(', ');
    const { timeline, events, lastExit } = await PlayedHost.play(history, worker);
    const read = (container: string) => timeline.read({ since: 0, container });
    expect(read('db')).toHaveLength(2);
    expect(read('earlier').at(-1)!.restartLoop?.exits).toBe(10);
    expect(lastExit!.restartLoop).toEqual({ since: read('worker')[1]!.at, exits: 1_100 });
    expect(events).toHaveLength(2 + 6 + 6 + 500);
    const indexes = events.map(({ index }) => index);
    expect(indexes).toEqual(indexes.toSorted((a, b) => a - b));
  },
);
