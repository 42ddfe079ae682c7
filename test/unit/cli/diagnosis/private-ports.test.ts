// Tests `doctor NAME` for private ports on a simulated host.
import { describe, expect, test } from 'vitest';
import { dialMarked } from '../../../../src/cli/diagnosis/probe/call-probe.ts';
import { probeSourcePorts } from '../../../../src/base/model/index.ts';
import {
  clusterPort,
  container,
  diagnose,
  emptySystem,
  instance,
  resolver,
  type Scene,
  virtual,
  withPrivatePort,
} from './scene.ts';

const web = 'web.virtual.consul:80';
const atName = `${virtual}:80`;

function privateTo(networks: string, options: Parameters<typeof instance>[1] = {}, name = 'web') {
  return withPrivatePort(instance(name, options), networks);
}

/** The instance admits the network `apps`, and its host refuses a connection without the mark. */
const working: Scene = { instances: [privateTo('apps')], fromHost: { [clusterPort]: 'refused' }, marked: {} };
const outsider = container('blog', { networks: { other: '172.19.0.2' }, Env: ['URL=web.virtual.consul'] });
const denied: Scene = { ...working, caller: outsider, fromCaller: { [atName]: 'timed out' } };
const inNetworkOf = (NetworkMode: string) => ({
  ...container('app', { networks: NetworkMode === 'host' ? { host: '' } : {} }),
  HostConfig: { NetworkMode, Dns: [resolver] },
});

async function summary(call: string, scene: Scene) {
  const { verdict, hasFailed, findings, output } = await diagnose(call, scene);
  const text = findings.map(({ cause, remedy }) => `${cause} ${remedy}`).join('\n');
  return { verdict, hasFailed, codes: findings.map(({ code }) => code), text, output };
}

describe('a permitted call', () => {
  test.each<[string, Scene, string]>([
    ['a container on its network', working, 'the container app'],
    ["a container on the host's network", { ...working, caller: inNetworkOf('host') }, 'the container app'],
    [
      'a container in the network of a permitted one',
      { ...working, caller: inNetworkOf('container:vpn'), neighbors: [container('vpn')] },
      'the container app',
    ],
    [
      'a permitted container without -from, although a denied one has the name in its configuration',
      { ...working, caller: outsider, neighbors: [container('app')], from: undefined },
      'the container app',
    ],
    ['the host without -from, if no container is permitted', { ...denied, from: undefined }, 'this host'],
    [
      'the default bridge without -from, if that is permitted',
      { ...working, instances: [privateTo('bridge')], caller: outsider, from: undefined },
      'a new container on the default bridge',
    ],
    [
      'the host without -from, if the permitted containers have only an internal network',
      { ...working, networks: { apps: { Internal: true } }, from: undefined },
      'this host',
    ],
  ])('succeeds from %s', async (_, scene, caller) => {
    const { output, ...result } = await summary(web, scene);
    expect(result).toMatchObject({ verdict: 'Connections to web reach 1 of 1 instance.', hasFailed: false, codes: [] });
    expect(output).toContain(`From ${caller}, web.virtual.consul resolves`);
    expect(output).toMatch(/Who may call\n {2}Port 80 is private to the network \w+\. Containers on that network/);
  });

  test('says that a server on an internal network sees another source address, unless the port is ordinary', async () => {
    expect((await diagnose(web, working)).output).toContain("sees its network's gateway instead");
    expect((await diagnose(web)).output).not.toContain('gateway');
  });

  test('lists the networks for scripts', async () => {
    const { details } = await diagnose(web, working);
    expect(details).toMatchObject({ instances: [{ privateTo: ['apps'], connection: 'connected' }] });
  });
});

