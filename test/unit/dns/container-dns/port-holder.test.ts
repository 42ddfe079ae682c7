// Starts container DNS while another socket has its port, and then closes that socket.
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { expect, test } from 'vitest';
import { type DockerEngine, EngineError } from '../../../../src/base/interfaces/index.ts';
import { PortHolders } from '../../../../src/host/host-model/port-holders.ts';
import { freePort } from '../../../helpers/free-ports.mjs';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';
import { gateway, startContainerDns } from './fixture.ts';

async function startBeside(binding: { readonly IP: string; readonly PublicPort?: number }, changes: object = {}) {
  const port = await freePort();
  const socket = createSocket('udp4').bind(port, gateway);
  await once(socket, 'listening');
  const docker: { error?: EngineError } = {};
  const engine = {
    listContainers: async () => [{ Id: 'id', Names: ['/pihole'], Ports: [{ PublicPort: port, ...binding }] }],
    inspectContainer: () => (docker.error ? Promise.reject(docker.error) : Promise.resolve({ Name: '/pihole' })),
    ...changes,
  } as unknown as DockerEngine;
  const portHolders = new PortHolders({ clock: new VirtualClock(), engines: [engine] });
  const { dns, clock, problems } = await startContainerDns({ port, portHolders });
  await once(socket.close(), 'close');
  const addressLater = async (): Promise<string | undefined> => {
    await clock.advance(20_000);
    return dns.address;
  };
  return { docker, problems, addressLater };
}

test.each(['0.0.0.0', '', gateway])('a container with the port on "%s" keeps it until it is removed', async (IP) => {
  const { docker, problems, addressLater } = await startBeside({ IP });
  expect(await addressLater()).toBeUndefined();
  expect(problems.current).toMatchObject([{ cause: expect.stringContaining('the container pihole') }]);
  docker.error = new EngineError('the daemon restarts', undefined);
  expect(await addressLater()).toBeUndefined();
  docker.error = new EngineError('no such container', 404);
  await expect.poll(addressLater).toBe(gateway);
  expect(problems.current).toEqual([]);
});

test.each([
  ['has another address', { IP: '10.0.0.11' }, {}],
  ['has another port', { IP: '0.0.0.0', PublicPort: 80 }, {}],
  ['runs on another host', { IP: '0.0.0.0' }, { remoteAddress: async () => '10.0.0.12' }],
  ['is unknown because the engine hangs', { IP: '0.0.0.0' }, { listContainers: () => new Promise(() => undefined) }],
])('the agent takes the free port if the container %s', async (_, binding, changes) => {
  const { addressLater } = await startBeside(binding, changes);
  await expect.poll(addressLater).toBe(gateway);
});
