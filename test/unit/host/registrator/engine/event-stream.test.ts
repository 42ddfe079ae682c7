import { expect, test } from 'vitest';
import type { DockerEngine, EngineEvent } from '../../../../../src/base/interfaces/index.ts';
import { EngineEventStream } from '../../../../../src/host/registrator/engine/event-stream.ts';
import { SeededRandom } from '../../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';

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
