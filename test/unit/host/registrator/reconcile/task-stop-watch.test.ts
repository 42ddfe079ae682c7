import { expect, test } from 'vitest';
import { TaskStopWatch } from '../../../../../src/host/registrator/reconcile/task-stop-watch.ts';
import { inspectOf } from '../../../../helpers/components/registrator.ts';
import { recordingLogger } from '../../../../helpers/logger.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';

const labels = { 'com.amazonaws.ecs.task-arn': 'arn' };
const task = inspectOf({ labels });

function setUp(...stoppingIds: string[]) {
  const clock = new VirtualClock();
  const { logger, lines } = recordingLogger();
  const stop = new AbortController();
  const notified: string[] = [];
  const ecsAgent = {
    isDown: false,
    zone: () => Promise.resolve(undefined),
    taskAddress: async () => undefined,
    async stoppingContainers() {
      if (this.isDown) throw new Error('refused');
      return new Set(stoppingIds);
    },
  };
  const watch = new TaskStopWatch({
    ecsAgent,
    clock,
    logger,
    stopping: stop.signal,
    onTaskStop: (id) => notified.push(id),
  });
  return { clock, lines, stop, notified, ecsAgent, watch, stoppingIds };
}

test('a stop is reported once, and only for a watched container of that task', async () => {
  const { clock, watch, notified, stoppingIds } = setUp();
  expect([await watch.observe('a', task), await watch.observe('b', task)]).toEqual([false, false]);
  stoppingIds.push('a', 'unknown');
  await clock.advance(3000);
  expect(notified).toEqual(['a']);
});

test('an outage of the ECS agent keeps the last result, and its start and end are logged once', async () => {
  const { clock, watch, ecsAgent, lines } = setUp('a');
  expect(await watch.observe('a', task)).toBe(true);
  ecsAgent.isDown = true;
  await clock.advance(3000);
  expect(await watch.observe('a', task)).toBe(true);
  ecsAgent.isDown = false;
  await clock.advance(3000);
  expect(lines).toEqual([expect.stringContaining('WARN cannot reach'), 'INFO connected to the ECS agent']);
});

test('polling runs only while a task is running, and ends with the registrator', async () => {
  const { clock, watch, stop } = setUp();
  await watch.observe('plain', inspectOf({}));
  expect(await watch.observe('sidecar', { ...task, IsStopRequested: true })).toBe(true);
  await watch.observe('a', task);
  await watch.observe('a', inspectOf({ labels, running: false }));
  await clock.advance(1000);
  expect(clock.pendingTimers).toBe(0);
  await watch.observe('b', task);
  expect(clock.pendingTimers).toBe(1);
  stop.abort();
  expect(clock.pendingTimers).toBe(0);
});

test('a request that the shutdown interrupts causes no warning and no further poll', async () => {
  const { clock, watch, stop, ecsAgent, lines } = setUp();
  ecsAgent.isDown = true;
  const observed = watch.observe('a', task);
  stop.abort();
  await observed;
  expect([lines, clock.pendingTimers]).toEqual([[], 0]);
});

test('a registrator without an ECS agent does not warn about it', async () => {
  const { logger, lines } = recordingLogger();
  const stopping = new AbortController().signal;
  const watch = new TaskStopWatch({ clock: new VirtualClock(), logger, stopping, onTaskStop: () => {} });
  expect([await watch.observe('a', task), lines]).toEqual([false, []]);
});
