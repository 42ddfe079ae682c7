// Tests the intention APIs of newer Consul versions: by source and destination, and as config entries. All APIs share
// the same records.
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { CallName } from '../../../../src/base/model/index.ts';
import { type SingleServer, singleServer } from '../../../helpers/sim/single-server.ts';
import { type FakeReply, type Harness, start, stopAll } from '../harness.ts';

let single: SingleServer;
let http: Harness;
beforeEach(async () => {
  single = singleServer();
  const names: readonly CallName[] = [
    'Intention.Apply',
    'Intention.Get',
    'Intention.List',
    'Intention.Match',
    'ACL.Authorize',
  ];
  const reply = (name: CallName): FakeReply => {
    return (request: never, signal) => single.server.caller.call(name, request, signal);
  };
  http = await start(Object.fromEntries(names.map((name) => [name, reply(name)])));
});
afterEach(stopAll);

const exact = '/v1/connect/intentions/exact?source=web&destination=db';
/** The body that the Go client of newer Consul versions sends, with all fields that lack `omitempty`. */
const goIntention = {
  SourceNS: '',
  SourceName: 'web',
  DestinationNS: '',
  DestinationName: 'db',
  SourceType: 'consul',
  Action: 'allow',
  Precedence: 0,
  CreatedAt: '0001-01-01T00:00:00Z',
  UpdatedAt: '0001-01-01T00:00:00Z',
  Hash: null,
  CreateIndex: 0,
  ModifyIndex: 0,
};

const stored = () => {
  const { result } = single.store.intentions.list();
  return result.map((one) => `${one.SourceName} ${one.Action} ${one.DestinationName}`);
};
const read = async (path: string): Promise<unknown> => JSON.parse((await http.get(path)).body);

describe('intentions by source and destination', () => {
  test('an intention can be created, updated, read and deleted', async () => {
    expect(await http.get(exact)).toMatchObject({ status: 404, body: 'Intention not found' });
    expect(await http.put(exact, goIntention)).toMatchObject({ status: 200, body: 'true' });
    const made = await read(exact);
    expect(made).toMatchObject({ SourceNS: 'default', SourceName: 'web', DestinationName: 'db', Action: 'allow' });

    expect((await http.put(exact, { ...goIntention, Action: 'deny', Description: 'closed' })).body).toBe('true');
    const { ID } = made as { ID: string };
    expect(await read(exact)).toMatchObject({ ID, Action: 'deny', Description: 'closed' });
    expect(await read(`/v1/connect/intentions/${ID}`)).toEqual(await read(exact));

    expect((await http.send('DELETE', exact)).body).toBe('true');
    expect((await http.send('DELETE', exact)).body).toBe('true');
    expect(stored()).toEqual([]);
  });

  test('the names in the URL override those in the body', async () => {
    await http.put(exact, { SourceName: 'x', DestinationName: 'y', Action: 'allow', ID: 'z' });
    expect(stored()).toEqual(['web allow db']);
  });

  test.each(['', '?source=web', '?source=web&destination='])(
    'a request without a source or a destination is rejected: "%s"',
    async (query) => {
      for (const method of ['GET', 'PUT', 'DELETE']) {
        const response = await http.send(method, `/v1/connect/intentions/exact${query}`, { body: '{}' });
        expect(response.status).toBe(500);
        expect(response.body).toMatch(/^required query parameter '(?:source|destination)' not set$/);
      }
    },
  );
});

