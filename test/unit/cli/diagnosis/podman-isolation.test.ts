// Tests when `doctor NAME` blames Podman's isolation of networks.
import { expect, test } from 'vitest';
import { container, diagnose, instance, reported, type Scene, virtual } from './scene.ts';

const Env = ['container=podman'];
const web = instance('web');
const report = {
  ...{ node: 'h1', status: 'alive', engineErrors: [], exits: [], changes: [], problems: [], omittedContainers: 0 },
  containers: [reported('web-1', { services: [{ id: web.Service.ID, name: 'web', containerPort: '80/tcp' }] })],
};
const isolated: Scene = {
  instances: [{ ...web, Node: { Node: 'h1', Address: '10.0.0.1' } }],
  api: {
    'internal/ui/hosts': { isSupported: true, hosts: [report] },
    'agent/registrator': { engines: [{ status: { engine: { state: 'up' } }, containers: report.containers }] },
  },
  caller: container('app', { Env }),
  neighbors: [container('web-1', { Env, networks: { other: '172.19.0.2' } })],
  fromCaller: { [`${virtual}:80`]: 'timed out' },
};

test.each<[string, Scene]>([
  ['without a record of its packets', {}],
  ['whose packets are routed but not sent', { records: { h1: { events: ['routed'] } } }],
  ['whose reply is lost', { records: { h1: { events: ['routed', 'sent', 'accepted'] } } }],
])('a call between two networks %s names the isolation and the remedy', async (_, changes) => {
  const { findings } = await diagnose('web.virtual.consul:80', { ...isolated, ...changes });
  expect(findings[0]).toMatchObject({
    code: 'caller_blocked',
    cause: expect.stringContaining('app is attached to apps, and web-1 to other. Podman drops'),
    remedy: expect.stringContaining('--opt isolate=false'),
  });
});

test.each<[string, Scene]>([
  ['on Docker', { caller: container('app') }],
  ['within one network', { neighbors: [container('web-1', { Env, networks: { apps: '172.18.0.3' } })] }],
  ['to another host', { instances: [web], api: {} }],
  ['whose packets do not leave the caller', { records: { h1: { source: '' } } }],
  ['whose packets pass the firewall', { records: { h1: { events: ['routed', 'sent'] } } }],
])('a failed call %s does not name the isolation', async (_, changes) => {
  const { findings, output } = await diagnose('web.virtual.consul:80', { ...isolated, ...changes });
  expect(findings[0]?.code).toBe('caller_blocked');
  expect(output).not.toContain('Podman');
});
