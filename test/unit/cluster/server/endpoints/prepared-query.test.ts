// Tests the execution of prepared queries: result selection, ordering and failover.
import * as fc from 'fast-check';
import { beforeEach, describe, expect, test } from 'vitest';
import {
  CallError,
  type Coordinate,
  downgrade,
  emptyToken,
  namePrefixMatch,
  type PreparedQuery,
  type PreparedQueryExecuteReply,
  type PreparedQueryExecuteRequest,
  unmeasuredCoordinate,
} from '../../../../../src/base/model/index.ts';
import { failOver } from '../../../../../src/cluster/server/endpoints/query-failover.ts';
import { sortNear } from '../../../../../src/cluster/server/endpoints/sort-by-distance.ts';
import { BusyClock } from '../../../../helpers/busy-clock.ts';
import { silentLogger } from '../../../../helpers/logger.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';
import { check, service } from '../../state/helpers.ts';
import { type SingleServer, singleServer } from '../../../../helpers/sim/single-server.ts';

const session = '00000000-0000-4000-8000-000000000001';
const Agent = { Datacenter: 'dc1', Node: 'self' };

let single: SingleServer;

type Given = Partial<Omit<PreparedQuery, 'Service' | 'Template'>> & {
  readonly Service?: Partial<PreparedQuery['Service']>;
  readonly Template?: Partial<PreparedQuery['Template']>;
};

function query(given: Given = {}): PreparedQuery {
  return {
    ID: '',
    Name: 'q',
    Session: '',
    Token: '',
    DNS: { TTL: '' },
    CreateIndex: 0,
    ModifyIndex: 0,
    ...given,
    Template: { Type: '', Regexp: '', RemoveEmptyTags: false, ...given.Template },
    Service: {
      Service: 'web',
      Failover: { NearestN: 0, Datacenters: null },
      OnlyPassing: false,
      IgnoreCheckIDs: null,
      Near: '',
      Tags: null,
      NodeMeta: null,
      ServiceMeta: null,
      Connect: false,
      ...given.Service,
    },
  };
}

const create = (given: Given = {}): Promise<string> =>
  single.call('PreparedQuery.Apply', { Op: 'create', Query: query(given) });

async function execute(request: Partial<PreparedQueryExecuteRequest> = {}): Promise<readonly string[]> {
  const reply = await single.call('PreparedQuery.Execute', { QueryIDOrName: 'q', Agent, ...request });
  return reply.Nodes.map(({ Node }) => Node.Node);
}

async function setCoordinates(seconds: Readonly<Record<string, number>>): Promise<void> {
  for (const [Node, x] of Object.entries(seconds)) {
    const Coord: Coordinate = { ...unmeasuredCoordinate, Vec: [x, 0, 0, 0, 0, 0, 0, 0] };
    await single.call('Coordinate.Update', { Node, Coord });
  }
  await single.clock.advance(5000);
}

beforeEach(async () => {
  single = singleServer();
  await single.server.start();
  const states = { a: 'passing', b: 'warning', c: 'critical', d: 'passing' };
  for (const [i, [Node, Status]] of Object.entries(states).entries()) {
    await single.call('Catalog.Register', {
      Node,
      Address: `192.0.2.${i + 1}`,
      NodeMeta: { even: String(i % 2 === 0) },
      Service: service({ Service: 'web', Tags: i % 2 === 0 ? ['Even', 'all'] : ['all'], Meta: { n: Node } }),
      Check: check({ Node, CheckID: 'c', Status, ServiceID: 'web' }),
    });
  }
});

