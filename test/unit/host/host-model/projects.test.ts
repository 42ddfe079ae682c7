import { expect, test, vi } from 'vitest';
import { type DockerEngine, EngineError, sleep } from '../../../../src/base/interfaces/index.ts';
import { hostModelOf } from '../../../helpers/components/host-model.ts';
import { RecordingProblems } from '../../../helpers/problems.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

const address = '172.18.0.2';
const hostAddress = '172.17.0.1';

function container(Id: string, project: string | undefined, IPAddress = address) {
  const Labels: Record<string, string> =
    project === undefined ? {} : { 'com.docker.compose.project': project, 'com.docker.compose.oneoff': 'False' };
  const Networks = { other: { IPAddress: '172.30.0.2' }, shared: { IPAddress } };
  return { Id, State: { Running: true }, Config: { Labels }, NetworkSettings: { Networks } };
}

type Container = ReturnType<typeof container>;

/** Returns an engine whose list, like Docker's, can lag behind its inspections. */
function engineWith(containers: Container[], name = 'Engine') {
  const engine = {
    containers,
    listed: containers,
    version: () => Promise.resolve({ Components: [{ Name: name }] }),
    listContainers: vi.fn(() => Promise.resolve(engine.listed)),
    inspectContainer: vi.fn((id: string) => {
      const found = engine.containers.find(({ Id }) => Id === id);
      return found ? Promise.resolve(found) : Promise.reject(new EngineError('no such container', 404));
    }),
  };
  return engine;
}

function setUp(...engines: readonly object[]) {
  const clock = new VirtualClock();
  const host = { indexes: [1, 2, 3], problems: new RecordingProblems() };
  const projects = hostModelOf({
    clock,
    engines: engines as readonly DockerEngine[],
    problems: host.problems,
    interfaces: () => [
      { name: 'docker0', address: hostAddress, prefixLength: 16, family: 4, up: true, loopback: false },
    ],
    readNetFile: (name) => (name === 'igmp' ? host.indexes.map((index) => `${index}\tveth${index}:`).join('\n') : ''),
  });
  return { clock, host, projects };
}

test('a container is identified once, also if interfaces disappear and the engine fails', async () => {
  const engine = engineWith([container('a', 'blog', '172.18.0.3'), container('b', 'shop')]);
  const { clock, host, projects } = setUp(engine);
  expect(await Promise.all([projects.projectOf(address), projects.projectOf(address)])).toEqual(['shop', 'shop']);
  engine.inspectContainer.mockRejectedValue(new EngineError('connection refused', undefined));
  host.indexes = [1, 3];
  await clock.advance(3_600_000);
  expect(await projects.projectOf(address)).toBe('shop');
  expect(engine.inspectContainer).toHaveBeenCalledTimes(1);
});

test.each([
  ['"docker compose run" has its project', { 'com.docker.compose.oneoff': 'True' }, 'shop'],
  ['podman-compose has its project', { 'com.docker.compose.container-number': '1' }, 'shop'],
  ['"docker run" does not inherit the project of its image', {}, undefined],
])('a container of %s', async (_, own, project) => {
  const ofImage = { 'com.docker.compose.project': 'shop', 'com.docker.compose.service': 'tool' };
  const { projects } = setUp(engineWith([{ ...container('a', 'shop'), Config: { Labels: { ...ofImage, ...own } } }]));
  expect(await projects.projectOf(address)).toBe(project);
});

test('a container without a project is not searched for again', async () => {
  const engine = engineWith([container('a', undefined)]);
  const { host, projects } = setUp(engine);
  expect(await projects.projectOf(address)).toBeUndefined();
  host.indexes = [1, 2, 3, 4];
  expect(await projects.projectOf(address)).toBeUndefined();
  expect(engine.listContainers).toHaveBeenCalledTimes(1);
});

