/**
 * Registers multi-port services through a file, the agent API, the catalog API, a transaction and RPC. The tests read
 * them through a client agent over HTTP and DNS.
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { emptyService } from '../../../src/base/model/index.ts';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { connectRpc } from '../support/rpc.ts';

const Ports = [
  { Name: 'Admin', Port: 9090, Default: false },
  { Name: 'http', Port: 8080, Default: true },
];
const node = { Node: 'external', Address: '10.0.0.1' };
const sources = ['file', 'agent', 'catalog', 'txn', 'rpc'];

const serviceInHcl = `service {
  name = "file"
  ports = [{ name = "Admin", port = 9090 }, { name = "http", port = 8080, default = true }]
}`;

let server: TestAgent;
let client: TestAgent;

beforeAll(async () => {
  server = await TestAgent.start();
  client = await TestAgent.start({
    mode: 'client',
    config: { retry_join: [`127.0.0.1:${server.ports.serf_lan}`] },
    args: [`-hcl=${serviceInHcl}`],
  });
  await client.put('/v1/agent/service/register', { Name: 'agent', Address: '10.0.0.2', Ports });
  await client.put('/v1/catalog/register', { ...node, Service: { Service: 'catalog', Ports } });
  await client.put('/v1/txn', [{ Service: { Verb: 'set', Node: node.Node, Service: { Service: 'txn', Ports } } }]);
  // Register over RPC with `Ports` set and `Port` left at 0, as Consul 1.22 agents do.
  const rpc = connectRpc(server);
  await rpc.call('Catalog.Register', {
    Datacenter: 'dc1',
    ...node,
    Service: { ...emptyService, Service: 'rpc', Ports },
  });
  rpc.close();
}, 120_000);
afterAll(() => Promise.all([server.close(), client.close()]));

async function srvPorts(name: string): Promise<readonly number[]> {
  const { answers = [] } = await client.dns(name, 'SRV');
  return answers.flatMap((answer) => (answer.type === 'SRV' ? [answer.data.port] : []));
}

async function expectPorts(agent: TestAgent, name: string): Promise<void> {
  const path = `/v1/health/service/${name}?consistent`;
  await waitUntil(`${name} in the catalog`, async () => (await agent.get(path)).text.includes('"Service"'));
  expect((await agent.get(path)).json).toMatchObject([{ Service: { Port: 8080, Ports } }]);
  expect((await agent.get(`/v1/catalog/service/${name}`)).json).toMatchObject([
    { ServicePort: 8080, ServicePorts: Ports },
  ]);
}

test.each(sources)('a service from the source "%s" has its default port and its named ports', async (name) => {
  await expectPorts(client, name);
  expect(await srvPorts(`${name}.service.consul`)).toEqual([8080]);
});

test.each([
  ['catalog.service.admin.port.consul', [9090]],
  ['catalog.service.http.port.consul', [8080]],
  ['_catalog._tcp.service.admin.port.dc1.dc.consul', [9090]],
  ['catalog.service.dc1.dc.consul', [8080]],
  ['catalog.service.absent.port.consul', []],
  ['consul.service.http.port.consul', []],
  ['catalog.service.admin.port.http.port.consul', []],
])('an SRV query for %s returns the ports %j', async (name, ports) => {
  expect(await srvPorts(name)).toEqual(ports);
});

test('the agent lists the ports and puts the default port into the tagged addresses', async () => {
  const expected = { Port: 8080, Ports, TaggedAddresses: { lan_ipv4: { Port: 8080 } } };
  expect((await client.get('/v1/agent/service/agent')).json).toMatchObject(expected);
});

test('a service that was read from the catalog can be written back', async () => {
  const [{ Service }] = (await client.get('/v1/health/service/txn')).json as [{ Service: object }];
  expect((await client.put('/v1/txn', [{ Service: { Verb: 'cas', Node: node.Node, Service } }])).status).toBe(200);
  await expectPorts(client, 'txn');
});

test.each([
  [{ Port: 1, Ports }, 'Cannot set both Port and Ports'],
  [{ Ports: [Ports[0]] }, 'One of the Ports must be marked as Default'],
  [{ Ports: [...Ports, { Name: 'b', Port: 1, Default: true }] }, 'Only one port can be marked as default'],
  [{ Ports: [...Ports, { Name: 'http', Port: 1 }] }, 'Ports.Name "http" has to be unique'],
  [{ Ports: [null] }, 'Ports.Name cannot be empty'],
  [{ Ports: [{ Name: 'a', Default: true }] }, 'Ports.Port must be greater than zero'],
  [{ Ports: [{ Name: 'a', Port: 65_536, Default: true }] }, 'must not exceed 65535'],
  [{ Kind: 'mesh-gateway', Ports }, 'Ports cannot be set for a mesh-gateway'],
])('a registration with the fields %j is rejected', async (fields, message) => {
  const Service = { Service: 'invalid', ...fields };
  const responses = [
    await client.put('/v1/agent/service/register', { Name: 'invalid', ...fields }),
    await client.put('/v1/catalog/register', { ...node, Service }),
    await client.put('/v1/txn', [{ Service: { Verb: 'set', Node: node.Node, Service } }]),
  ];
  for (const response of responses)
    expect(response).toMatchObject({ status: 400, text: expect.stringContaining(message) });
});

test('a multi-port service cannot have a sidecar', async () => {
  const { text } = await client.put('/v1/agent/service/register', {
    Name: 'a',
    Ports,
    Connect: { SidecarService: {} },
  });
  expect(text).toBe('MultiPort cannot be used with Consul Connect.');
});

test('a change of a port that is not the default is stored', async () => {
  for (const Port of [1, 2]) {
    const changed = [{ ...Ports[0], Port }, Ports[1]];
    await client.put('/v1/catalog/register', { ...node, Service: { Service: 'changing', Ports: changed } });
    expect((await client.get('/v1/catalog/service/changing')).json).toMatchObject([{ ServicePorts: changed }]);
  }
});

test('the ports survive a restore and a restart of both agents', async () => {
  const url = `http://127.0.0.1:${server.ports.http}/v1/snapshot`;
  const snapshot = Buffer.from(await (await fetch(url)).arrayBuffer());
  await server.put('/v1/catalog/deregister', node);
  expect((await server.put('/v1/snapshot', snapshot)).status).toBe(200);
  await server.restart();
  await client.restart();
  for (const name of sources) await expectPorts(server, name);
  expect((await client.get('/v1/agent/service/agent')).json).toMatchObject({ Port: 8080, Ports });
}, 180_000);