describe('query results', () => {
  test.each<readonly [string, Partial<PreparedQuery['Service']>, readonly string[]]>([
    ['no critical instances', {}, ['a', 'b', 'd']],
    ['passing instances only', { OnlyPassing: true }, ['a', 'd']],
    ['instances whose failing check is ignored', { IgnoreCheckIDs: ['c'], OnlyPassing: true }, ['a', 'b', 'c', 'd']],
    ['instances with a tag, ignoring case', { Tags: ['even'] }, ['a']],
    ['instances without a negated tag', { Tags: ['ALL', '!EVEN'] }, ['b', 'd']],
    ['instances on nodes with matching metadata', { NodeMeta: { even: 'false' } }, ['b', 'd']],
    ['instances with matching metadata', { ServiceMeta: { n: 'd' } }, ['d']],
    ['no instances for an unknown service', { Service: 'nope' }, []],
    ['no instances for a Connect query if none supports Connect', { Connect: true }, []],
  ])('the result contains %s', async (_, Service, expected) => {
    await create({ Service });
    expect((await execute()).toSorted()).toEqual(expected);
  });

  test('a check that is a warning only because of an ignored one counts as passing', async () => {
    const Check = downgrade(check({ Node: 'c', CheckID: 'other', Status: 'passing', Output: '' }));
    await single.call('Catalog.Register', { Node: 'c', Address: '192.0.2.3', SkipNodeUpdate: true, Check });
    await create({ Service: { IgnoreCheckIDs: ['c'], OnlyPassing: true } });
    expect(await execute()).toContain('c');
  });

  test('the result of a Connect query contains the terminating gateways of the service', async () => {
    const Service = service({ Service: 'out', Kind: 'terminating-gateway', Port: 8443 });
    await single.call('Catalog.Register', { Node: 'gateway', Address: '192.0.2.9', Service });
    const Entry = { Kind: 'terminating-gateway', Name: 'out', Services: [{ Name: 'web' }] } as const;
    await single.call('ConfigEntry.Apply', { Op: 'upsert', Entry });
    await create({ Service: { Connect: true } });
    expect(await execute()).toEqual(['gateway']);
  });

  test('the result contains the matching instances in random order, up to the limit', async () => {
    await create();
    const orders = new Set<string>();
    for (let i = 0; i < 60; i++) orders.add((await execute()).join(''));
    expect(orders.size).toBe(6);
    expect(await execute({ Limit: 2 })).toHaveLength(2);
    expect(await execute({ Limit: -1 })).toHaveLength(3);
    expect(await execute({ Connect: true })).toEqual([]);
  });

  test('instances that the token may not read do not count towards the limit', async () => {
    const master = '5ec2e7a0-0000-4000-8000-00000000dead';
    single = singleServer({ acl: { enabled: true, defaultPolicy: 'deny', keyListPolicy: false, masterToken: master } });
    await single.server.start();
    const Service = service({ Service: 'web' });
    for (const Node of 'abcdef')
      await single.call('Catalog.Register', { Token: master, Node, Address: '192.0.2.1', Service });
    await single.call('PreparedQuery.Apply', { Token: master, Op: 'create', Query: query() });
    const NodeIdentities = ['a', 'b'].map((NodeName) => ({ NodeName, Datacenter: 'dc1' }));
    const ACLToken = { ...emptyToken, NodeIdentities };
    const { SecretID: Token } = await single.call('ACL.TokenSet', { Token: master, Create: true, ACLToken });
    for (let i = 0; i < 10; i++) {
      expect(await execute({ Token, Limit: 1 })).toHaveLength(1);
      const remote = await single.call('PreparedQuery.ExecuteRemote', { Token, Query: query(), Limit: 1 });
      expect(remote.Nodes).toHaveLength(1);
    }
  });
});

describe('sorting by distance', () => {
  beforeEach(() => setCoordinates({ self: 0.31, a: 0.1, b: 0.2, d: 0.3 }));

  test.each<readonly [string, string, Partial<PreparedQueryExecuteRequest>, string]>([
    ['measures from the node in the query’s Near field', 'a', {}, 'abd'],
    [
      'measures from the request’s source node if it has one, instead of Near',
      'a',
      { Source: { Datacenter: 'dc1', Node: 'd' } },
      'dba',
    ],
    ['measures from the requesting agent if Near is _agent', '_agent', {}, 'dba'],
    [
      'measures from the node with the client’s address if Near is _ip',
      '_ip',
      { Source: { Datacenter: '', Node: '', Ip: '192.0.2.4' } },
      'dba',
    ],
  ])('sorting by distance %s', async (_, Near, request, expected) => {
    await create({ Service: { Near } });
    for (let i = 0; i < 10; i++) expect((await execute(request)).join('')).toBe(expected);
  });

  test.each([
    ['an unknown address', { Source: { Datacenter: '', Node: '', Ip: '192.0.2.99' } }],
    ['a node in another datacenter', { Source: { Datacenter: 'dc2', Node: 'a' } }],
  ])('sorting by distance from %s leaves the order random', async (_, request) => {
    await create({ Service: { Near: '_ip' } });
    const firsts = new Set<string | undefined>();
    for (let i = 0; i < 60; i++) firsts.add((await execute(request))[0]);
    expect(firsts.size).toBe(3);
  });

  test('sorting by distance puts the source node first among equally distant nodes', async () => {
    await setCoordinates({ a: 0.2, b: 0.2, d: 0.2 });
    await create({ Service: { Near: 'b' } });
    for (let i = 0; i < 20; i++) expect((await execute())[0]).toBe('b');
  });
});

test('a query processes many instances in time slices', { tags: 'ci' }, async () => {
  const clock = new BusyClock();
  single = singleServer({ clock });
  const many = 2000;
  for (let at = 0; at < many; at++) {
    await single.call('Catalog.Register', {
      Node: `n${at}`,
      Address: '192.0.2.1',
      Service: service({ Service: 'web' }),
    });
  }
  await create({ Name: 'q', Session: '', Token: 'any' });
  const before = clock.yields;
  expect(await execute()).toHaveLength(many);
  expect(clock.yields - before).toBeGreaterThan(3);
});

