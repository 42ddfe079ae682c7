// Tests the reason and the remedy for a port that is not registered, and whether it is reported as a problem.
import { describe, expect, test } from 'vitest';
import { endpointsOf } from '../../../../../helpers/components/registrator.ts';
import {
  awsvpcPause,
  inCompose,
  inEcsTask,
  listOf,
  mapSetup,
  type Setup,
  type Skip,
  skipsOf,
  web,
} from '../support.ts';

const publish = 'port 80/tcp=80 (opens the port to all clients of this host)';
const internally = "label SERVICE_INTERNAL=true (registers the container's address for clients on the same network)";
const ignore = 'label SERVICE_IGNORE=yes (marks the port as intentionally not registered)';
const unpublished: Skip = {
  port: '80/tcp',
  reason: 'not published on the host',
  hint: 'publish it with -p or -P, or set SERVICE_INTERNAL=true',
  set: [publish, internally, ignore],
  isProblem: false,
};
const inSwarm = { 'com.docker.swarm.service.id': 's1' };
const ingress = { ingress: { Driver: 'overlay' } };
const withClusterPorts = { clusterPortAccess: 'members' } as const;

describe('a port that is only exposed', () => {
  test.each<[string, Setup, Partial<Skip>]>([
    ['can be published, registered internally or ignored', {}, {}],
    ['is a problem if its publication was requested', { requested: { '80/tcp': [] } }, { isProblem: true }],
    ['is a problem if that request has no protocol', { requested: { 80: [] } }, { isProblem: true }],
    ['is not published by a binding without a host port', { runtime: { '80/tcp': [{ HostPort: '' }] } }, {}],
    [
      'needs a port mapping on ECS',
      { labels: inEcsTask },
      { hint: 'add it to portMappings in the task definition, or set SERVICE_INTERNAL=true' },
    ],
    [
      'must be published by the owner of a shared network',
      { owner: {} },
      {
        reason: 'not published on the host by vpn, whose network it uses',
        hint: 'publish it there: -p 80:80 for vpn; or set SERVICE_INTERNAL=true',
        set: ['port 80/tcp=80 for vpn (opens the port to all clients of this host)', internally, ignore],
      },
    ],
    [
      'may be in the routing mesh if the engine is a swarm worker',
      { labels: inSwarm, attached: ingress },
      {
        reason: 'not published on the host; only swarm managers report the ports of the routing mesh',
        hint: 'publish it with mode=host, or run the registrator on a manager',
        set: [internally, ignore],
        isProblem: true,
      },
    ],
    ['is not in the mesh if a manager says so', { labels: inSwarm, attached: ingress, facts: { mesh: [] } }, {}],
    ['is not in the mesh without the ingress network', { labels: inSwarm }, {}],
    ['is not in the mesh without a swarm service', { attached: ingress }, {}],
    ['gets the usual advice if one network is not internal', { attached: { a: { Internal: true }, b: {} } }, {}],
    ['gets the usual advice without any network', { attached: {} }, {}],
    [
      'can get a cluster port if the agent assigns them',
      { options: withClusterPorts },
      {
        hint: `set SERVICE_CLUSTER_PORTS=80 to open it to the cluster only; or ${unpublished.hint}`,
        set: [
          'label SERVICE_CLUSTER_PORTS=80 (opens the port to the cluster only)',
          'port 80/tcp= (opens the port to all clients of this host)',
          internally,
          ignore,
        ],
      },
    ],
    ['cannot get one on a rootless engine', { options: withClusterPorts, engine: { isRootless: true } }, {}],
  ])('%s', (_title, setup, difference) => {
    expect(skipsOf(mapSetup({ expose: ['80'], ...setup }))).toEqual([{ ...unpublished, ...difference }]);
  });

  test.each<[string, Setup, string]>([
    ['its own', { attached: { a: { Internal: true } } }, 'publish it and attach it'],
    [
      'all ports are requested and its',
      { attached: { a: { Internal: true } }, inspect: { HostConfig: { PublishAllPorts: true } } },
      'also attach it',
    ],
    ["its owner's", { owner: { attached: { a: { Internal: true } }, requested: { '80/tcp': [] } } }, 'also attach vpn'],
  ])('cannot be published if %s networks are all internal', (_title, setup, remedy) => {
    expect(skipsOf(mapSetup({ expose: ['80'], ...setup }))).toMatchObject([
      {
        reason: 'not published on the host: Docker does not publish ports on an internal network',
        hint: `${remedy} to a non-internal network, or set SERVICE_INTERNAL=true for clients on the same network`,
      },
    ]);
  });

  test("is also found in the engine's port map", () => {
    expect(skipsOf(mapSetup({ runtime: { '80/tcp': null } }))).toEqual([unpublished]);
  });

  test('must first be published by an owner whose networks are internal', () => {
    expect(skipsOf(mapSetup({ expose: ['80'], owner: { attached: { a: { Internal: true } } } }))).toMatchObject([
      { reason: 'not published on the host by vpn, whose network it uses' },
    ]);
  });

  test('a UDP port gets no cluster port, and a request for the TCP port does not concern it', () => {
    expect(skipsOf(mapSetup({ expose: ['80/udp'], requested: { 80: [] }, options: withClusterPorts }))).toMatchObject([
      { port: '80/udp', hint: unpublished.hint, isProblem: false },
    ]);
  });

  test('with several ports, the suggested labels name the port and keep the listed cluster ports', () => {
    const labels = { SERVICE_CLUSTER_PORTS: '81/private,82' };
    const [skip] = skipsOf(mapSetup({ expose: ['80'], labels, options: withClusterPorts }));
    expect(skip!.set.map((setting) => setting.split(' (')[0])).toEqual([
      'label SERVICE_CLUSTER_PORTS=81/private,82,80',
      'port 80/tcp=',
      'label SERVICE_80_INTERNAL=true',
      'label SERVICE_80_IGNORE=yes',
    ]);
  });
});

