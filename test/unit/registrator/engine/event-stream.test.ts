import { expect, test } from 'vitest';
import type { DockerEngine, EngineEvent } from '../../../../src/interfaces/index.ts';
import { EngineFeed } from '../../../../src/registrator/engine/event-stream.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

test('a container exit is received from Podman 4.3, whose filter accepts only `died`', async () => {
  const heard: string[] = [];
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
  const feed = new EngineFeed(engine as DockerEngine, new VirtualClock(), new SeededRandom(1));
  await feed.follow(
    {
      prepare: () => Promise.resolve(),
      opened: () => heard.push('opened'),
      lost: () => undefined,
      event: ({ Action }) => heard.push(Action),
    },
    stop.signal,
  );
  expect(heard).toEqual(['opened', 'die']);
});
