// The mirror of a HEALTHCHECK while Docker gives no result.
import { describe, expect, test, vi } from 'vitest';
import { EngineError, type ProcessState, sleep } from '../../../../../src/base/interfaces/index.ts';
import { host } from './simulated-host.ts';

async function setUp(state: ProcessState = 'running') {
  const made = await host();
  const processStateOf = vi.fn(async () => state);
  Object.assign(made.engine, { processStateOf });
  const container = made.run('web', { healthcheck: { Test: ['CMD', 'true'] } });
  made.engine.setHealth(container, 'healthy', 'fine');
  await made.settle();
  const mirror = () => {
    const { status, output } = made.check(made.ids[0]!, 'health')!;
    const caveat = made.backend.details.get(`service:${made.ids[0]!}:health`)?.caveat;
    return { status, caveat, cause: output.split('\n')[0] };
  };
  /** As during `docker cp`, only the requests for this container fail. */
  const lock = () =>
    vi.spyOn(made.engine, 'inspectContainer').mockRejectedValue(new EngineError('no response', undefined));
  return { made, container, processStateOf, mirror, lock };
}

const verified = { status: 'passing', caveat: undefined, cause: 'healthy' };
const failed = { status: 'critical', caveat: undefined, cause: expect.stringContaining('process has ended') };

describe.each(['running', 'unknown'] as const)('with a process whose state is %s', (state) => {
  test('a mirror says when an outage began, and keeps its status beyond its TTL', async () => {
    const { made, mirror } = await setUp(state);
    const sinceMs = made.clock.wallMs();
    made.engine.down();
    await made.settle(90 * 60_000);
    expect(mirror()).toEqual({ ...verified, caveat: { kind: 'unverified', sinceMs } });
    made.engine.up();
    await made.settle(60_000);
    expect(mirror()).toEqual(verified);
  });

  test('a mirror is unverified while its container is locked', async () => {
    const { made, mirror, lock } = await setUp(state);
    const locked = lock();
    await made.settle(75_000);
    expect(mirror()).toMatchObject({ status: 'passing', caveat: { kind: 'unverified' } });
    locked.mockRestore();
    await made.settle(75_000);
    expect(mirror()).toEqual(verified);
  });
});

test.each(['has stopped', 'hangs unnoticed'])('a mirror fails if its process ends and the daemon %s', async (how) => {
  const { made, mirror, processStateOf, lock } = await setUp();
  if (how === 'has stopped') made.engine.down();
  else lock();
  processStateOf.mockResolvedValue('ended');
  await made.settle(11_000);
  expect(mirror()).toEqual(failed);
});

test('a failed mirror passes again when Docker reports a healthy container', async () => {
  const { made, mirror, processStateOf } = await setUp();
  made.engine.down();
  processStateOf.mockResolvedValue('ended');
  await made.settle(11_000);
  processStateOf.mockResolvedValue('running');
  made.engine.up();
  await made.settle(60_000);
  expect(mirror()).toEqual(verified);
});

test('one look at an ended process changes nothing, because Docker may be restarting the container', async () => {
  const { made, mirror, processStateOf } = await setUp();
  processStateOf.mockResolvedValueOnce('ended');
  await made.settle(20_000);
  expect(mirror()).toEqual(verified);
});

test('a mirror does not fail at the first look at an ended process, while Docker has yet to answer', async () => {
  const { made, mirror, processStateOf, lock } = await setUp();
  lock();
  processStateOf.mockResolvedValueOnce('ended');
  const statuses = new Set<string>();
  for (let second = 0; second < 20; second++) {
    await made.settle(1_000);
    statuses.add(mirror().status);
  }
  expect([...statuses]).toEqual(['passing']);
});

test('an agent that cannot see the process does not keep looking for it', async () => {
  const { made, processStateOf } = await setUp('unknown');
  await made.settle(45_000);
  expect(processStateOf).toHaveBeenCalledOnce();
});

test('Docker is asked before a mirror fails, and its answer prevails', async () => {
  const { made, mirror, processStateOf } = await setUp();
  const inspections = made.engine.requestCount('inspect');
  processStateOf.mockImplementation(async () =>
    made.engine.requestCount('inspect') > inspections ? 'unknown' : 'ended',
  );
  await made.settle(20_000);
  expect(mirror()).toEqual(verified);
});

test('a mirror fails if its process ends long after the last event, and the daemon hangs', async () => {
  const { made, mirror, processStateOf } = await setUp();
  await made.settle(20_000);
  made.engine.latencyMs = 20_000;
  processStateOf.mockResolvedValue('ended');
  await made.settle(11_000);
  expect(mirror()).toEqual(failed);
  made.engine.latencyMs = 1;
  await made.settle(30_000);
});

test.each([
  ['healthy', 'running', 1],
  ['healthy', 'ended', 2],
  ['unhealthy', 'running', 0],
  ['unhealthy', 'ended', 0],
] as const)('during an outage, a %s mirror whose process is %s is written %i times', async (health, state, count) => {
  const { made, container, processStateOf } = await setUp();
  made.engine.setHealth(container, health);
  await made.settle();
  made.engine.down();
  processStateOf.mockResolvedValue(state);
  made.backend.log.length = 0;
  await made.settle(30_000);
  expect(made.backend.writes).toHaveLength(count);
});

test('a registrator that has stopped does not look at processes', async () => {
  const { made, processStateOf } = await setUp();
  await made.registrator.stop('leave-services');
  await made.settle(20_000);
  expect(processStateOf).not.toHaveBeenCalled();
});

test('a mirror does not fail at the first look at an ended process that earlier looks have found running', async () => {
  const { made, mirror, processStateOf, lock } = await setUp();
  await made.settle(6_000);
  lock();
  processStateOf.mockResolvedValue('ended');
  await made.settle(5_000);
  expect(mirror().status).toBe('passing');
});

test('a container that starts during a look is included in the next one', async () => {
  const { made, processStateOf } = await setUp('unknown');
  processStateOf.mockImplementationOnce(async () => {
    made.run('late', { healthcheck: { Test: ['CMD', 'true'] } });
    await sleep(made.clock, 100);
    return 'unknown';
  });
  await made.settle(11_000);
  expect(processStateOf).toHaveBeenCalledTimes(3);
});

test('a registrator that stops during a look leaves no timer that would delay the exit', async () => {
  const { made, processStateOf } = await setUp();
  processStateOf.mockImplementationOnce(async () => {
    await made.registrator.stop('leave-services');
    return 'running';
  });
  await made.settle(6_000);
  expect(made.clock.pendingTimers).toBe(0);
});

test('the process of a container that is known to have exited is not looked for', async () => {
  const made = await host({ deregister: { kind: 'never' } });
  const processStateOf = vi.fn(async () => 'ended');
  Object.assign(made.engine, { processStateOf });
  const container = made.run('web', { healthcheck: { Test: ['CMD', 'true'] } });
  await made.settle();
  made.engine.die(container, 1);
  await made.settle(6_000);
  expect(processStateOf).not.toHaveBeenCalled();
});