describe('a denied call', () => {
  test.each<[string, Scene, string]>([
    [
      'another network',
      denied,
      'web is private to the network apps. blog is only on other. Attach it to apps, if it is meant to have access.',
    ],
    [
      "another container's network",
      { ...denied, caller: inNetworkOf('container:blog'), neighbors: [outsider] },
      'app uses the network of blog, which is only on other. Attach blog to apps,',
    ],
    [
      'a shared network without inter-container communication',
      {
        ...denied,
        instances: [privateTo('host')],
        networks: { other: { Options: { 'com.docker.network.bridge.enable_icc': 'false' } } },
      },
      'The network other has the option enable_icc=false, so it permits no calls. Attach both containers to a network without',
    ],
    [
      'a shared network that lacks inter-container communication only on this host',
      {
        ...denied,
        instances: [privateTo('other')],
        networks: { other: { Options: { 'com.docker.network.bridge.enable_icc': '0' } } },
      },
      'The network other has the option enable_icc=false, so it permits no calls. Attach both containers to a network without',
    ],
    [
      'an internal network of the service',
      { ...denied, networks: { apps: { Internal: true } } },
      'Attach it to apps, and keep a network that is not internal.',
    ],
    [
      'a network that this host lacks',
      { ...denied, instances: [privateTo('a,b')] },
      'Attach it to a or b, if it is meant to have access. This host has no such network yet.',
    ],
  ])('names %s', async (_, scene, text) => {
    expect(await summary(web, scene)).toMatchObject({
      verdict: 'Calls to web fail:',
      codes: ['caller_not_permitted'],
      text: expect.stringContaining(text),
    });
  });

  test('is reported after a failed lookup too', async () => {
    const caller = container('blog', { networks: { other: '172.19.0.2' }, Dns: [] });
    expect((await summary(web, { ...denied, caller })).codes).toEqual(['caller_resolver', 'caller_not_permitted']);
  });

  test('is a warning if another instance admits the caller', async () => {
    const instances = [privateTo('apps'), privateTo('other', { service: { ID: 'second', Port: 56_001 } })];
    expect(await summary(web, { ...working, instances })).toMatchObject({
      verdict: 'Connections to web reach 1 of 2 instances.',
      hasFailed: false,
      text: expect.stringMatching(/^1 of the 2 instances of web is private to the network other\. app is only on apps/),
    });
  });

  test('is not reported for an instance that receives no calls', async () => {
    const failing = privateTo('other', { service: { ID: 'second', Port: 56_001 }, check: { Status: 'critical' } });
    const instances = [privateTo('apps'), failing];
    expect(await summary(web, { ...working, instances })).toMatchObject({ hasFailed: false, codes: [] });
  });

  test('concerns only the private port of a name that also has an ordinary one', async () => {
    const instances = [privateTo('apps'), instance('web', { port: 9187, service: { Port: 56_001 } })];
    const scene = { ...denied, instances };
    expect(await summary('web.virtual.consul:9187', scene)).toMatchObject({ hasFailed: false, codes: [] });
    for (const call of [web, 'web.virtual.consul']) {
      expect(await summary(call, scene)).toMatchObject({
        hasFailed: true,
        codes: ['caller_not_permitted'],
        text: expect.stringMatching(/^Port 80 of web is private to the network apps\./),
      });
    }
  });
});

describe('a direct call', () => {
  const { Service } = privateTo('apps');
  const direct: Scene = {
    ...working,
    fromCaller: { [clusterPort]: 'refused', '10.0.0.2:80': 'refused', [`${resolver}:56000`]: 'timed out' },
    api: { 'catalog/node-services/h1': { Services: [Service] }, 'catalog/node-services/h2': { Services: [Service] } },
  };

  test.each([
    'web.service.consul',
    'web.service.consul:80',
    'web.service.consul:56000',
    clusterPort,
    `${resolver}:56000`,
  ])('to %s fails, and the virtual name is recommended', async (call) => {
    expect(await summary(call, direct)).toMatchObject({
      hasFailed: true,
      codes: ['private_port_needs_name'],
      text: expect.stringMatching(/accepts only calls by its virtual or short name.* Call web\.virtual\.consul:80\./),
    });
  });

  test('from an agent without virtual addresses is told to enable them', async () => {
    const api = { 'agent/virtual-addresses': { enabled: false, addresses: [] } };
    expect(await summary('web', { ...direct, api })).toMatchObject({
      codes: ['private_port_needs_name'],
      text: expect.stringContaining("Start this host's agent with -virtual-addresses"),
    });
  });
});

