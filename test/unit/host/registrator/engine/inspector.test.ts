// Tests how the inspector identifies an engine and the agent's own container, and how that affects the registered
// services.
import { describe, expect, test } from 'vitest';
import { type ContainerInspect, type DockerEngine, EngineError } from '../../../../../src/base/interfaces/index.ts';
import { createDryRunner, type RegistratorOptions } from '../../../../../src/host/registrator/index.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';
import { endpointsOf, hostAddress, idOf, inspectOf, optionsOf } from '../../../../helpers/components/registrator.ts';

function dryRun(
  containers: readonly ContainerInspect[],
  options: Partial<RegistratorOptions> = {},
  overrides: Partial<DockerEngine> = {},
): ReturnType<ReturnType<typeof createDryRunner>> {
  const notFound = (): Promise<never> => Promise.reject(new EngineError('not found', 404));
  const engine: DockerEngine = {
    endpoint: 'tcp://engine:2375',
    version: async () => ({}),
    info: async () => ({ ID: 'engine' }),
    listContainers: async () =>
      containers.map(({ Id, HostConfig = {}, NetworkSettings = {} }) => ({ Id, HostConfig, NetworkSettings })),
    inspectContainer: async (id) => containers.find(({ Id }) => Id.startsWith(id)) ?? (await notFound()),
    inspectImage: notFound,
    inspectNetwork: notFound,
    inspectService: notFound,
    events: notFound,
    exec: notFound,
    ...overrides,
  };
  const deps = { engine, options: optionsOf(options), clock: new VirtualClock() };
  return createDryRunner(deps, new AbortController().signal)();
}

async function endpoints(...args: Parameters<typeof dryRun>): Promise<string[]> {
  return (await dryRun(...args)).containers.flatMap(({ mapping }) => endpointsOf(mapping));
}

const web = inspectOf({ name: 'web', publish: { 80: ['8080'] } });

describe('an engine with a TCP endpoint', () => {
  const at = (address: string): Partial<DockerEngine> => ({ remoteAddress: async () => address });

  test.each([
    ["on another host has its services registered at that host's address", '192.0.2.7', {}, '192.0.2.7'],
    [
      "behind a containerized socket proxy has its services registered at the agent's host address",
      '172.17.0.2',
      {},
      hostAddress,
    ],
    [
      'has its services registered at the configured IP if it is the first engine',
      '192.0.2.7',
      { ip: '192.0.2.1' },
      '192.0.2.1',
    ],
    [
      'ignores the configured IP if it is an additional engine',
      '192.0.2.7',
      { ip: '192.0.2.1', isAdditionalEngine: true },
      '192.0.2.7',
    ],
    [
      "that runs the agent's container has its services registered at the agent's host address",
      '192.0.2.7',
      { ownContainerIds: [idOf('agent')] },
      hostAddress,
    ],
  ])('an engine with a TCP endpoint %s', async (_, address, options, expected) => {
    expect(await endpoints([web, inspectOf({ name: 'agent' })], options, at(address))).toEqual([
      `one ${expected}:8080`,
    ]);
  });
});

describe("the agent's container", () => {
  const ownEnvironment = { PATH: '/bin', NODE_ENV: 'production' };
  const agentEnv = ['PATH=/bin', 'NODE_ENV=production'];
  const publish = { 80: ['8080'], 8500: ['8500'] };
  const app = { image: 'app', env: ['PATH=/bin'], expose: ['80'] };
  const agent = { image: 'agent', env: agentEnv, expose: ['8500'] };
  const options = { ownContainerIds: [idOf('owner')], ownEnvironment, naming: 'never' } as const;
  const namesOf = async (owner: object, sidecar: object): Promise<Set<string | undefined>> => {
    const containers = [
      inspectOf({ ...owner, name: 'owner', publish }),
      inspectOf({ ...sidecar, name: 'sidecar', mode: `container:${idOf('owner')}` }),
    ];
    return new Set((await endpoints(containers, options)).map((each) => each.split(' ')[0]));
  };

  test("if the agent is a sidecar in another container's network, only that other container is registered", async () => {
    expect(await namesOf(app, agent)).toEqual(new Set(['app']));
  });

  test("a container that shares the agent container's network is registered, but the agent's container is not", async () => {
    expect(await namesOf(agent, app)).toEqual(new Set(['app']));
  });
});

test.each([
  [{ Driver: 'nftables' }, 'nftables'],
  [{ Driver: 'nftables+firewalld' }, 'nftables'],
  [{ Driver: 'iptables+firewalld' }, 'iptables'],
  [undefined, 'iptables'],
])('the firewall backend %j means %s', async (backend, firewall) => {
  const { settings } = await dryRun(
    [],
    {},
    { info: async () => ({ ID: 'engine', ...(backend && { FirewallBackend: backend }) }) },
  );
  expect(settings.engine.firewall).toBe(firewall);
});

test.each([
  ['Alpine Linux v3.22', null, 'iptables-without-connlabel'],
  ['Alpine Linux v3.22', { Driver: 'nftables' }, 'nftables'],
  ['Ubuntu 24.04.3 LTS', null, 'iptables'],
])('on %s, the firewall backend %j means %s', async (OperatingSystem, FirewallBackend, firewall) => {
  const { settings } = await dryRun([], {}, { info: async () => ({ ID: 'engine', OperatingSystem, FirewallBackend }) });
  expect(settings.engine.firewall).toBe(firewall);
});

test('the engine ID of Podman depends on its storage directory, not on the random ID in each info response', async () => {
  const identify = async (ID: string, DockerRootDir: string): Promise<string> => {
    const version = async (): Promise<object> => ({ Components: [{ Name: 'Podman Engine' }] });
    return (await dryRun([], {}, { version, info: async () => ({ ID, Name: 'box', DockerRootDir }) })).settings.engine
      .id;
  };
  expect(await identify('a', '/var/lib/containers')).toBe(await identify('b', '/var/lib/containers'));
  expect(await identify('a', '/var/lib/containers')).not.toBe(await identify('a', '/home/ann/containers'));
});

test.each([
  ['passed in this run', '2026-11-21T09:01:00Z', [0, 1], 'healthy'],
  ['passed only in an earlier run', '2026-11-21T08:00:00Z', [0], 'starting'],
  ['passed and then failed three times', '2026-11-21T09:01:00Z', [0, 1, 1, 1], 'starting'],
])(
  'if the engine resets a HEALTHCHECK to "starting", the status is derived from the probe log (the probe %s)',
  async (_, Start, exitCodes, expected) => {
    const Health = { Status: 'starting', Log: exitCodes.map((ExitCode) => ({ Start, ExitCode })) };
    const { containers } = await dryRun([{ ...web, State: { ...web.State, Health } }]);
    expect(containers[0]?.inspect.State?.Health?.Status).toBe(expected);
  },
);

test.each([
  ['28.10.0', false],
  ['29.4.1', false],
  ['29.5.0', true],
  ['29.10.0', true],
  ['30.0.0', true],
])('on rootless Docker %s, a container on the host network is registered: %s', async (ServerVersion, isRegistered) => {
  const info = async (): Promise<object> => ({ ID: 'engine', ServerVersion, SecurityOptions: ['name=rootless'] });
  const registered = await endpoints([inspectOf({ name: 'web', mode: 'host', expose: ['80'] })], {}, { info });
  expect(registered).toHaveLength(isRegistered ? 1 : 0);
});