describe('intentions as service-intentions config entries', () => {
  const path = '/v1/config/service-intentions';
  const entry = {
    Kind: 'service-intentions',
    Name: 'db',
    Sources: [
      { Name: 'web', Action: 'allow', Precedence: 9, Type: 'consul' },
      { Name: '*', Action: 'deny', Precedence: 8, Type: 'consul', Description: 'all others' },
    ],
  };

  test('an entry is stored as intentions and read back unchanged', async () => {
    expect((await http.put('/v1/config', entry)).body).toBe('true');
    expect(stored()).toEqual(['web allow db', '* deny db']);
    expect(await read(`${path}/db`)).toEqual({ ...entry, CreateIndex: 2, ModifyIndex: 3 });
    expect(await read(path)).toEqual([await read(`${path}/db`)]);
  });

  test('an entry includes intentions that were created through other APIs', async () => {
    await http.put(exact, goIntention);
    expect(await read(`${path}/db`)).toMatchObject({ Name: 'db', Sources: [{ Name: 'web', Action: 'allow' }] });
    await http.send('DELETE', exact);
    const gone = await http.get(`${path}/db`);
    expect(gone).toMatchObject({ status: 404, body: 'Config entry not found for "service-intentions" / "db"' });
    expect(await read(path)).toEqual([]);
  });

  test('rewriting an entry keeps unchanged intentions and deletes omitted ones', async () => {
    await http.put('/v1/config', entry);
    await http.put('/v1/connect/intentions/exact?source=web&destination=other', goIntention);
    const before = single.store.intentions.list().result.find(({ SourceName }) => SourceName === '*');
    await http.put('/v1/config', { ...entry, Sources: [{ Name: 'api', Action: 'allow' }, entry.Sources[1]] });
    expect(stored()).toEqual(['api allow db', 'web allow other', '* deny db']);
    expect(single.store.intentions.list().result).toContainEqual(before);
  });

  test('rewriting an entry creates, updates and deletes intentions in that order, so that no source briefly gets the wrong rule', async () => {
    await http.put('/v1/config', {
      ...entry,
      Sources: [
        { Name: 'bad', Action: 'deny' },
        { Name: '*', Action: 'allow' },
      ],
    });
    http.calls.length = 0;
    await http.put('/v1/config', {
      ...entry,
      Sources: [
        { Name: '*', Action: 'deny' },
        { Name: 'web', Action: 'allow' },
      ],
    });
    const writes = http.calls.filter(({ method }) => method === 'Intention.Apply').map(({ request }) => request);
    expect(writes).toMatchObject([
      { Op: 'create', Intention: { SourceName: 'web' } },
      { Op: 'update', Intention: { SourceName: '*' } },
      { Op: 'delete' },
    ]);
  });

  test('metadata of entries and of single intentions survives a round trip', async () => {
    await http.put('/v1/config', { ...entry, Meta: { 'external-source': 'kubernetes' } });
    expect(await read(`${path}/db`)).toMatchObject({ Meta: { 'external-source': 'kubernetes' } });
    await http.put(exact, { ...goIntention, Meta: { owner: 'a' } });
    const mixed = (await http.get(`${path}/db`)).body;
    expect(JSON.parse(mixed)).toMatchObject({ Sources: [{ LegacyMeta: { owner: 'a' } }, { Name: '*' }] });
    await http.put('/v1/config', mixed);
    expect((await http.get(`${path}/db`)).body).toBe(mixed);
  });

  test('deleting an entry deletes only the intentions for its destination service', async () => {
    await http.put('/v1/config', entry);
    await http.put('/v1/config', { ...entry, Name: 'cache' });
    expect((await http.send('DELETE', `${path}/db`)).body).toBe('{}');
    expect(stored()).toEqual(['web allow cache', '* deny cache']);
  });

  test.each([
    [{ Name: '' }, 'Name is required'],
    [{ Sources: [] }, 'invalid config entry kind: service-intentions'],
    [{ Sources: [{ Action: 'allow' }] }, 'Sources[0].Name is required'],
    [{ Sources: [{ Name: 'a' }] }, "Sources[0]: Action must be set to 'allow' or 'deny'"],
    [
      {
        Sources: [
          { Name: 'a', Action: 'deny' },
          { Name: 'A', Action: 'deny' },
        ],
      },
      'Sources[1] defines "A" more than once',
    ],
    [
      { Sources: [{ Name: 'a', Permissions: [{ Action: 'allow', HTTP: { PathPrefix: '/' } }] }] },
      'Permissions: rules that match',
    ],
    [{ Sources: [{ Name: 'a', Peer: 'east', Action: 'deny' }] }, 'invalid config key "Sources[0].Peer"'],
  ])('an entry with %j is rejected and changes nothing', async (wrong, problem) => {
    await http.put('/v1/config', entry);
    const response = await http.put('/v1/config', { ...entry, ...wrong });
    expect(response).toMatchObject({ status: 400, body: expect.stringContaining(problem) as string });
    expect(stored()).toEqual(['web allow db', '* deny db']);
  });

  test('a CAS write of an entry is rejected, because its intentions are separate records without a common index', async () => {
    const response = await http.put('/v1/config?cas=0', entry);
    expect(response).toMatchObject({ status: 400, body: expect.stringContaining('"cas" is not supported') as string });
    expect(stored()).toEqual([]);
  });
});

test.each(['mesh', 'exported-services', 'jwt-provider'])(
  'the config entry kind %s is rejected, and the log explains that only newer Consul versions have it',
  async (Kind) => {
    const response = await http.put('/v1/config', { Kind, Name: 'x' });
    const refusal = `invalid config entry kind: ${Kind}`;
    expect(response).toMatchObject({ status: 400, body: `Bad request: Request decoding failed: ${refusal}` });
    expect(http.lines.join()).toMatch(new RegExp(`${refusal} \\(.+; only newer versions of Consul`));
  },
);