describe('a port is a problem only if a label asks for it', () => {
  const local = { 80: ['127.0.0.1:8080'] };
  const options = { tagsFromLabels: ['traefik.'] };
  test.each<[string, Setup, string[]]>([
    ...['ID', 'TAGS', 'ALIAS', 'CHECK_TTL'].map((key): [string, Setup, string[]] => [
      `SERVICE_${key} asks for an exposed port`,
      { expose: ['80'], labels: { [`SERVICE_${key}`]: '5s' } },
      ['80/tcp'],
    ]),
    [
      'SERVICE_PORT asks only for its own port',
      { expose: ['80'], labels: { SERVICE_NAME: 'a', SERVICE_PORT: '81' } },
      ['81/tcp'],
    ],
    ['metadata does not', { expose: ['80'], labels: { SERVICE_HOSTNAME: 'a', SERVICE_IDLE: 'b' } }, []],
    [
      'a name does not if another port is registered internally',
      { expose: ['80', '81'], labels: { SERVICE_NAME: 'a', SERVICE_81_INTERNAL: 'true' } },
      [],
    ],
    [
      'a Traefik route asks for its port',
      { expose: ['80', '81'], labels: { 'traefik.enable': 'true' }, options },
      ['80/tcp'],
    ],
    ['a port on loopback is private by default', { publish: local }, []],
    ['a misspelled label asks for a port on loopback', { publish: local, labels: { SERVICE_NAEM: 'a' } }, ['80/tcp']],
    [
      'a name does not ask for a port on loopback if another port is registered',
      { publish: { ...local, 81: ['8081'] }, labels: { SERVICE_NAME: 'a' } },
      [],
    ],
    [
      'a label for the port on loopback does',
      { publish: { ...local, 81: ['8081'] }, labels: { SERVICE_80_NAME: 'a' } },
      ['80/tcp'],
    ],
    [
      'a binding on loopback is no problem if the port has another one',
      { publish: { 80: ['127.0.0.1:8080', '8081'] }, labels: { SERVICE_80_NAME: 'a' } },
      [],
    ],
  ])('%s', (_title, setup, ports) => {
    const skips = skipsOf(mapSetup(setup));
    expect(skips).not.toEqual([]);
    expect(skips.filter(({ isProblem }) => isProblem).map(({ port }) => port)).toEqual(ports);
  });
});

