// Tests when the host report lists an engine's containers, with a real registrator.
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { ContainerList } from '../../../../src/agent/host-report/container-list.ts';
import { deployedLabels } from '../../../helpers/components/deployed-labels.ts';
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

async function settled<T>(result: Promise<T>): Promise<T> {
  await host.settle(500);
  return await result;
}

test('a poll uses the list of another reader until a container changes or the list is old', async () => {
  const id = host.run('web');
  await read();
  const before = listings();
  await host.settle(15_000);
  expect([await settled(list.poll()), listings()]).toMatchObject([[{ state: 'running' }], before]);
  host.engine.die(id, 1);
  await host.settle();
  expect(await settled(list.poll())).toMatchObject([{ state: 'exited' }]);
  host.engine.create({ name: 'without-event' });
  await host.settle(35_000);
  expect(await settled(list.poll())).toHaveLength(2);
});

describe('a stopped container', () => {
  const createJob = (name: string, labels: Record<string, string> = {}): string =>
    host.engine.create({ name, labels: { ...deployedLabels('shop', name), ...labels } });

  function runJob(id: string, exitCode = 0): void {
    host.engine.start(id);
    host.engine.die(id, exitCode);
  }

  async function inspectionsOfList(): Promise<number> {
    // The registrator tracks a container for a while after its exit.
    await host.settle(600_000);
    const before = host.engine.requestCount('inspect');
    await settled(list.renew());
    return host.engine.requestCount('inspect') - before;
  }

  function failStartsWithoutEvent(): void {
    vi.spyOn(host.engine, 'inspectContainer').mockImplementation((id) =>
      Promise.resolve({ ...host.engine.inspectNow(id), State: { Status: 'created', Error: 'port is in use' } }),
    );
  }

  test.each<[string, (id: string) => void, number]>([
    ['an event', (id) => runJob(id), 1],
    ['a change of its list entry', (id) => host.engine.silently(() => runJob(id, 1)), 1],
    ['a reconnection', () => host.engine.breakStreams(), 2],
  ])('is inspected again only after %s', async (_, change, expected) => {
    const ids = [createJob('migrate'), createJob('seed')];
    for (const id of ids) runJob(id);
    expect([await inspectionsOfList(), await inspectionsOfList()]).toEqual([2, 0]);
    change(ids[0]!);
    expect([await inspectionsOfList(), await inspectionsOfList()]).toEqual([expected, 0]);
  });

  test('is inspected again after a failed inspection', async () => {
    host.engine.silently(() => runJob(createJob('migrate')));
    host.engine.failNext('inspect');
    expect(await settled(list.renew().catch(String))).toContain('simulated failure');
    expect(await inspectionsOfList()).toBe(1);
  });

  test('that has never run is inspected in turn, because a failed start causes no event', async () => {
    for (const name of 'abcdef') createJob(name);
    expect([await inspectionsOfList(), await inspectionsOfList()]).toEqual([6, 3]);
    failStartsWithoutEvent();
    const countFailed = async () => (await settled(list.renew())).filter(({ startError }) => startError).length;
    expect([await countFailed(), await countFailed()]).toEqual([3, 6]);
  });

  test.each([
    [{ SERVICE_IGNORE: 'yes' }, true],
    [{ 'portolan.ignore': 'true' }, true],
    [{ 'portolan.ignore': 'false' }, false],
  ])('with a failed start and the labels %j is ignored: %s', async (labels, meant) => {
    createJob('web', { SERVICE_NAME: 'web', ...labels });
    failStartsWithoutEvent();
    expect(await settled(list.renew())).toMatchObject([{ skipped: [{ meant }] }]);
  });
});
