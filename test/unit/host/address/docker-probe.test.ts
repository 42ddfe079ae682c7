// Tests how the responses of the container engine become facts. The engine is a mock.
import { expect, test } from 'vitest';
import { type ContainerInspect, type DockerEngine, EngineError } from '../../../../src/base/interfaces/index.ts';
import { probeDocker } from '../../../../src/host/address/docker-probe.ts';
import { type EnvironmentFacts, found, mapResult } from '../../../../src/host/environment/index.ts';
import { ecsFile, engineOf, host, probesOf } from '../environment/fixtures.ts';

type EcsFile = EnvironmentFacts['ecsFile'];

function probe(docker: DockerEngine, file: EcsFile | Promise<EcsFile> = host.ecsFile) {
  const container = { inContainer: true, evidence: [], candidates: [{ id: 'own', source: 'host name' }] };
  const { signal } = new AbortController();
  return probeDocker(
    { ...probesOf(host), docker },
    { container, ecsFile: Promise.resolve(file), limitMs: 800, signal },
  );
}

async function containerOf(inspect: Partial<ContainerInspect>, drivers: Readonly<Record<string, string>> = {}) {
  const result = await probe({ ...engineOf(inspect), inspectNetwork: async (id) => ({ Driver: drivers[id] ?? '' }) });
  return result.state === 'found' ? result.value.container : undefined;
}

test('the facts describe the engine, the container and its networks', async () => {
  const engine: DockerEngine = {
    ...engineOf({
      Name: '/agent',
      Config: { Image: 'portolan:1', Labels: { 'com.docker.swarm.task.id': 'task' } },
      HostConfig: { NetworkMode: 'shop' },
      NetworkSettings: {
        Networks: {
          shop: { NetworkID: 'id-of-shop', IPAddress: '172.18.0.2', Gateway: '172.18.0.1', IPv6Gateway: 'fd00::1' },
          mesh: {},
        },
        Ports: { '8301/udp': [{ HostIp: '10.0.0.5', HostPort: '1' }] },
      },
    }),
    info: async () => ({
      ServerVersion: '19',
      OperatingSystem: 'Docker Desktop (containerized)',
      Swarm: { NodeAddr: '10.99.0.10' },
    }),
    inspectNetwork: async (id) => ({ Driver: { 'id-of-shop': 'bridge', mesh: 'overlay' }[id] ?? 'unknown' }),
  };
  expect(await probe(engine)).toEqual(
    found({
      endpoint: 'unix:///var/run/docker.sock',
      version: '20.10.24',
      apiVersion: '1.41',
      rootless: false,
      desktop: true,
      swarmAddress: '10.99.0.10',
      container: {
        id: 'own',
        name: 'agent',
        image: 'portolan:1',
        networkMode: 'shop',
        networks: [
          { name: 'shop', address: '172.18.0.2', driver: 'bridge', gateway: '172.18.0.1', gatewayV6: 'fd00::1' },
          { name: 'mesh', address: '', driver: 'overlay', gateway: '', gatewayV6: '' },
        ],
        publishIgnored: false,
        isSwarmTask: true,
        publishedPorts: [{ containerPort: 8301, protocol: 'udp', hostIp: '10.0.0.5', hostPort: 1 }],
      },
    }),
  );
});

test('the fields that an engine omits are empty', async () => {
  const engine = { ...engineOf({}), version: async () => ({}), info: async () => ({ ServerVersion: '19' }) };
  expect(await probe(engine)).toMatchObject({
    value: {
      version: '19',
      apiVersion: '',
      desktop: false,
      swarmAddress: '',
      container: { name: '', image: '', networkMode: '', networks: [], isSwarmTask: false, publishedPorts: [] },
    },
  });
});

test.each([
  ['lan', { lan: 'macvlan', shop: 'bridge' }, true],
  ['shop', { lan: 'macvlan', shop: 'bridge' }, false],
  ['shop', { lan: 'macvlan', shop: 'overlay' }, false],
  ['the-id-of-lan', { lan: 'macvlan', shop: 'bridge' }, true],
])('with the network mode %s and the drivers %j, published ports are ignored: %s', async (mode, drivers, expected) => {
  const inspect = { HostConfig: { NetworkMode: mode }, NetworkSettings: { Networks: { lan: {}, shop: {} } } };
  expect((await containerOf(inspect, drivers))?.publishIgnored).toBe(expected);
});

