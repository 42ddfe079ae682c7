// Tests the verdict of `doctor NAME` for given observations. test/engine/diagnosis.test.ts makes real ones.
import { expect, test } from 'vitest';
import { judgeCall } from '../../../src/cli/cluster-view/calls/call-diagnosis.ts';
import { parseCalledName } from '../../../src/cli/cluster-view/calls/called-name.ts';
import { chooseCaller } from '../../../src/cli/cluster-view/calls/callers.ts';
import { type ProblemCode, problemKinds } from '../../../src/interfaces/index.ts';

const [dnsName, address, agentResolver] = ['web.virtual.consul', '198.18.0.1', '172.17.0.1'];

const attempts = (result: string, host = address) => [{ host, port: 80, result }];

function container(name: string, { Dns = [agentResolver], configuration = '', ...more }: Record<string, unknown> = {}) {
  const owner = {
    Id: name,
    HostConfig: { Dns },
    NetworkSettings: { Networks: { apps: { IPAddress: more['address'] } } },
  };
  const networks = [{ Name: 'apps', Driver: 'bridge' }];
  return {
    id: name,
    name,
    state: 'running',
    owner,
    networks,
    variables: [],
    configuration,
    isKnownCaller: true,
    ...more,
  };
}

function instance({ Type = 'http', ...more }: Record<string, unknown> = {}) {
  const Checks = [{ CheckID: 'probe', ServiceID: 'web-1', Status: 'passing', Type }];
  return {
    instance: { Node: { Node: 'h2' }, Service: { ID: 'web-1', Service: 'web', Port: 80 }, Checks },
    ...{ health: { state: 'passing' }, endpoint: { host: '10.0.0.2', port: 56_000 } },
    ...{ isUsed: true, excluded: '', connection: 'connected', ...more },
  };
}

const problem = (code: ProblemCode, subject = '') => ({
  code,
  ...problemKinds[code],
  subject,
  cause: 'C.',
  remedy: 'R.',
});

/** Judges a working call, with the given changes. */
function judgement({
  text = `${dnsName}:80`,
  problems = [],
  remote = [],
  call = {},
  ofInstances = [],
  ...more
}: Record<string, unknown> = {}) {
  const lookup = { addresses: [address] };
  const trace = {
    ...{
      called: parseCalledName(text as string, 'consul'),
      dnsName,
      isVirtual: true,
      lookup,
      revokedNodes: [],
      from: 'app',
    },
    meaning: { withShortName: [], projects: [] },
    host: { name: 'h1', problems },
    cluster: { nodes: [{ Node: 'h2' }], reports: [], reportsGap: '', problemsByNode: new Map([['h2', remote]]) },
    instances: [instance()],
    hostAttempts: attempts('connected'),
    containerCall: {
      ...{ name: dnsName, ...lookup, agentLookup: lookup, attempts: attempts('connected') },
      hostsWithoutLargePackets: [],
      deadResolvers: [],
      ...{ caller: container('app'), containers: [], networks: [], resolvers: [], agentResolver, ...(call as object) },
    },
    ...more,
  };
  return judgeCall(trace as never, ofInstances as never);
}

function judge(changes: Record<string, unknown>) {
  const { verdict, findings } = judgement(changes);
  return [verdict, ...findings.map(({ severity, code }) => `${severity} ${code}`)];
}

const [fails, canFail, works] = ['Calls to web fail:', 'Calls to web can fail:', 'Calls to web reach 1 of 1 instance.'];
const timedOut = { call: { attempts: attempts('timed out') } };
const onlyHost = { from: undefined, containerCall: { reason: 'x', isExpected: false }, hostAttempts: [] };
const elsewhere = { addresses: ['172.18.0.9'], attempts: attempts('connected', '172.18.0.9') };

