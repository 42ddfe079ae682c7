import { expect, test } from 'vitest';
import type { DockerEngine, EngineEvent } from '../../../../../src/base/interfaces/index.ts';
import { EngineEventStream } from '../../../../../src/host/registrator/engine/event-stream.ts';
import { SeededRandom } from '../../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';
import { sleep } from '../../../../../src/base/interfaces/index.ts';

test('the event filter includes `died`, so that container exits are also received from Podman 4.3', async () => {
  const received: string[] = [];
  const stop = new AbortController();
  const engine: Pick<DockerEngine, 'events'> = {
    async events({ events }, handlers) {
      handlers.onOpen();
      const event: EngineEvent = {
        Type: 'container',
        Action: 'die',
        Actor: { ID: 'abc', Attributes: {} },
        time: 1,
        timeNano: '1000000000',
      };
      if (events.includes('died')) handlers.onEvent(event);
      stop.abort(new Error('seen enough'));
    },
  };
  const stream = new EngineEventStream(engine as DockerEngine, new VirtualClock(), new SeededRandom(1));
  await stream.follow(
    {
      prepare: () => Promise.resolve(),
      opened: () => received.push('opened'),
      lost: () => undefined,
      event: ({ Action }) => received.push(Action),
    },
    stop.signal,
  );
  expect(received).toEqual(['opened', 'die']);
});

/** Ends each stream after its duration, and returns the `since` of each subscription and the delay before it. */
async function subscriptionsOf(streams: readonly { readonly durationMs?: number; readonly timeNano?: string }[]) {
  const clock = new VirtualClock();
  const stop = new AbortController();
  const subscriptions: { since: string | undefined; delayMs: number }[] = [];
  let endedMs = 0;
  const engine: Pick<DockerEngine, 'events'> = {
    async events({ since }, handlers) {
      const { durationMs = 0, timeNano = '' } = streams[subscriptions.length]!;
      if (subscriptions.push({ since, delayMs: clock.monotonicMs() - endedMs }) === streams.length) stop.abort();
      handlers.onOpen();
      handlers.onEvent({ Type: 'container', Action: 'die', Actor: { ID: 'a', Attributes: {} }, time: 0, timeNano });
      await sleep(clock, durationMs);
    },
  };
  const handlers = { async prepare() {}, opened() {}, event() {}, lost: () => (endedMs = clock.monotonicMs()) };
  void new EngineEventStream(engine as DockerEngine, clock, new SeededRandom(1)).follow(handlers, stop.signal);
  await clock.advance(600_000);
  return subscriptions;
}

test('a new stream starts one nanosecond after the last event that had a valid time', async () => {
  const subscriptions = await subscriptionsOf([{ timeNano: '1767225600999999999' }, { timeNano: 'x' }, {}]);
  expect(subscriptions.map(({ since }) => since)).toEqual([undefined, '1767225601.000000000', '1767225601.000000000']);
});

test('the reconnect delay grows until a stream has stayed open for 5 s', async () => {
  const short = Array.from({ length: 10 }, () => ({ durationMs: 4900 }));
  const [afterShort, afterStable] = (await subscriptionsOf([...short, { durationMs: 5100 }, {}])).slice(-2);
  expect(afterShort!.delayMs).toBeGreaterThan(5000);
  expect(afterStable!.delayMs).toBeLessThan(200);
});
