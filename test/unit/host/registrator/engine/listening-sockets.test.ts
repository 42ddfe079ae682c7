// Tests how the sockets of a container are read, with and without a program in its image.
import { expect, test } from 'vitest';
import { readListeningSockets } from '../../../../../src/host/registrator/index.ts';

const tables = `  sl  local_address rem_address   st
   0: 0B00007F:9C40 00000000:0000 0A 00000000:00000000
   1: 00000000:1F90 00000000:0000 0A 00000000:00000000
   2: 020012AC:0050 010012AC:D431 01 00000000:00000000
   0: 00000000000000000000000001000000:0050 00000000000000000000000000000000:0000 0A 00000000:00000000
   1: 0000000000000000FFFF00000100007F:0050 00000000000000000000000000000000:0000 0A 00000000:00000000
  71: 00000000:0035 00000000:0000 07 00000000:00000000`;
const listeners = [
  { address: '::1', port: 80, protocol: 'tcp' },
  { address: '127.0.0.1', port: 80, protocol: 'tcp' },
  { address: '0.0.0.0', port: 8080, protocol: 'tcp' },
];
const printing = (text: string) => ({ exec: async () => ({ output: Buffer.from(text), timedOut: false }) });
const withoutGrep = printing('executable file not found');

const read = (engine: object) =>
  readListeningSockets(
    { inspectContainer: async () => ({ State: { Running: true } }), ...engine } as never,
    'web',
    80,
    new AbortController().signal,
  );

test("the service's port is listed first, without connections, other UDP ports and Docker's resolver", async () => {
  expect(await read(printing(tables))).toEqual({ listeners, error: '' });
});

test('a container without programs is read from another container in its network', async () => {
  const runHelper = async ({ hostConfig }: { hostConfig: { NetworkMode: string } }) =>
    hostConfig.NetworkMode === 'container:web' ? tables.split('\n').map((text) => ({ text })) : [];
  expect(await read({ ...withoutGrep, runHelper })).toEqual({ listeners, error: '' });
});

test('a container with a parent cgroup is read from another container, and gets no command', async () => {
  const inspectContainer = async () => ({ State: { Running: true }, HostConfig: { CgroupParent: '/ecs/a1' } });
  const runHelper = async () => tables.split('\n').map((text) => ({ text }));
  expect(await read({ ...printing('local_address'), inspectContainer, runHelper })).toEqual({ listeners, error: '' });
});

test.each([
  ['cannot run commands', undefined],
  ['403 from the proxy', () => Promise.reject(new Error('403 from the proxy'))],
])('the reason "%s" replaces a guess', async (error, runHelper) => {
  expect(await read({ ...withoutGrep, runHelper })).toEqual({ listeners: [], error: expect.stringContaining(error) });
});
