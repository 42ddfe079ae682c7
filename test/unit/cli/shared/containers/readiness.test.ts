// Tests the wait for a new container beside an agent that responds slowly.
import { expect, test } from 'vitest';
import type { AgentClient } from '../../../../../src/api-client/index.ts';
import { sleep } from '../../../../../src/base/interfaces/index.ts';
import { awaitReadiness, type Readiness } from '../../../../../src/cli/shared/containers/readiness.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';

const stableMs = 5000;
/** The script passes this timeout, and repeats the command until its own has passed. */
const timeoutMs = 2000;

/** Waits for a container without services. Each response shows the state at the time of its request. */
async function awaitBesideSlowAgent(delayMs: number, crashesAtMs = Infinity): Promise<Readiness> {
  const clock = new VirtualClock();
  const startMs = clock.monotonicMs();
  const json = async (): Promise<unknown> => {
    const hasCrashed = clock.monotonicMs() - startMs >= crashesAtMs;
    await sleep(clock, delayMs);
    const state = hasCrashed ? 'restarting' : 'running';
    const container = { name: 'web', state, services: [], run: { restarts: Number(hasCrashed) }, verdict: { state } };
    return { engines: [{ containers: [container] }] };
  };
  const agent = { endpoint: 'http://localhost', json: json as AgentClient['json'] } as AgentClient;
  let isDone = false;
  const requirement = { condition: 'running', stableMs } as const;
  const result = awaitReadiness(agent, clock, ['web'], requirement, timeoutMs);
  void result.finally(() => (isDone = true));
  await clock.advanceUntil(() => isDone, 600_000);
  return result;
}

test.each([1, 3000, 60_000])('a working container is ready if the agent takes %i ms to respond', async (delayMs) => {
  expect(await awaitBesideSlowAgent(delayMs)).toEqual({ word: 'ready', reason: 'web is running, 0 restarts' });
});

// The second request is sent after about 6 s, and its response arrives after more than the stable time.
test.each([
  ['first', 1000],
  ['second', 7000],
])('a container that crashes while the agent prepares its %s response is not ready', async (_, crashesAtMs) => {
  const readiness = await awaitBesideSlowAgent(6000, crashesAtMs);
  expect(readiness).toEqual({ word: 'waiting', reason: 'web is restarting, 1 restarts' });
});