describe('a port that a setting excludes', () => {
  const ignored = { reason: 'ignored by label SERVICE_80_IGNORE', hint: 'remove label SERVICE_80_IGNORE', set: [] };
  const unselected = { mode: 'host', expose: ['80'], publish: { 81: ['81'] } };
  const notSelected = {
    reason: 'not published on the host, while other ports of the container are published',
    hint: 'add -p 80:80; on the host network, -p only selects the ports to register',
    set: ['port 80/tcp=80'],
  };
  test.each<[string, Setup, Omit<Skip, 'port' | 'isProblem'>]>([
    ['names SERVICE_IGNORE', { ...web, labels: { SERVICE_80_IGNORE: 'yes' } }, ignored],
    ['names SERVICE_IGNORE if it is unpublished', { expose: ['80'], labels: { SERVICE_80_IGNORE: 'yes' } }, ignored],
    [
      'names -explicit',
      { ...web, labels: { SERVICE_NAME: '' }, options: { explicit: true } },
      {
        reason: '-explicit is enabled and no service name is set',
        hint: 'set SERVICE_NAME or SERVICE_80_NAME',
        set: ['label SERVICE_80_NAME'],
      },
    ],
    [
      'names SERVICE_PORT',
      { mode: 'host', expose: ['80'], labels: { SERVICE_PORT: '81' } },
      {
        reason: 'label SERVICE_PORT selects a different port',
        hint: 'list both ports: SERVICE_PORT=81,80',
        set: ['label SERVICE_PORT=81,80'],
      },
    ],
    ['names -p on the host network', unselected, notSelected],
    [
      'names the port mappings on the host network of ECS',
      { ...unselected, labels: inEcsTask },
      { ...notSelected, hint: 'add it to portMappings in the task definition' },
    ],
  ])('%s', (_title, setup, skip) => {
    const mapping = mapSetup(setup);
    expect([skipsOf(mapping), mapping.warnings]).toEqual([[{ port: '80/tcp', isProblem: false, ...skip }], []]);
  });

  test('SERVICE_IGNORE=false causes a warning', () => {
    expect(mapSetup({ ...web, labels: { SERVICE_IGNORE: 'false' } }).warnings).toEqual([
      'label SERVICE_IGNORE=false excludes the port, because any non-empty value does; remove it to register the port',
    ]);
  });
});

test('skipped ports are listed as unselected, unpublished, ignored, and then without an address', () => {
  const labels = { SERVICE_81_IGNORE: 'yes' };
  const bridged = mapSetup({ expose: ['82'], publish: { 80: ['127.0.0.1:80'], 81: ['81'] }, labels });
  const onHost = mapSetup({ mode: 'host', expose: ['82'], publish: { 81: ['81'] }, labels });
  expect([bridged, onHost].map(({ skipped }) => skipped.map(({ port }) => port))).toEqual([
    ['82/tcp', '81/tcp', '80/tcp'],
    ['82/tcp', '81/tcp'],
  ]);
});