describe('a failing instance', () => {
  const refused: Scene = { ...working, marked: { [clusterPort]: 'refused' } };
  const silent: Scene = { ...working, marked: { [clusterPort]: 'timed out' } };
  const checked = [privateTo('apps', { check: { Type: 'tcp' } })];

  test.each<[string, Scene, string, RegExp]>([
    [
      'a firewall that drops the marked SYN',
      { ...silent, records: { h2: { source: '' } } },
      'marked_syn_dropped',
      /drops the marked SYN.*WireGuard/,
    ],
    [
      'a closed firewall',
      { ...silent, records: { h2: { source: '' } }, fromHost: { [clusterPort]: 'timed out' } },
      'instance_unreachable',
      /Allow TCP ports 56000-60999/,
    ],
    [
      'an invalid mark',
      { ...refused, listens: ['0.0.0.0:80'], records: { h2: { events: ['routed', 'denied'] } } },
      'marked_syn_refused',
      /without a valid mark.*alters the mark.*gossip keys.*WireGuard/,
    ],
    [
      'a program on another port, even if its check has passed',
      { ...refused, instances: checked, listens: ['0.0.0.0:81'] },
      'connection_refused',
      /0\.0\.0\.0:81/,
    ],
    [
      'a program on loopback, even if its check has passed',
      { ...refused, instances: checked, listens: ['127.0.0.1:80'] },
      'connection_refused',
      /listens only on 127\.0\.0\.1:80(?!.*mark)/,
    ],
    [
      'no mark after a refusal without a record',
      { ...refused, instances: checked },
      'connection_refused',
      /^(?!.*mark).*cannot be read/,
    ],
    ['no mark after a timeout without a record', silent, 'instance_unreachable', /^(?!.*mark).*is unknown/],
  ])('names %s', async (_, scene, code, says) => {
    expect(await summary(web, scene)).toMatchObject({
      verdict: 'Calls to web fail:',
      codes: [code],
      text: expect.stringMatching(says),
    });
  });

  test.each([
    ['127.0.0.1:80', true],
    ['0.0.0.0:80', false],
  ])('with a failing check and a socket on %s has its sockets described: %s', async (socket, isDescribed) => {
    const instances = [privateTo('apps', { check: { Status: 'critical' } })];
    const { codes, text } = await summary(web, { ...refused, instances, listens: [socket] });
    expect([codes, text.includes(socket)]).toEqual([['check_failing'], isDescribed]);
  });
});

describe("a command outside of the host's network", () => {
  const onBridge: Scene = {
    ...working,
    marked: { [clusterPort]: 'refused' },
    fromCaller: { [atName]: 'connected' },
    hostSystem: { interfaces: () => [] },
  };

  test("relies on the container's call", async () => {
    expect(await summary(web, onBridge)).toMatchObject({ hasFailed: false, codes: [] });
  });

  test('does not claim that the host connects if that call fails', async () => {
    expect(await summary(web, { ...onBridge, fromCaller: { [atName]: 'refused' } })).toMatchObject({
      codes: ['caller_not_tested'],
      text: expect.stringMatching(/is refused\. The private instances of web were not tested directly/),
    });
  });

  test.each(['web', web])('does not test %s without agent:read', async (call) => {
    expect(await summary(call, { ...onBridge, from: undefined, api: { 'agent/self': 403 } })).toMatchObject({
      verdict: 'Calls to web were not tested:',
      hasFailed: false,
    });
  });
});

test('a marked connection tries other source ports while they are in use', async () => {
  const tried: number[] = [];
  const system = emptySystem({
    connect: async (endpoint, port) => ({
      ...endpoint,
      result: tried.push(port!) < 200 ? 'no local port' : 'connected',
    }),
  });
  expect(await dialMarked(system, { host: '10.0.0.2', port: 56_000 })).toMatchObject({ result: 'connected' });
  expect(new Set(tried.filter((port) => port >= probeSourcePorts.first && port <= probeSourcePorts.last)).size).toBe(
    200,
  );
});
