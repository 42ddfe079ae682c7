// Tests the client of the ECS agent's introspection endpoint with mock responses.
import { expect, test } from 'vitest';
import { EcsIntrospection, type HttpRequest } from '../../../../../src/host/environment/index.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';

const id = 'ab'.repeat(32);
const task = (networks: unknown): string =>
  JSON.stringify({ Arn: 'arn:task', Containers: [{ DockerId: 'other' }, { DockerId: id, Networks: networks }] });
const { signal } = new AbortController();

/** Creates a client that gets the given response from each host. Other hosts refuse the connection. */
function clientWith(responses: Readonly<Record<string, string>>, variables = {}) {
  const requested: string[] = [];
  const http: HttpRequest = ({ url }) => {
    requested.push(url);
    const body = responses[new URL(url).hostname];
    if (body === undefined) return Promise.reject(new Error('connect ECONNREFUSED'));
    return Promise.resolve({ status: 200, headers: {}, body });
  };
  const readFile = async (path: string) =>
    path === '/metadata.json' ? '{"AvailabilityZone":"eu-west-1b"}' : undefined;
  const deps = { clock: new VirtualClock(), http, readFile, variables, hostAddress: () => '192.0.2.1' };
  return { client: new EcsIntrospection(deps), requested };
}

test('the address of a container’s task is requested once and then cached', async () => {
  const networks = [{ NetworkMode: 'awsvpc', IPv4Addresses: ['10.0.4.6'], IPv6Addresses: ['2001:db8::6'] }];
  const { client, requested } = clientWith({ '127.0.0.1': task(networks) });
  const address = { ipv4: '10.0.4.6', ipv6: '2001:db8::6' };
  expect([await client.taskAddress(id, signal), await client.taskAddress(id, signal)]).toEqual([address, address]);
  expect(requested).toEqual([`http://127.0.0.1:51678/v1/tasks?dockerid=${id}`]);
});

test('if loopback refuses the connection, the client uses the host address, and tries that address first from then on', async () => {
  const { client, requested } = clientWith({ '192.0.2.1': '{"Tasks":null}' });
  await client.stoppingContainers(signal);
  await client.stoppingContainers(signal);
  expect(requested.map((url) => new URL(url).hostname)).toEqual(['127.0.0.1', '192.0.2.1', '192.0.2.1']);
});

test.each(['{}', 'not json', task(undefined), task([{ NetworkMode: 'awsvpc' }]), task([{ IPv4Addresses: ['x', 1] }])])(
  'for the response %s, taskAddress returns undefined and stoppingContainers fails',
  async (body) => {
    const { client } = clientWith({ '127.0.0.1': body });
    expect(await client.taskAddress(id, signal)).toBeUndefined();
    await expect(client.stoppingContainers(signal)).rejects.toThrow('http://127.0.0.1:51678: unexpected response');
  },
);

test('only the containers of tasks with the desired status STOPPED count as stopping', async () => {
  const Tasks = [
    { DesiredStatus: 'RUNNING', Containers: [{ DockerId: 'a' }] },
    { DesiredStatus: 'STOPPED', Containers: [{ DockerId: 'b' }, { DockerId: '' }, null, { DockerId: 'c' }] },
    { DesiredStatus: 'STOPPED', Containers: null },
  ];
  const { client } = clientWith({ '127.0.0.1': JSON.stringify({ Tasks }) });
  expect(await client.stoppingContainers(signal)).toEqual(new Set(['b', 'c']));
});

test.each([
  [{ PORTOLAN_ECS_ZONE: 'eu-west-1a', ECS_CONTAINER_METADATA_FILE: '/metadata.json' }, 'eu-west-1a'],
  [{ ECS_CONTAINER_METADATA_FILE: '/metadata.json' }, 'eu-west-1b'],
  [{ ECS_CONTAINER_METADATA_FILE: '/missing.json' }, undefined],
  [{ PORTOLAN_ECS_ZONE: '' }, undefined],
])('with the variables %j, the zone is %s, and no request is sent', async (variables, zone) => {
  const { client, requested } = clientWith({}, variables);
  expect([await client.zone(), requested]).toEqual([zone, []]);
});
