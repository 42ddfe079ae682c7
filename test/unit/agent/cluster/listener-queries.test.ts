// Tests how an agent tells another one what a service's container listens on.
import { expect, test } from 'vitest';
import { ListenerQueries } from '../../../../src/agent/cluster/listener-queries.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

const sockets = {
  listeners: [{ address: '127.0.0.1', port: 80, protocol: 'tcp' }],
  waiting: 1,
  waitingPorts: [40_000],
  error: '',
};

/** Returns the agents of h1 and h2. The second registrator of each has every service except `plain`. */
function cluster(trustsMembers = true) {
  const clock = new VirtualClock();
  const reads: string[] = [];
  const readListeners = async (id: string) => (id === 'plain' ? undefined : (reads.push(id), sockets));
  const registrators = [{ readListeners: async () => undefined }, { readListeners }];
  const query = (name: string, payload: Uint8Array, { nodes }: { nodes: string[] }) => {
    const responses: object[] = [];
    const finished = new Promise<void>((resolve) => {
      const respond = (response: Uint8Array): void => resolve(void responses.push({ from: 'h2', payload: response }));
      if (nodes.includes('h2')) h2.receive({ name, payload, respond } as never);
      else resolve();
    });
    return { responses, finished };
  };
  const agentOf = (nodeName: string): ListenerQueries =>
    new ListenerQueries({ pool: { query }, nodeName, trustsMembers, registrators, clock } as never);
  const [h1, h2] = [agentOf('h1'), agentOf('h2')];
  return { h1, h2, reads, clock };
}

test("an agent gets the sockets from the service's node", async () => {
  expect(await cluster().h1.ask('h2', 'web')).toEqual(sockets);
});

test.each([
  ['h3', 'web', 'the agent on h3 does not respond'],
  ['h2', 'plain', 'has not registered it from a running container'],
])('the sockets on %s of %s are not guessed', async (node, id, error) => {
  expect(await cluster().h1.ask(node, id)).toEqual({ listeners: [], error: expect.stringContaining(error) });
});

test('with ACLs and without a gossip key, an agent reads sockets only for its own API', async () => {
  const { h1, h2, reads } = cluster(false);
  expect([(await h1.ask('h2', 'web')).error, reads]).toEqual([expect.stringContaining('encrypted gossip'), []]);
  expect(await h2.ask('h2', 'web')).toEqual(sockets);
});

test('many questions cause few reads', async () => {
  const { h1, reads, clock } = cluster();
  const results = await Promise.all(['a', 'a', 'b', 'c', 'd', 'e'].map((id) => h1.ask('h2', id)));
  expect([reads, results.at(-1)!.error]).toEqual([['a', 'b', 'c', 'd'], expect.stringContaining('other containers')]);
  await clock.advance(2_000);
  expect(await h1.ask('h2', 'e')).toEqual(sockets);
});