describe('a container without a usable network', () => {
  const restarted = { inspect: { State: { Running: true, StartedAt: '2026-11-21T10:00:00Z' } } };
  const noAddress = { reason: 'network mode "none" has no address', set: ['label SERVICE_IP'] };
  const stopped = 'it uses the network of container vpn-id, which is not running';
  test.each<[string, Setup, Partial<Skip>]>([
    [
      'has an owner that was removed',
      { mode: 'container:vpn-id' },
      { reason: 'it uses the network of container vpn-id, which was not found', hint: 'recreate both containers' },
    ],
    [
      'has an owner that has stopped',
      { owner: { running: false } },
      { reason: stopped, hint: 'start that container, and then restart this one' },
    ],
    [
      'leaves a stopped owner to ECS',
      { owner: { running: false }, labels: inEcsTask },
      { reason: stopped, hint: 'ECS starts and stops this container; see the status of its task in ECS' },
    ],
    [
      'has an owner that was restarted',
      { owner: restarted },
      {
        reason: 'it lost its network when container vpn, whose network it uses, was restarted',
        hint: 'restart it: docker restart w1',
      },
    ],
    [
      'has an owner that uses a third container',
      { owner: { mode: 'container:third' } },
      {
        reason: "it uses the network of container vpn-id, which uses another container's network",
        hint: 'use the network of that other container directly',
      },
    ],
    ['has the network mode none', { mode: 'none' }, { ...noAddress, hint: 'attach the container to a network' }],
    [
      'has that mode in its task definition',
      { mode: 'none', labels: { ...inEcsTask, SERVICE_NAME: 'a' } },
      { ...noAddress, hint: 'deploy a new revision of the task definition with another networkMode' },
    ],
    [
      'is in an awsvpc task whose address is unknown',
      { owner: awsvpcPause, labels: inEcsTask },
      {
        reason: "its ECS task uses awsvpc networking, and the ECS agent on this host did not report the task's address",
        hint: 'let this agent reach port 51678 of the host, use network mode bridge or host in the task definition, or set SERVICE_IP',
        set: ['label SERVICE_IP'],
      },
    ],
    [
      'is on the host network of rootless Docker',
      { mode: 'host', facts: { hasIsolatedHostNetwork: true } },
      {
        reason:
          'with rootless Docker before 29.5, the host network is a separate network namespace that clients cannot reach',
        hint: 'use a bridge network and publish the port with -p',
      },
    ],
  ])('%s', (_title, setup, skip) => {
    expect(skipsOf(mapSetup({ expose: ['80'], ...setup }))).toEqual([{ port: '', set: [], isProblem: true, ...skip }]);
  });

  test('the restart of an owner on the host network does not affect the container', () => {
    const mapping = mapSetup({ expose: ['80'], owner: { mode: 'host', ...restarted } });
    expect(endpointsOf(mapping)).toEqual(['one 10.99.0.10:80']);
  });
});

describe('a container without ports', () => {
  const register = 'label SERVICE_REGISTER=true (registers the container without a port)';
  const declare = { hint: 'set SERVICE_PORT to the port it listens on', set: ['label SERVICE_PORT', register] };
  const declareOnEcs = {
    reason: 'it has no SERVICE_PORT label, and the agent cannot see the portMappings of its ECS task',
    hint: `${declare.hint}, in the container's dockerLabels in the task definition`,
    set: declare.set,
  };
  const mapPort = {
    hint: 'add its port to portMappings in the task definition, or set SERVICE_REGISTER=true in dockerLabels',
  };
  const options = { internal: true };
  test.each<[string, Setup, Partial<Skip>]>([
    [
      'should publish one',
      {},
      { hint: 'publish a port with -p, add EXPOSE to the image, or set SERVICE_REGISTER=true' },
    ],
    [
      'should list a cluster port if the agent assigns them',
      { options: withClusterPorts },
      {
        hint: 'list its port in SERVICE_CLUSTER_PORTS (with x-portolan, in "expose"), publish it with -p, or set SERVICE_REGISTER=true',
      },
    ],
    ['should declare one on the host network', { mode: 'host' }, declare],
    ['should declare one with container addresses', { options }, declare],
    ['should declare one if its owner is on the host network', { owner: { mode: 'host' } }, declare],
    ["should declare one if its owner's address is registered", { owner: web, options }, declare],
    [
      "should choose one of its owner's published ports",
      { owner: { expose: ['79'], publish: { 80: ['8080'], 90: ['8090'] } } },
      {
        hint: `${declare.hint}; published by vpn, whose network it uses: 80/tcp, 90/tcp`,
        set: ['label SERVICE_PORT=80', register],
      },
    ],
    [
      'should have its owner publish one',
      { owner: { expose: ['79'] } },
      { hint: 'publish its port for vpn, whose network it uses, and set SERVICE_PORT to it here' },
    ],
    [
      'should have its owner publish one if only the owner belongs to an ECS task',
      { owner: { expose: ['79'], labels: inEcsTask } },
      { hint: 'publish its port for vpn, whose network it uses, and set SERVICE_PORT to it here' },
    ],
    ['should map one on ECS', { labels: inEcsTask }, mapPort],
    [
      'should map one if its ECS pause container is on a bridge',
      { labels: inEcsTask, owner: { ...awsvpcPause, mode: 'bridge' } },
      mapPort,
    ],
    ['should declare one on the host network of ECS', { labels: inEcsTask, mode: 'host' }, declareOnEcs],
    ['should declare one with container addresses on ECS', { labels: inEcsTask, options }, declareOnEcs],
    [
      'should declare one in an awsvpc task',
      { labels: inEcsTask, owner: awsvpcPause, facts: { task: { ipv4: '10.5.0.7' } } },
      declareOnEcs,
    ],
  ])('%s', (_title, setup, skip) => {
    expect(skipsOf(mapSetup(setup))).toEqual([
      { port: '', reason: 'no exposed or published ports', set: [register], isProblem: false, ...skip },
    ]);
  });
});