test('sorting is stable, with the nearest nodes first and unknown distances last', async () => {
  const row = fc.record({ node: fc.constantFrom('a', 'b', 'c', 'd'), id: fc.nat() });
  const places = fc.dictionary<string, number>(fc.constantFrom('a', 'b', 'c'), fc.nat(3));
  const near = { clock: new VirtualClock(), datacenter: 'dc1' };
  await fc.assert(
    fc.property(fc.array(row), places, (rows, known) => {
      const distancesFrom = () => (node: string) => known[node];
      const sorted = sortNear({ ...near, distancesFrom }, rows, ({ node }) => node, { Datacenter: 'dc1', Node: 'x' });
      const rank = ({ node }: { readonly node: string }): number => known[node] ?? 4;
      const expected = [0, 1, 2, 3, 4].flatMap((wanted) => rows.filter((each) => rank(each) === wanted));
      expect(sorted).toEqual(expected);
    }),
  );
});

describe('PreparedQuery.Apply', () => {
  test.each<readonly [Given, string]>([
    [{ Name: '' }, 'Must be bound to a session'],
    [
      { Token: '<hidden>' },
      "Bad Token '<hidden>', it looks like a query definition with a redacted token was submitted",
    ],
    [{ Service: { Service: '' } }, 'Must provide a Service name to query'],
    [
      { Service: { NodeMeta: { 'a b': 'c' } } },
      "Couldn't load metadata pair ('a b', 'c'): Key contains invalid characters",
    ],
    [{ Service: { Failover: { NearestN: -1, Datacenters: null } } }, "Bad NearestN '-1', must be >= 0"],
    [{ DNS: { TTL: 'abc' } }, `Bad DNS TTL 'abc': time: invalid duration "abc"`],
    [{ DNS: { TTL: '-10s' } }, "DNS TTL '-10000000000', must be >=0"],
  ])('PreparedQuery.Apply rejects %j', async (given, problem) => {
    await expect(create(given)).rejects.toThrow(new CallError(`Invalid prepared query: ${problem}`));
  });

  test('PreparedQuery.Apply rejects a create with an ID, and an update or delete with an unknown ID', async () => {
    await expect(create({ ID: session })).rejects.toThrow('ID must be empty when creating a new prepared query');
    for (const Op of ['update', 'delete'] as const) {
      await expect(single.call('PreparedQuery.Apply', { Op, Query: query({ ID: session }) })).rejects.toThrow(
        `Cannot modify non-existent prepared query: '${session}'`,
      );
      await expect(single.call('PreparedQuery.Apply', { Op, Query: query({ ID: 'x' }) })).rejects.toThrow(
        'Prepared Query lookup failed: failed prepared query lookup: index error: UUID must be 36 characters',
      );
    }
  });
});

test('a query template matches every name that starts with the template’s name, in both Execute and Explain', async () => {
  await create({
    Name: 'tpl-',
    Template: { Type: namePrefixMatch },
    Service: { Service: '${name.suffix}' },
    DNS: { TTL: '9s' },
  });
  const request = { QueryIDOrName: 'tpl-web', Agent };
  expect(await single.call('PreparedQuery.Execute', request)).toMatchObject({
    Service: 'web',
    DNS: { TTL: '9s' },
    Datacenter: 'dc1',
    Failovers: 0,
  });
  expect((await single.call('PreparedQuery.Explain', request)).Query.Service.Service).toBe('web');
  await expect(single.call('PreparedQuery.Execute', { ...request, QueryIDOrName: 'no' })).rejects.toThrow(
    'Query not found',
  );
});

