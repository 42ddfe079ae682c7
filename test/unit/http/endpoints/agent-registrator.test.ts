// Tests `/v1/agent/registrator`: settings, per-container results and blocking.
import { afterEach, expect, test } from 'vitest';
import type { AgentAcl, RegistratorApi } from '../../../../src/http/index.ts';
import { EngineError } from '../../../../src/base/interfaces/index.ts';
import type { Registrator } from '../../../../src/host/registrator/index.ts';
import { waitUntil } from '../../../helpers/wait.ts';
import { type TestResponse, start, stopAll } from '../harness.ts';

afterEach(stopAll);

/** Creates a fake registrator with these containers. */
function registrator(endpoint: string, names: readonly string[]) {
  let wake: () => void = () => undefined;
  const state = { index: 3, error: undefined as EngineError | undefined };
  const self = {
    get index() {
      return state.index;
    },
    status: () => ({ engine: { name: endpoint }, problems: [] }),
    explain: async (ref?: string) => {
      if (state.error !== undefined) throw state.error;
      const containers = names.filter((name) => ref === undefined || ref === name).map((name) => ({ name }));
      if (containers.length === 0 && ref !== undefined) throw new EngineError(`No such container: ${ref}`, 404);
      return { engine: endpoint, containers };
    },
    changed: (_: number, signal: AbortSignal) =>
      new Promise<void>((resolve, reject) => {
        wake = resolve;
        signal.addEventListener('abort', () => reject(signal.reason as Error));
      }),
  } as unknown as Registrator;
  const advanceIndex = (): void => {
    state.index++;
    wake();
  };
  return { self, rise: advanceIndex, fail: (error: EngineError) => (state.error = error) };
}

function registratorApi(...engines: readonly Registrator[]): RegistratorApi {
  const hostAddress = () => ({ ipv4: '172.18.0.1', source: 'gateway of network shop', reach: 'this-host' as const });
  const dockerHosts: readonly string[] = ['unix:///docker', 'tcp://admin:s3cret@proxy:2375'];
  return { settings: { internal: true, dockerHosts } as RegistratorApi['settings'], hostAddress, engines };
}

test("the endpoint returns the settings, the host address and every engine's containers, or one container by name", async () => {
  const [docker, podman] = [registrator('unix:///docker', ['web']), registrator('unix:///podman', ['db'])];
  const { get } = await start({}, {}, { registrator: registratorApi(docker.self, podman.self) });
  const all = await get('/v1/agent/registrator');
  expect(all.status).toBe(200);
  expect(JSON.parse(all.body)).toMatchObject({
    settings: { internal: true },
    hostAddress: { ipv4: '172.18.0.1', source: 'gateway of network shop', reach: 'this-host' },
    engines: [
      { status: { engine: { name: 'unix:///docker' } }, containers: [{ name: 'web' }] },
      { status: { engine: { name: 'unix:///podman' } }, containers: [{ name: 'db' }] },
    ],
  });
  const one = await get('/v1/agent/registrator/db');
  expect(JSON.parse(one.body).engines).toMatchObject([{ containers: [{ name: 'db' }] }]);
  expect(await get('/v1/agent/registrator/nobody')).toMatchObject({ status: 404, body: 'No such container: nobody' });
});

test('the settings do not show the password in the URL of a Docker host', async () => {
  const { get } = await start({}, {}, { registrator: registratorApi() });
  const { settings } = JSON.parse((await get('/v1/agent/registrator')).body);
  expect(settings.dockerHosts).toEqual(['unix:///docker', 'tcp://admin:xxxxx@proxy:2375']);
});

test('an unreachable engine does not hide the others', async () => {
  const [docker, podman] = [registrator('unix:///docker', ['web']), registrator('unix:///podman', ['db'])];
  docker.fail(new EngineError('no Docker engine at unix:///docker', undefined));
  const { get } = await start({}, {}, { registrator: registratorApi(docker.self, podman.self) });
  expect(JSON.parse((await get('/v1/agent/registrator')).body).engines).toMatchObject([
    { containers: [], error: 'no Docker engine at unix:///docker' },
    { containers: [{ name: 'db' }] },
  ]);
});

test('a request with the current index blocks until an engine changes or the wait time expires', async () => {
  const [docker, podman] = [registrator('unix:///docker', ['web']), registrator('unix:///podman', ['db'])];
  const { get, clock } = await start({}, {}, { registrator: registratorApi(docker.self, podman.self) });
  const index = (await get('/v1/agent/registrator')).headers['X-Consul-Index'];
  const other = await get('/v1/agent/registrator?index=1');
  expect([index, other.headers['X-Consul-Index']]).toEqual(['6', '6']);

  let isDone = false;
  const wait = async (path: string): Promise<{ readonly answer: Promise<TestResponse> }> => {
    const timers = clock.pendingTimers;
    isDone = false;
    const response = get(path).finally(() => (isDone = true));
    // The test may advance the virtual clock only after the server has set the timer for this request. Delivering the
    // request takes real time, so the test waits for that timer.
    await waitUntil('the request to wait', () => clock.pendingTimers > timers);
    return { answer: response };
  };
  const changed = await wait(`/v1/agent/registrator?index=${index}&wait=60s`);
  await clock.advance(10_000);
  expect(isDone).toBe(false);
  podman.rise();
  expect((await changed.answer).headers['X-Consul-Index']).toBe('7');

  const quiet = await wait('/v1/agent/registrator?index=7&wait=5s');
  await clock.advance(6_000);
  expect((await quiet.answer).headers['X-Consul-Index']).toBe('7');
});

test('the endpoint requires agent:read', async () => {
  const allowed = new Set<string>();
  const acl = {
    enabled: true,
    defaultToken: () => '',
    resolve: async () => ({ may: (right: string) => allowed.has(right), maySingle: () => false }),
  } as unknown as AgentAcl;
  const { get } = await start(
    {},
    {},
    { acl, registrator: registratorApi(registrator('unix:///docker', ['web']).self) },
  );
  for (const path of ['/v1/agent/registrator', '/v1/agent/registrator/web']) {
    expect((await get(path)).status).toBe(403);
    allowed.add('agent:read');
    expect((await get(path)).status).toBe(200);
    allowed.clear();
  }
});