describe('consecutive skipped ports', () => {
  test.each<[string, Setup, string[]]>([
    ['ten form a range', { exposeAsWritten: ['100-109/udp'] }, ['100-109/udp']],
    [
      'nine are listed singly',
      { exposeAsWritten: ['100-108', '200-209'] },
      [...listOf(9, (index) => `${100 + index}/tcp`), '200-209/tcp'],
    ],
    ['a gap ends a range', { exposeAsWritten: ['100-109', '111-120'] }, ['100-109/tcp', '111-120/tcp']],
    ['another protocol ends a range', { exposeAsWritten: ['100-109', '110/udp'] }, ['100-109/tcp', '110/udp']],
    [
      'another reason ends a range',
      { publish: Object.fromEntries(listOf(11, (index) => [100 + index, [`127.0.0.${index < 10 ? 1 : 2}:80`]])) },
      ['100-109/tcp', '110/tcp'],
    ],
    [
      'another hint ends a range',
      { exposeAsWritten: ['100-110'], requested: { '110/tcp': [] }, attached: { back: { Internal: true } } },
      ['100-109/tcp', '110/tcp'],
    ],
    ['a hint may name each port', { exposeAsWritten: ['100-109'], owner: {} }, ['100-109/tcp']],
  ])('%s', (_title, setup, ports) => {
    expect(mapSetup(setup).skipped.map(({ port }) => port)).toEqual(ports);
  });

  test.each<[Setup, string[]]>([
    [{}, ['port 100-109/tcp=100-109']],
    [
      { options: withClusterPorts, labels: { SERVICE_CLUSTER_PORTS: '80' } },
      ['label SERVICE_CLUSTER_PORTS=80,100-109', 'port 100-109/tcp='],
    ],
  ])('with %j, the suggested settings cover the range', (setup, first) => {
    const [skip] = skipsOf(mapSetup({ exposeAsWritten: ['100-109'], ...setup }));
    expect(skip!.set.map((setting) => setting.split(' (')[0])).toEqual([
      ...first,
      'label SERVICE_100-109_INTERNAL=true',
      'label SERVICE_100-109_IGNORE=yes',
    ]);
  });

  test.each([
    [256, []],
    [257, ['only the first 256 ports that are not registered are listed']],
  ])('of %i separate ports, 256 are listed', (count, notes) => {
    const mapping = mapSetup({ expose: listOf(count, (index) => String(100 + 2 * index)) });
    expect([mapping.skipped.length, mapping.notes, mapping.warnings]).toEqual([256, notes, []]);
  });
});

test('the ports of a Service Connect pause container count only if it publishes no exposed port', () => {
  const named = (name: string) => ({ ...inEcsTask, 'com.amazonaws.ecs.container-name': name });
  const owner = { publish: { 80: ['8080'], 81: ['8081'] }, labels: named('~internal~ecs~pause-app') };
  const portsOf = (expose: string[]) =>
    mapSetup({ expose, owner, labels: named('app') }).services.map(({ port }) => port);
  expect([portsOf(['79']), portsOf(['79', '80'])]).toEqual([['80/tcp', '81/tcp'], ['80/tcp']]);
});