describe('failover', () => {
  const empty: PreparedQueryExecuteReply = {
    Service: 'web',
    Nodes: [],
    DNS: { TTL: '' },
    Datacenter: 'dc1',
    Failovers: 0,
    Index: 0,
    LastContact: 0,
    KnownLeader: true,
  };
  const request: PreparedQueryExecuteRequest = { Datacenter: 'dc1', QueryIDOrName: 'q', Agent, Limit: 3 };

  test.each<readonly [number, readonly string[] | null, readonly string[], string]>([
    [0, null, [], 'dc1'],
    [2, null, ['near', 'mid'], 'mid'],
    [0, ['far', 'unknown', 'near'], ['far', 'near'], 'near'],
    [1, ['far', 'near', 'has'], ['near', 'far', 'has'], 'has'],
    [4, null, ['near', 'mid', 'far', 'has'], 'has'],
    [0, ['broken', 'has'], ['broken', 'has'], 'has'],
  ])('failover with NearestN %i and Datacenters %j queries %j', async (NearestN, Datacenters, expected, responder) => {
    const queried: string[] = [];
    const reply = await failOver(query({ Service: { Failover: { NearestN, Datacenters } } }), empty, request, {
      clock: new VirtualClock(),
      logger: silentLogger,
      byDistance: () => ['near', 'mid', 'far', 'has', 'broken'],
      executeRemote: ({ Datacenter, Query, Limit }) => {
        queried.push(Datacenter);
        expect([Query.Service.Service, Limit]).toEqual(['web', 3]);
        if (Datacenter === 'broken') return Promise.reject(new CallError('No path to datacenter'));
        const Nodes = Datacenter === 'has' ? [{} as never] : [];
        return Promise.resolve({ ...empty, Datacenter, Nodes });
      },
    });
    expect(queried).toEqual(expected);
    expect(reply).toMatchObject({ Failovers: expected.length, Datacenter: responder });
  });

  const slow = (responses: Readonly<Record<string, Promise<PreparedQueryExecuteReply>>>) => {
    const clock = new VirtualClock();
    const signals: AbortSignal[] = [];
    const Datacenters = Object.keys(responses);
    const reply = failOver(query({ Service: { Failover: { NearestN: 0, Datacenters } } }), empty, request, {
      clock,
      logger: silentLogger,
      byDistance: () => Datacenters,
      executeRemote: ({ Datacenter }, signal) => {
        signals.push(signal);
        return responses[Datacenter]!;
      },
    });
    return { clock, signals, reply };
  };
  const never = new Promise<never>(() => undefined);
  const has = (Datacenter: string): PreparedQueryExecuteReply => ({ ...empty, Datacenter, Nodes: [{} as never] });

  test('an unresponsive datacenter delays the query to the next datacenter by only one second', async () => {
    const { clock, signals, reply } = slow({ gone: never, dark: never, well: Promise.resolve(has('well')) });
    await clock.advance(1_999);
    expect(signals).toHaveLength(2);
    await clock.advance(1);
    expect(await reply).toMatchObject({ Datacenter: 'well', Failovers: 3 });
    expect(signals.every(({ aborted }) => aborted)).toBe(true);
    expect(clock.pendingTimers).toBe(0);
  });

  test('a late response is used if no other datacenter has instances', async () => {
    let respond: (reply: PreparedQueryExecuteReply) => void = () => undefined;
    const late = new Promise<PreparedQueryExecuteReply>((resolve) => (respond = resolve));
    const { clock, reply } = slow({ late, none: Promise.resolve({ ...empty, Datacenter: 'none' }) });
    await clock.advance(9_000);
    respond(has('late'));
    expect(await reply).toMatchObject({ Datacenter: 'late', Failovers: 2 });
  });
});

describe('Coordinate.Update', () => {
  test('Coordinate.Update writes only each node’s latest coordinate, after a delay and in at most five batches', async () => {
    const before = single.store.lastIndex;
    await setCoordinates({ a: 1 });
    expect(single.store.lastIndex).toBe(before + 1);
    for (const x of [2, 3]) {
      await single.call('Coordinate.Update', { Node: 'a', Coord: { ...unmeasuredCoordinate, Height: x } });
    }
    await setCoordinates(Object.fromEntries(Array.from({ length: 700 }, (_, i) => [`n${i}`, i])));
    expect(single.store.coordinates.get('a')?.Height).toBe(3);
    expect(single.store.lastIndex).toBe(before + 1 + 5);
  });

  test.each([
    [null, 'invalid coordinate'],
    [{ ...unmeasuredCoordinate, Height: Number.NaN }, 'invalid coordinate'],
    [{ ...unmeasuredCoordinate, Vec: [1] }, 'incompatible coordinate'],
  ])('Coordinate.Update rejects %j', async (Coord, problem) => {
    await expect(single.call('Coordinate.Update', { Node: 'a', Coord })).rejects.toThrow(new CallError(problem));
  });

  test('Coordinate.Update is discarded if coordinates are disabled', async () => {
    single = singleServer({ disableCoordinates: true });
    await single.server.start();
    await setCoordinates({ self: 1 });
    expect(single.store.coordinates.list().result).toEqual([]);
  });
});

test('a new template is rejected if its interpolations have more than 65,536 characters', async () => {
  const Tags = Array.from({ length: 17 }, () => '${1}'.repeat(1000));
  const Query = query({ Template: { Type: namePrefixMatch }, Service: { Tags } });
  await expect(singleServer().call('PreparedQuery.Apply', { Op: 'create', Query })).rejects.toThrow(
    'more than 65536 characters',
  );
});
