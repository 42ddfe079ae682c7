// Tests the lookup of a container's ECS task address. The mock responses have the format of the ECS agent's
// introspection endpoint.
import { expect, test } from 'vitest';
import { ecsTaskAddresses, type HttpRequest } from '../../../../src/environment/index.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

const id = 'ab'.repeat(32);
const task = (networks: unknown): string =>
  JSON.stringify({ Arn: 'arn:task', Containers: [{ DockerId: 'other' }, { DockerId: id, Networks: networks }] });
const { signal } = new AbortController();

/** Runs a lookup against the given response for each host. Other hosts refuse the connection. */
async function lookUp(responses: Readonly<Record<string, string>>, hosts: readonly string[] = []) {
  const requested: string[] = [];
  const http: HttpRequest = ({ url }) => {
    requested.push(url);
    const body = responses[new URL(url).hostname];
    if (body === undefined) return Promise.reject(new Error('connect ECONNREFUSED'));
    return Promise.resolve({ status: 200, headers: {}, body });
  };
  const address = await ecsTaskAddresses({ clock: new VirtualClock(), http }, () => hosts)(id, signal);
  return { address, asked: requested };
}

test('the lookup returns the address of the container’s task', async () => {
  const networks = [{ NetworkMode: 'awsvpc', IPv4Addresses: ['10.0.4.6'], IPv6Addresses: ['2001:db8::6'] }];
  const { address, asked: requested } = await lookUp({ '127.0.0.1': task(networks) }, ['192.0.2.1']);
  expect(address).toEqual({ ipv4: '10.0.4.6', ipv6: '2001:db8::6' });
  expect(requested).toEqual([`http://127.0.0.1:51678/v1/tasks?dockerid=${id}`]);
});

test('the lookup falls back to the host’s address if loopback refuses the connection', async () => {
  const { address, asked: requested } = await lookUp({ '192.0.2.1': task([{ IPv4Addresses: ['10.0.4.6'] }]) }, [
    '192.0.2.1',
  ]);
  expect(address).toEqual({ ipv4: '10.0.4.6' });
  expect(requested).toHaveLength(2);
});

test.each(['{}', 'not json', task(undefined), task([{ NetworkMode: 'awsvpc' }])])(
  'the lookup returns undefined for the response %s',
  async (body) => {
    expect((await lookUp({ '127.0.0.1': body })).address).toBeUndefined();
  },
);

test('the lookup returns the last known address while the ECS agent does not respond', async () => {
  const bodies = [task([{ IPv4Addresses: ['10.0.4.6'] }])];
  const http: HttpRequest = () => {
    const body = bodies.shift();
    return body === undefined
      ? Promise.reject(new Error('timeout'))
      : Promise.resolve({ status: 200, headers: {}, body });
  };
  const find = ecsTaskAddresses({ clock: new VirtualClock(), http }, () => []);
  await find(id, signal);
  expect([await find(id, signal), await find('other', signal)]).toEqual([{ ipv4: '10.0.4.6' }, undefined]);
});