test('an ignored container gets warnings about the checks of a port that is registered as an exception', () => {
  const labels = { SERVICE_IGNORE: 'yes', SERVICE_80_IGNORE: '', SERVICE_CHECK_TCP: '81' };
  expect(mapSetup({ ...web, labels }).warnings).toEqual([
    expect.stringContaining('the address in the value is ignored'),
  ]);
});

describe('a port whose publication fails on an internal network', () => {
  const onInternal = { attached: { back: { Internal: true } } };
  const requested = { ...onInternal, requested: { '80/tcp': [] } };
  const publishAll = { ...onInternal, inspect: { HostConfig: { NetworkMode: 'back', PublishAllPorts: true } } };
  const effect = '(publishes the port, and also lets the container connect to other networks)';

  test.each<[string, Setup, string]>([
    ['the container', requested, 'network bridge'],
    ['a Compose service', { ...requested, labels: inCompose }, 'network published=back'],
    ['the owner of a shared network', { owner: requested, labels: inCompose }, 'network bridge for vpn'],
    ['an owner with -P', { owner: publishAll }, 'network bridge for vpn'],
  ])('needs another network for %s', (_title, setup, fix) => {
    expect(skipsOf(mapSetup({ expose: ['80'], ...setup }))[0]!.set).toEqual([`${fix} ${effect}`, internally, ignore]);
  });
});

test('a range of ports has the reason and the remedy of its ports', () => {
  expect(skipsOf(mapSetup({ expose: listOf(10, (index) => String(80 + index)) }))).toMatchObject([
    { port: '80-89/tcp', reason: unpublished.reason, hint: unpublished.hint, isProblem: false },
  ]);
});

test('on a shared host network, only the -p of the container itself selects ports', () => {
  const owner = { mode: 'host', publish: { 81: ['81'] } };
  expect(endpointsOf(mapSetup({ owner, expose: ['80'] }))).toEqual(['one 10.99.0.10:80']);
  const selected = mapSetup({ owner, expose: ['79'], ...web });
  expect(selected.services.map(({ port }) => port)).toEqual(['80/tcp']);
  expect([selected.skipped.length, selected.notableSkips]).toEqual([1, []]);
});

test('a container without ports is told the ports that the owner of its network has published with -P', () => {
  expect(skipsOf(mapSetup({ owner: { ...web, requested: {} } }))[0]!.set).toContain('label SERVICE_PORT=80');
});

test('a port of an ECS task without an address is reported with the reason', () => {
  const { skipped } = mapSetup({ owner: awsvpcPause, expose: ['80'], facts: { task: {} } });
  expect(skipped).toMatchObject([{ port: '80/tcp', reason: expect.stringContaining('uses awsvpc networking') }]);
});

test('a declared port that is not published is reported if its own SERVICE_IP is unusable', () => {
  const labels = { SERVICE_PORT: '80', SERVICE_IP: '10.1.1.1', SERVICE_80_IP: '0.0.0.0' };
  expect(skipsOf(mapSetup({ labels }))).toMatchObject([{ port: '80/tcp', reason: unpublished.reason }]);
});

test('a container whose only reachable port is ignored gets no service without a port', () => {
  expect(mapSetup({ ...web, labels: { SERVICE_REGISTER: 'true', SERVICE_80_IGNORE: 'yes' } }).services).toEqual([]);
});

test('a private port is reachable on the internal network of the owner', () => {
  const { services } = mapSetup({
    owner: { attached: { back: { Internal: true } } },
    labels: { SERVICE_CLUSTER_PORTS: '80/private' },
    options: withClusterPorts,
  });
  expect(services.map(({ port }) => port)).toEqual(['80/tcp']);
});

test('the advice for a Compose service lists all of its internal networks', () => {
  const attached = { a: { Internal: true }, b: { Internal: true } };
  const { skipped } = mapSetup({ attached, expose: ['80'], requested: { '80/tcp': [] }, labels: inCompose });
  expect(skipped[0]!.set[0]).toMatchObject({ what: 'network', name: 'published', value: 'a,b' });
});

