// Tests the detection of the agent's network mode, with and without a Docker socket.
import { expect, test } from 'vitest';
import { detectNetworkMode, type EnvironmentFacts, type NetworkMode } from '../../../../src/host/environment/index.ts';
import { address, bridge, docker, ecsFile, ecsTask, host, hostNetwork, hostWith, network } from './fixtures.ts';

const lo = address('lo', '127.0.0.1/8');
const at = (cidr: string, name = 'eth0'): EnvironmentFacts => ({ ...bridge, interfaces: [lo, address(name, cidr)] });
const pod = { KUBERNETES_SERVICE_HOST: '10.96.0.1' };

test.each<[NetworkMode, string, EnvironmentFacts]>([
  ['host', 'no container', host],
  ['host', 'Docker reports host', { ...bridge, docker: docker({ networkMode: 'host' }) }],
  ['bridge', 'Docker reports default', { ...at('10.50.0.2/24'), docker: docker({ networkMode: 'default' }) }],
  ['bridge', 'Docker reports bridge', { ...at('10.50.0.2/24'), docker: docker({ networkMode: 'bridge' }) }],
  ['user-bridge', 'Docker names a network', { ...bridge, docker: docker({ networkMode: 'project_default' }) }],
  ['macvlan', 'Docker ignores publishing', { ...bridge, docker: docker({ networkMode: 'lan', publishIgnored: true }) }],
  ['overlay', 'a swarm task', { ...bridge, docker: docker({ networkMode: 'mesh', isSwarmTask: true }) }],
  ['none', 'Docker reports none', { ...bridge, docker: docker({ networkMode: 'none' }) }],
  [
    'pod',
    'none, but Kubernetes attached a network',
    { ...bridge, variables: pod, docker: docker({ networkMode: 'none' }) },
  ],
  [
    'awsvpc',
    'ECS endpoint, although Docker reports a pause container',
    { ...bridge, ecsTask: ecsTask('awsvpc'), docker: docker({ networkMode: 'none' }) },
  ],
  ['awsvpc', 'ECS file', { ...bridge, ecsFile: ecsFile(undefined, ['awsvpc']) }],
  ['bridge', 'ECS file', { ...at('10.50.0.2/24'), ecsFile: ecsFile(undefined, ['bridge']) }],
  ['host', 'ECS endpoint', { ...at('10.50.0.2/24'), ecsTask: ecsTask('host') }],
  ['bridge', 'container unknown to the engine, address from a Docker pool', { ...bridge, docker: docker(null) }],
  ['host', 'no socket, docker0 is visible', hostNetwork],
  [
    'host',
    'no socket, a docker0 without address is visible',
    { ...at('10.50.0.2/24'), interfaceNames: ['lo', 'eth0', 'docker0'] },
  ],
  ['pod', 'no socket, Kubernetes', { ...at('10.244.0.7/24'), variables: pod }],
  ['none', 'no socket, only loopback', { ...bridge, interfaces: [lo] }],
  ['bridge', 'no socket, default bridge', bridge],
  ['bridge', 'no socket, user bridge', at('172.19.0.3/16')],
  ['bridge', 'no socket, last pool of Docker', at('172.31.0.3/16')],
  ['bridge', 'no socket, Podman', at('10.88.0.5/16')],
  ['unknown', 'no socket, address outside the Docker pools', at('10.50.0.2/24')],
  ['unknown', 'no socket, pool address on a physical interface', at('172.17.0.2/16', 'ens5')],
  ['unknown', 'no socket, 172.16 is not a Docker pool', at('172.16.0.2/16')],
])('the mode %s is detected: %s', (mode, _title, facts) => {
  expect(detectNetworkMode(facts)).toMatchObject({ mode });
});

test('a container on an attachable overlay network needs no swarm task for the mode overlay', () => {
  const networks = [network('mesh', '10.0.1.5', { driver: 'overlay' })];
  expect(detectNetworkMode({ ...bridge, docker: docker({ networkMode: 'mesh', networks }) }).mode).toBe('overlay');
});

test.each([
  [['eth0 172.17.0.2/16', 'eth0 fe80::2/64'], 'bridge'],
  [['eth0 192.168.16.2/20', 'eth1 172.21.0.2/16'], 'bridge'],
  [['eth0 172.17.0.2/16', 'eth1 10.50.0.2/24'], 'unknown'],
  [['eth0 2a00::2/64'], 'unknown'],
])('without a socket, the addresses %j give the mode %s', (specs, mode) => {
  expect(detectNetworkMode({ ...bridge, interfaces: hostWith(...specs).interfaces }).mode).toBe(mode);
});