test.each([
  ['found', 'a socket proxy denies it', new EngineError('forbidden', 403)],
  ['found', 'the network has been removed', new EngineError('no such network', 404)],
  ['found', 'the engine reports an error', new EngineError('busy', 500)],
  ['absent', 'the connection fails', new EngineError('socket hang up', undefined)],
  ['absent', 'the response is invalid', new SyntaxError('Unexpected token')],
])('the result is %s if the inspection of a network fails because %s', async (state, _title, error) => {
  const engine = engineOf({ NetworkSettings: { Networks: { shop: {} } } });
  expect((await probe({ ...engine, inspectNetwork: () => Promise.reject(error) })).state).toBe(state);
});

test("the ECS metadata file's container ID does not replace one that the engine knows", async () => {
  expect(await probe(engineOf({}), ecsFile())).toMatchObject({ value: { container: { id: 'own' } } });
});

test("the engine of an ECS task's sidecar is not probed", async () => {
  const engine = { ...engineOf({}), ecsTask: () => Promise.reject(new Error('not used')) };
  expect(await probe(engine)).toEqual({ state: 'skipped', why: "containers are read from the ECS task's metadata" });
});

test('a network whose inspection is denied has an empty driver, and a binding without an address is a wildcard', async () => {
  const engine = engineOf({ NetworkSettings: { Networks: { shop: {} }, Ports: { '8301/tcp': [{ HostPort: '1' }] } } });
  const inspectNetwork = () => Promise.reject(new EngineError('forbidden', 403));
  expect(await probe({ ...engine, inspectNetwork })).toMatchObject({
    value: { container: { networks: [{ name: 'shop', driver: '' }], publishedPorts: [{ hostIp: '0.0.0.0' }] } },
  });
});

test('the probe does not wait for the ECS metadata file if the engine knows the container', async () => {
  expect(await probe(engineOf({}), new Promise(() => {}))).toMatchObject({ value: { container: { id: 'own' } } });
});

test('every request has an abort signal, so that the timeout can cancel it', async () => {
  const requests: [string, boolean][] = [];
  const record = (name: string, signal?: AbortSignal) => {
    requests.push([name, signal !== undefined]);
    return {};
  };
  const ecsId = 'e'.repeat(64);
  const engine: DockerEngine = {
    ...engineOf({}),
    version: async (signal) => record('version', signal),
    info: async (signal) => record('info', signal),
    inspectNetwork: async (id, signal) => record(id, signal),
    async inspectContainer(Id, signal) {
      record(Id, signal);
      if (Id === 'own') throw new EngineError('no such container', 404);
      if (Id === ecsId) return { Id, HostConfig: { NetworkMode: 'container:pause' } };
      // A network without an ID is inspected by its name.
      return { Id, NetworkSettings: { Networks: { shop: { NetworkID: '' } } } };
    },
  };
  await probe(engine, ecsFile());
  expect(requests).toEqual(['version', 'info', 'own', ecsId, 'pause', 'shop'].map((name) => [name, true]));
});

test('a denied inspection of the container is reported, and is not taken for an unknown container', async () => {
  const inspectContainer = () => Promise.reject(new EngineError('forbidden', 403));
  expect(await probe({ ...engineOf({}), inspectContainer })).toEqual({
    state: 'absent',
    why: 'unix:///var/run/docker.sock: forbidden',
  });
});

test('another operating system is not Docker Desktop, and other labels do not indicate a swarm task', async () => {
  const engine = engineOf({ Config: { Labels: { 'com.docker.compose.service': 'agent' } } });
  expect(await probe({ ...engine, info: async () => ({ OperatingSystem: 'Ubuntu 24.04' }) })).toMatchObject({
    value: { desktop: false, container: { isSwarmTask: false } },
  });
});

test('on a network with an unknown driver, exposed ports without bindings show that publishing is ignored', async () => {
  const inspect = { Config: { ExposedPorts: { '8301/tcp': {} } }, NetworkSettings: { Networks: { lan: {} } } };
  expect((await containerOf(inspect))?.publishIgnored).toBe(true);
});

test('an ECS metadata file without a container ID leaves the container unknown', async () => {
  const inspectContainer: DockerEngine['inspectContainer'] = (id) =>
    Promise.reject(new EngineError('failed', id === 'own' ? 404 : 400));
  const file = mapResult(ecsFile(), (value) => found({ ...value, containerId: undefined }));
  expect(await probe({ ...engineOf({}), inspectContainer }, file)).toMatchObject({ value: { container: null } });
});