test.each([
  ['a working call', {}, [`No problems found. ${works}`]],
  [
    'a path that loses large packets',
    { call: { hostsWithoutLargePackets: ['10.0.0.2'] } },
    [works, 'warning large_packets_lost'],
  ],
  [
    'a failure of container DNS',
    { problems: [problem('container_dns_failure')] },
    [canFail, 'critical container_dns_failure'],
  ],
  [
    'a limit of the table',
    { problems: [problem('virtual_addresses_limited', 'networks')] },
    [works, 'warning virtual_addresses_limited'],
  ],
  [
    'problems of other names and of the agent itself',
    {
      problems: [
        problem('virtual_addresses_limited', 'udp logs.virtual.consul'),
        problem('name_without_instance', 'db.virtual.consul'),
        problem('instance_unreachable', '10.0.0.3:56000'),
        problem('reload_failed'),
      ],
    },
    [`No problems found. ${works}`],
  ],
  [
    'failed calls of other containers',
    { problems: [problem('instance_unreachable', '10.0.0.2:56000'), problem('name_without_instance', dnsName)] },
    [works, 'warning instance_unreachable', 'warning name_without_instance'],
  ],
  [
    "a problem of the instance's host",
    { remote: [problem('docker_unreachable')] },
    [works, 'warning docker_unreachable'],
  ],
  ['a port that leads to another one', { text: `https://${dnsName}/` }, [works, 'warning port_translated']],
  [
    'two resolvers on the default bridge',
    { call: { resolvers: [agentResolver, '10.0.0.53'], caller: container('app', { networks: [{ Name: 'bridge' }] }) } },
    [works, 'warning caller_resolver'],
  ],
  ['a block of the container', timedOut, [fails, 'critical caller_blocked']],
  ['missing rules', { ...timedOut, hostAttempts: attempts('timed out') }, [fails, 'critical translation_failed']],
  [
    "a block of only the host's own connections",
    { instances: [instance({ connection: 'timed out' })], hostAttempts: attempts('timed out') },
    [works, 'warning instance_unreachable'],
  ],
  [
    'a revoked host',
    { ...timedOut, instances: [instance({ connection: 'refused' })], revokedNodes: ['h1'] },
    [fails, 'critical host_revoked'],
  ],
  [
    'an agent without virtual addresses',
    { isVirtual: false, dnsName: 'web.service.consul' },
    [fails, 'critical virtual_addresses_off'],
  ],
  [
    'a proxy',
    { call: { caller: container('app', { variables: ['http_proxy=http://proxy'] }) } },
    [works, 'warning caller_uses_proxy'],
  ],
  [
    'a proxy with an exception',
    { call: { caller: container('app', { variables: ['http_proxy=http://proxy', 'NO_PROXY=localhost,.consul'] }) } },
    [`No problems found. ${works}`],
  ],
  [
    'other containers with the wrong gateway',
    { from: undefined, call: { deadResolvers: [{ cause: 'C.', remedy: 'R.' }] } },
    [works, 'warning caller_resolver'],
  ],
  [
    'another container with the name',
    {
      text: 'web:80',
      call: { name: 'web', ...elsewhere, containers: [container('old-web', { address: '172.18.0.9' })] },
    },
    ['Calls to web reach the container old-web without the agent.', 'warning unexpected_address'],
  ],
  [
    'a name with a port and without its domain',
    { text: 'web:80', from: undefined },
    [works, 'warning full_name_needed'],
  ],
  [
    'a named container that cannot be used',
    { containerCall: { reason: 'x', isExpected: true } },
    [canFail, 'critical caller_not_tested'],
  ],
  [
    'a token that may not read the agent',
    { ...onlyHost, host: undefined, lookup: undefined },
    [works, 'warning host_unknown'],
  ],
  [
    'a DNS server that does not respond',
    { ...onlyHost, lookup: { addresses: [], error: 'no response' } },
    [works, 'warning lookup_failed'],
  ],
])('the verdict for %s', (_, changes, expected) => {
  expect(judge(changes)).toEqual(expected);
});

test.each([
  ['without a check', { health: { state: 'unchecked' } }, 'no health check sends it a request'],
  ['with only a TCP check', { Type: 'tcp' }, 'no health check sends it a request'],
  ['on a UDP port', { connection: undefined }, 'could be tested with a TCP connection'],
])('an instance %s is not declared free of problems', (_, changes, limit) => {
  expect(judge({ instances: [instance(changes)] })).toEqual([expect.stringMatching(`^${works} .*${limit}`)]);
});

