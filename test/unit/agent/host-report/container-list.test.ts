// Tests when the host report lists an engine's containers, with a real registrator.
import { beforeEach, expect, test } from 'vitest';
import { ContainerList } from '../../../../src/agent/host-report/container-list.ts';
import { host as startHost } from '../../host/registrator/reconcile/simulated-host.ts';

let host: Awaited<ReturnType<typeof startHost>>;
let list: ContainerList;

beforeEach(async () => {
  host = await startHost();
  list = new ContainerList(host.registrator, host.clock);
});

/** Returns each container's name and state, and takes one second, as the interval between two reports does. */
async function read(): Promise<string[]> {
  await host.settle(500);
  const reading = list.read();
  await host.settle(500);
  return (await reading).map(({ name, state }) => `${name} ${state}`);
}

const listings = (): number => host.engine.requestCount('list');

test.each([
  ['dieRestarting', 'startAgain', 'restarting'],
  ['die', 'start', 'exited'],
] as const)(
  'a crash loop (%s, %s) causes one list in five seconds, and each state shows',
  async (die, start, state) => {
    const id = host.run('web');
    host.engine.die(host.run('job'));
    await host.settle();
    const before = listings();
    for (let round = 0; round < 15; round++) {
      host.engine[die](id, 1);
      expect(await read()).toEqual(['job exited', `web ${state}`]);
      host.engine[start](id);
      expect(await read()).toEqual(['job exited', 'web running']);
    }
    expect(listings() - before).toBe(6);
  },
);

test('containers that start or are removed show at once, without another list', async () => {
  const old = host.run('old');
  await read();
  const before = listings();
  host.run('new', { published: {} });
  host.engine.stop(old);
  host.engine.remove(old);
  expect([await read(), listings()]).toEqual([['new running'], before]);
});

test('a container that is replaced under its name shows once', async () => {
  const old = host.run('web');
  await read();
  host.engine.stop(old);
  host.engine.remove(old);
  host.run('web');
  expect(await read()).toEqual(['web running']);
});

test('many containers that have stopped are listed instead of inspected', async () => {
  const ids = ['a', 'b', 'c', 'd'].map((name) => host.run(name));
  await read();
  for (const id of ids) host.engine.stop(id);
  await host.settle();
  const inspections = host.engine.requestCount('inspect');
  expect(await read()).toEqual(['a exited', 'b exited', 'c exited', 'd exited']);
  expect(host.engine.requestCount('inspect')).toBe(inspections);
});

test('a list that was reused asks for one more report, which has the containers without an event', async () => {
  await read();
  host.engine.create({ name: 'never-started' });
  expect([await read(), list.index]).toEqual([[], 0]);
  await host.settle(4000);
  expect([list.index, await read()]).toEqual([1, ['never-started created']]);
  await host.settle(20_000);
  expect(list.index).toBe(1);
});

test('a list that has failed is not reused', async () => {
  host.run('web');
  await host.settle();
  host.engine.failNext('list');
  const failure = list.read().catch(String);
  await host.settle();
  expect([await failure, await read()]).toEqual([expect.stringContaining('simulated failure'), ['web running']]);
});
