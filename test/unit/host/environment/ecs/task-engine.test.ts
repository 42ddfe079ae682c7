// Tests EcsTaskEngine, which presents the ECS task metadata endpoint as a Docker engine. The tests use a virtual clock,
// and cover the request rate, the events and invalid responses.
import { expect, test } from 'vitest';
import { EcsTaskEngine, type HttpRequest, waitForEcsTask } from '../../../../../src/host/environment/index.ts';
import { readListeners } from '../../../../../src/host/registrator/index.ts';
import { MockTaskMetadata } from '../../../../helpers/mocks/mock-task-metadata.ts';
import { socketTable } from '../../../../helpers/sim/proc-net.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';

function setUp() {
  const task = new MockTaskMetadata();
  const clock = new VirtualClock();
  const endpoint = { status: 200, changes: {}, requests: 0 };
  const http: HttpRequest = ({ url }) => {
    endpoint.requests++;
    const body = JSON.stringify(url.endsWith('/task') ? { ...task.document(), ...endpoint.changes } : task.sidecar);
    return Promise.resolve({ status: endpoint.status, headers: {}, body });
  };
  const deps = { clock, http, variables: { ECS_CONTAINER_METADATA_URI_V4: 'http://metadata.test/v4/x' } };
  const engine = new EcsTaskEngine(deps);
  /** Subscribes to events and returns their actions, followed by the error that ends the subscription. */
  const follow = async (): Promise<string[]> => {
    const actions: string[] = [];
    await new Promise<void>((onOpen) => {
      engine
        .events(
          { types: [], events: [] },
          { onOpen, onEvent: ({ Action }) => actions.push(Action) },
          new AbortController().signal,
        )
        .catch(({ message }: Error) => actions.push(message));
    });
    return actions;
  };
  return { task, clock, endpoint, deps, engine, follow };
}

test('the engine sends one request per second, however often it is read', async () => {
  const { clock, endpoint, engine, follow } = setUp();
  await follow();
  endpoint.requests = 0;
  for (let i = 0; i < 100; i++) {
    await Promise.all([engine.listContainers({ all: true }), engine.inspectContainer('portolan')]);
    await clock.advance(100);
  }
  expect(endpoint.requests).toBe(10);
});

test('each change of a container causes one event', async () => {
  const { task, clock, follow } = setUp();
  const web = task.add('web', { KnownStatus: 'CREATED' });
  const actions = await follow();
  for (const change of [
    { KnownStatus: 'RUNNING' },
    {},
    { Health: { status: 'HEALTHY' } },
    { RestartCount: 1 },
    { DesiredStatus: 'STOPPED' },
    { KnownStatus: 'STOPPED' },
    { DockerId: '' },
  ]) {
    Object.assign(web, change);
    await clock.advance(1_000);
  }
  expect(actions).toEqual(['start', 'health_status: healthy', 'start', 'update', 'die', 'destroy']);
});

test('the subscription ends only after three failed requests in a row', async () => {
  const { clock, endpoint, follow } = setUp();
  const actions = await follow();
  for (const status of [429, 429, 200, 429, 429]) {
    endpoint.status = status;
    await clock.advance(1_000);
  }
  expect(actions).toEqual([]);
  await clock.advance(1_000);
  expect(actions).toEqual([expect.stringContaining('HTTP 429')]);
});

test.each([
  [{ TaskARN: 7 }, 'no valid TaskARN'],
  [{ TaskARN: 'arn:task/a b' }, 'no valid TaskARN'],
  [{ Containers: 'none' }, "the agent's own container"],
  [{ Containers: Array.from({ length: 101 }, () => ({})) }, 'more than 100 containers'],
])('invalid response %# counts as an outage', async (changes, message) => {
  const { endpoint, engine } = setUp();
  endpoint.changes = changes;
  await expect(engine.info()).rejects.toMatchObject({ isOutage: true, message: expect.stringContaining(message) });
});

test('optional fields of the wrong type are ignored', async () => {
  const { task, engine } = setUp();
  task.add('web', { Labels: { a: 1, b: 'text' }, Health: [], Image: null, ExitCode: 'x' });
  const { Config, State } = await engine.inspectContainer('web');
  expect([Config?.Labels?.['a'], Config?.Labels?.['b'], State?.Health]).toEqual([undefined, 'text', null]);
});

test('waitForEcsTask fails with the last error if the metadata endpoint keeps failing for one minute', async () => {
  const { clock, endpoint, deps } = setUp();
  endpoint.status = 500;
  const result = waitForEcsTask(deps, 'explicit', () => undefined).catch(({ message }: Error) => message);
  await clock.advance(61_000);
  expect(await result).toContain('HTTP 500');
});

test('in automatic mode, waitForEcsTask returns no engine for a task on the host network', async () => {
  const { task, deps } = setUp();
  task.networkMode = 'host';
  expect(await waitForEcsTask(deps, 'automatic', () => undefined)).toBeUndefined();
});

test("a container's listeners are those of the sidecar's own network", async () => {
  const engine = new EcsTaskEngine({ ...setUp().deps, readOwnSocketTables: async () => [socketTable(['[::]:80'])] });
  const reading = await readListeners(engine, await engine.inspectContainer('portolan'), new AbortController().signal);
  expect(reading).toEqual({ kind: 'read', listeners: [{ address: '::', port: 80, protocol: 'tcp' }] });
});