test('PublishAllPorts=false, as Docker reports it, does not request a publication', () => {
  const inspect = { HostConfig: { NetworkMode: 'back', PublishAllPorts: false } };
  const { skipped } = mapSetup({ attached: { back: { Internal: true } }, expose: ['80'], inspect });
  expect(skipped[0]!.hint).toMatch(/^publish it and attach it/);
});

test('every loopback port of a container that requests a service is a problem', () => {
  const onLoopback = { 80: ['127.0.0.1:8080'], 81: ['127.0.0.1:8081'] };
  const skips = skipsOf(mapSetup({ publish: onLoopback, labels: { SERVICE_NAME: 'a' } }));
  expect(skips.map(({ isProblem }) => isProblem)).toEqual([true, true]);
});

test('SERVICE_IGNORE is the reason for a port that -explicit also excludes', () => {
  const { skipped } = mapSetup({ ...web, labels: { SERVICE_80_IGNORE: 'yes' }, options: { explicit: true } });
  expect(skipped).toMatchObject([{ reason: 'ignored by label SERVICE_80_IGNORE' }]);
});

test('a container without ports is told a port that the owner of its network publishes on one address', () => {
  const owner = { publish: { 80: ['10.1.1.1:8080'] } };
  expect(skipsOf(mapSetup({ owner }))[0]!.set).toContain('label SERVICE_PORT=80');
});

test('an ECS container without ports needs SERVICE_PORT if a label selects container addresses', () => {
  const [skip] = skipsOf(mapSetup({ labels: { ...inEcsTask, SERVICE_INTERNAL: 'true' } }));
  expect(skip!.set).toContain('label SERVICE_PORT');
});

test('each private port that is published to other machines causes a warning', () => {
  const { warnings } = mapSetup({
    publish: { 80: ['8080'], 81: ['8081'] },
    labels: { SERVICE_CLUSTER_PORTS: '80/private,81/private' },
    options: withClusterPorts,
  });
  expect(warnings).toEqual([80, 81].map((port) => expect.stringContaining(`port ${port} is not private`)));
});

test('a listed port keeps its host ports if any of them is open to other machines', () => {
  const mapping = mapSetup({
    publish: { 80: ['127.0.0.1:8080', '8081'] },
    labels: { SERVICE_CLUSTER_PORTS: '80' },
    options: withClusterPorts,
  });
  expect(endpointsOf(mapping)).toEqual(['one 10.99.0.10:8081']);
});

test('a private port is reachable if only the second internal network gives the host an address', () => {
  const { services } = mapSetup({
    attached: { a: { Internal: true, Driver: 'macvlan' }, b: { Internal: true } },
    labels: { SERVICE_CLUSTER_PORTS: '80/private' },
    options: withClusterPorts,
  });
  expect(services.map(({ port }) => port)).toEqual(['80/tcp']);
});

test('a container that shares a network keeps its own labels beside those of its swarm service', () => {
  const mapping = mapSetup({
    owner: { ...web, image: 'vpn' },
    labels: { SERVICE_PORT: '80' },
    facts: { serviceLabels: { SERVICE_TAGS: 'a' } },
  });
  expect(mapping.services).toMatchObject([{ id: 'reghost:w1:80', definition: { name: 'one', tags: ['a'] } }]);
});

test('an exposed port keeps its reason beside a declared port that is not published either', () => {
  const { skipped } = mapSetup({ expose: ['79'], labels: { SERVICE_PORT: '80' } });
  expect(skipped.map(({ reason }) => reason)).toEqual([unpublished.reason, unpublished.reason]);
});

test('an ECS container on an internal network gets the advice for ECS', () => {
  const { skipped } = mapSetup({ expose: ['80'], attached: { back: { Internal: true } }, labels: inEcsTask });
  expect(skipped[0]!.hint).toContain('portMappings');
});

test('an empty SERVICE_PORT does not keep a container with SERVICE_IP from its LAN', () => {
  const labels = { SERVICE_PORT: '', SERVICE_IP: '10.1.1.1' };
  const mapping = mapSetup({ expose: ['80'], attached: { a: { Driver: 'macvlan' } }, labels });
  expect(endpointsOf(mapping)).toEqual(['one 10.1.1.1:80']);
});
