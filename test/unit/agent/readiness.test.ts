import { expect, test } from 'vitest';
import { Readiness } from '../../../src/agent/readiness.ts';
import { VirtualClock } from '../../helpers/sim/virtual-clock.ts';

const stillJoining = expect.stringContaining('Still joining');

function startAgent(join: { start?: string[]; retry?: string[] }) {
  const clock = new VirtualClock();
  const statuses: string[] = [];
  let finishJoin = (): void => undefined;
  const readiness = new Readiness({
    join: { start: [], retry: [], ...join },
    joined: new Promise((resolve) => (finishJoin = resolve)),
    notify: async (status) => void statuses.push(status),
    clock,
  });
  readiness.startDeadline();
  return { clock, statuses, readiness, finishJoin };
}

test.each([{}, { start: ['a'] }, { start: ['a'], retry: ['b'] }])(
  'with the join settings %j, the agent is ready as soon as it has started',
  async (join) => {
    const { clock, statuses, readiness } = startAgent(join);
    void readiness.reportWhenJoined();
    await clock.advance(1);
    expect(statuses).toEqual(['Running']);
  },
);

test('with retry_join, readiness follows the join and is reported once', async () => {
  const { clock, statuses, readiness, finishJoin } = startAgent({ retry: ['a'] });
  void readiness.reportWhenJoined();
  await clock.advance(29_000);
  expect(statuses).toEqual([]);
  finishJoin();
  await clock.advance(1);
  expect(statuses).toEqual(['Running']);
  await clock.advance(60_000);
  expect(statuses).toEqual(['Running']);
});

test('an agent that cannot join is ready after 30 seconds, and updates its status when it joins', async () => {
  const { clock, statuses, readiness, finishJoin } = startAgent({ retry: ['a'] });
  void readiness.reportWhenJoined();
  await clock.advance(30_001);
  expect(statuses).toEqual([stillJoining]);
  finishJoin();
  await clock.advance(1);
  expect(statuses).toEqual([stillJoining, 'Running']);
});

test('the limit also applies while the start-up waits for start_join', async () => {
  const { clock, statuses } = startAgent({ start: ['a'] });
  await clock.advance(30_001);
  expect(statuses).toEqual([stillJoining]);
});