/** Returns an instance on h2 that this host cannot reach. */
function unreachable(host: string, isUsed = true) {
  const Service = { ID: 'web-1', Service: 'web', Address: host, Port: 80 };
  const registered = { Node: { Node: 'h2', Address: '10.0.0.2' }, Service, Checks: [] };
  return instance({ instance: registered, endpoint: { host, port: 80 }, connection: 'unreachable', isUsed });
}

const lan = (Driver: string) => [{ Name: 'lan', Driver, IPAM: { Config: [{ Subnet: '10.0.0.0/28' }] } }];

/** Returns a failed call to an unregistered container, whose address comes from Docker's own DNS. */
function directCall(port: number, result: string, Options = {}) {
  const host = '172.18.0.9';
  const NetworkSettings = { Networks: { apps: { IPAddress: host } }, Ports: { '80/tcp': [{ HostPort: '8080' }] } };
  const containers = [container('web', { owner: { NetworkSettings }, networks: [{ Name: 'apps', Options }] })];
  return {
    text: `web:${port}`,
    instances: [],
    hostAttempts: [],
    ofInstances: [{ code: 'container_not_registered', severity: 'critical' }],
    call: { name: 'web', addresses: [host], attempts: [{ host, port, result }], containers },
  };
}

test.each([
  ['a published port in a call between containers', directCall(8080, 'refused'), /Call web:80\.$/],
  [
    'a network without inter-container communication',
    directCall(80, 'timed out', { 'com.docker.network.bridge.enable_icc': 'false' }),
    /The network apps does not let its containers reach each other/,
  ],
  ['a wrong registered address', { ...timedOut, instances: [unreachable('10.0.0.77')] }, /SERVICE_IP/],
  [
    'a bridge network that contains the address of a failed node',
    {
      instances: [unreachable('10.0.0.2', false)],
      hostAttempts: [],
      ofInstances: [{ code: 'host_down', severity: 'critical' }],
      call: { attempts: [], networks: lan('bridge') },
    },
    /Docker network lan contains 10\.0\.0\.2/,
  ],
  [
    'a firewall, although a macvlan network contains the address of the node',
    { instances: [unreachable('10.0.0.2')], call: { ...timedOut.call, networks: lan('macvlan') } },
    /A firewall or a missing route/,
  ],
  ['exhausted ephemeral ports', { call: { attempts: attempts('no local port') } }, /ip_local_port_range/],
  ['an unreadable resolv.conf', { call: { addresses: [], attempts: [], isResolvConfDenied: true } }, /chmod 644/],
  [
    "the loss of Docker's rules",
    { ...timedOut, problems: [problem('virtual_addresses_limited', 'docker-rules')] },
    /Restart Docker/,
  ],
])('the first finding names %s', (_, changes, expected) => {
  const { verdict, findings } = judgement(changes);
  expect([verdict, `${findings[0]?.cause} ${findings[0]?.remedy}`]).toEqual([fails, expect.stringMatching(expected)]);
});

test("a failed call through Docker's own DNS is not attributed to a missing registration", () => {
  expect(judge(directCall(80, 'refused'))).toEqual([fails, 'critical connection_refused']);
});

test('the default caller is the one most likely to make the call, and to fail', () => {
  const configuration = `url=http://${dnsName}/`;
  const containers = [
    container('unrelated', { Dns: [] }),
    container('web-1', { Dns: [], configuration }),
    container('resolves'),
    container('calls', { configuration }),
    container('cannot-resolve', { Dns: [], configuration }),
  ];
  const criteria = { name: dnsName, project: undefined, agentResolver, instanceIds: new Set(['web-1']) };
  const chosen = [2, 3, 4, 5].map((count) => chooseCaller(containers.slice(0, count) as never, criteria)?.name);
  expect(chosen).toEqual([undefined, 'resolves', 'calls', 'cannot-resolve']);
});
