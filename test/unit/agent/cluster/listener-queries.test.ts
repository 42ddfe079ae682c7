// Tests how an agent reads what a service's container listens on, and tells another agent.
import { expect, test } from 'vitest';
import { ListenerQueries } from '../../../../src/agent/cluster/listener-queries.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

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
const withoutGrep = { exec: async () => ({ output: Buffer.from('executable file not found'), timedOut: false }) };

/** Returns the agent of the node h2, which receives its own queries. */
function agentWith(changes: object = {}) {
  const reads: string[] = [];
  const engine = {
    inspectContainer: async (Id: string) => ({ Id, State: { Running: true } }),
    exec: async (id: string) => (reads.push(id), { output: Buffer.from(tables), timedOut: false }),
    ...changes,
  };
  const query = (name: string, payload: Uint8Array, { nodes }: { nodes: string[] }) => {
    const responses: object[] = [];
    const finished = new Promise<void>((resolve) => {
      const respond = (response: Uint8Array): void => resolve(void responses.push({ from: 'h2', payload: response }));
      if (nodes.includes('h2')) queries.receive({ name, payload, respond } as never);
      else resolve();
    });
    return { responses, finished };
  };
  const serviceOf = (id: string) =>
    id === 'plain' ? {} : { Meta: { 'portolan-container': id, 'portolan-port': '80/tcp' } };
  const clock = new VirtualClock();
  const queries: ListenerQueries = new ListenerQueries({
    pool: { query },
    serviceOf,
    engines: [engine],
    clock,
  } as never);
  return { queries, reads, clock };
}

test("the service's port is listed first, without connections, other UDP ports and Docker's resolver", async () => {
  expect(await agentWith().queries.ask('h2', 'web')).toEqual({ listeners, error: '' });
});

test('a container without programs is read from another container in its network', async () => {
  const runHelper = async ({ hostConfig }: { hostConfig: { NetworkMode: string } }) =>
    hostConfig.NetworkMode === 'container:web' ? tables.split('\n').map((text) => ({ text })) : [];
  expect(await agentWith({ ...withoutGrep, runHelper }).queries.ask('h2', 'web')).toEqual({ listeners, error: '' });
});

test.each([
  ['h3', 'web', {}, 'the agent on h3 does not respond'],
  ['h2', 'plain', {}, 'it is not a container'],
  ['h2', '../info', {}, 'it is not a container'],
  ['h2', 'web', { inspectContainer: async () => ({ State: { Running: false } }) }, 'the container is not running'],
  ['h2', 'web', withoutGrep, 'cannot run commands'],
  [
    'h2',
    'web',
    { ...withoutGrep, runHelper: () => Promise.reject(new Error('403 from the proxy')) },
    '403 from the proxy',
  ],
])('the sockets on %s of %s are not guessed if they cannot be read (%#)', async (node, id, engine, error) => {
  expect(await agentWith(engine).queries.ask(node, id)).toEqual({
    listeners: [],
    error: expect.stringContaining(error),
  });
});

test('many questions cause few reads', async () => {
  const { queries, reads, clock } = agentWith();
  const results = await Promise.all(['a', 'a', 'b', 'c', 'd', 'e'].map((id) => queries.ask('h2', id)));
  expect([reads, results.at(-1)!.error]).toEqual([['a', 'b', 'c', 'd'], expect.stringContaining('other containers')]);
  await clock.advance(2_000);
  expect(await queries.ask('h2', 'e')).toMatchObject({ error: '' });
});