test.each([
  ['was removed', []],
  ['has stopped', [{ ...container('old', 'shop'), State: { Running: false } }]],
  ['has another address', [container('old', 'shop', '172.18.0.9')]],
])('a reused address leads to the new container, although the list shows one that %s', async (_, old) => {
  const engine = engineWith([container('old', 'shop')]);
  const { clock, host, projects } = setUp(engine);
  expect(await projects.projectOf(address)).toBe('shop');
  host.indexes = [1, 2, 4];
  engine.containers = [...old, container('new', 'blog')];
  const project = projects.projectOf(address);
  await clock.advance(500);
  engine.listed = engine.containers;
  await clock.advance(500);
  expect(await project).toBe('blog');
});

test("nothing is cached if the host's interfaces cannot be read", async () => {
  const engine = engineWith([container('old', 'shop')]);
  const { host, projects } = setUp(engine);
  host.indexes = [];
  await projects.projectOf(address);
  engine.listed = engine.containers = [container('new', 'blog')];
  expect(await projects.projectOf(address)).toBe('blog');
});

test('a container that a busy engine lists two seconds late has its project', async () => {
  const engine = engineWith([]);
  const { clock, projects } = setUp(engine);
  const project = projects.projectOf(address);
  await clock.advance(2000);
  engine.listed = engine.containers = [container('late', 'shop')];
  await clock.advance(1000);
  expect(await project).toBe('shop');
});

test('an address of no container is no error if the engine lists slowly', async () => {
  const engine = engineWith([]);
  const { clock, projects } = setUp(engine);
  engine.listContainers.mockImplementation(() => sleep(clock, 400).then(() => []));
  const project = projects.projectOf(address);
  await clock.advance(4000);
  expect(await project).toBeUndefined();
});

test('an address of no container has no project, which is remembered for 5 s', async () => {
  const engine = engineWith([]);
  const { clock, projects } = setUp(engine);
  const project = projects.projectOf(address);
  await clock.advance(3000);
  expect(await project).toBeUndefined();
  engine.listed = engine.containers = [container('late', 'shop')];
  expect(await projects.projectOf(address)).toBeUndefined();
  await clock.advance(5000);
  expect(await projects.projectOf(address)).toBe('shop');
});

test('an engine that fails or hangs is an error, and is asked again', async () => {
  const engine = engineWith([container('a', 'shop')]);
  const { clock, projects } = setUp(engine);
  engine.listContainers.mockRejectedValueOnce(new EngineError('connection refused', undefined));
  await expect(projects.projectOf(address)).rejects.toThrow('connection refused');
  engine.inspectContainer.mockReturnValueOnce(new Promise(() => undefined));
  await Promise.all([expect(projects.projectOf(address)).rejects.toThrow('no response'), clock.advance(3500)]);
  expect(await projects.projectOf(address)).toBe('shop');
});

test('neither a remote engine nor a failed one hides a local container', async () => {
  const remote = { ...engineWith([container('a', 'blog')]), remoteAddress: () => Promise.resolve('10.0.0.9') };
  const failed = engineWith([]);
  failed.listContainers.mockRejectedValue(new EngineError('connection refused', undefined));
  const { projects } = setUp(remote, failed, engineWith([container('b', 'shop')]));
  expect(await projects.projectOf(address)).toBe('shop');
});

test.each([
  ['Engine', []],
  ['Podman Engine', [{ code: 'virtual_addresses_limited', subject: 'short-names' }]],
])("the host's own address has no project, which on %s is reported as %j", async (name, expected) => {
  const engine = engineWith([], name);
  const { clock, host, projects } = setUp(engine);
  expect(await projects.projectOf(hostAddress)).toBeUndefined();
  await clock.advance(0);
  expect(host.problems.current).toMatchObject(expected);
  expect(engine.listContainers).not.toHaveBeenCalled();
  await clock.advance(600_000);
  projects.refresh();
  expect(host.problems.current).toEqual([]);
});
