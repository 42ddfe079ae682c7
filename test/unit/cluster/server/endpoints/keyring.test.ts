import { describe, expect, test } from 'vitest';
import type { KeyringRequest, KeyringResponse } from '../../../../../src/base/model/index.ts';
import { singleServer } from '../../../../helpers/sim/single-server.ts';

const list = { Operation: 'list', Key: '', Forwarded: false, RelayFactor: 0, LocalOnly: false } as const;

describe('without gossip encryption', () => {
  const operate = async (more: Partial<KeyringRequest> = {}) =>
    (await singleServer().call('Internal.KeyringOperation', { ...list, ...more })).Responses;

  test('every gossip pool reports an empty keyring', async () => {
    const problem = 'Keyring is empty (encryption not enabled)';
    expect(await operate()).toMatchObject([
      { WAN: true, Messages: { 'self.dc1': problem }, Error: '1/1 nodes reported failure' },
      { WAN: false, Messages: { self: problem }, Error: '1/1 nodes reported failure' },
    ]);
  });

  test('key changes fail without gossip encryption', async () => {
    const problem = 'No keyring to modify (encryption not enabled)';
    for (const Operation of ['install', 'use', 'remove'] as const) {
      expect(await operate({ Operation })).toMatchObject([
        { WAN: true, Messages: { 'self.dc1': problem } },
        { WAN: false, Messages: { self: problem } },
      ]);
    }
  });

  test.each([{ Forwarded: true }, { LocalOnly: true }])(
    'only the LAN pool is queried if the request has %j',
    async (more) => {
      expect((await operate(more)).map(({ WAN }) => WAN)).toEqual([false]);
    },
  );

  test('a forwarded keyring request may omit the datacenter, because Consul omits it', async () => {
    expect(await operate({ Forwarded: true, Datacenter: '' })).toMatchObject([{ WAN: false, Datacenter: 'dc1' }]);
  });

  test('a malformed key is rejected', async () => {
    const [wan] = await operate({ Operation: 'install', Key: 'not base64' });
    expect(wan).toMatchObject({ Messages: null, Error: 'illegal base64 data at input byte 3' });
  });
});

test('operations are delegated to the gossip keyring if there is one', async () => {
  const requests: KeyringRequest[] = [];
  const keyringResponse: KeyringResponse = {
    WAN: false,
    Datacenter: 'dc1',
    Segment: '',
    Messages: null,
    Keys: { k: 1 },
    PrimaryKeys: { k: 1 },
    NumNodes: 1,
    Error: '',
  };
  const { call } = singleServer({
    keyring: async (request) => {
      requests.push(request);
      return [keyringResponse];
    },
  });
  expect((await call('Internal.KeyringOperation', list)).Responses).toEqual([keyringResponse]);
  expect(requests).toMatchObject([list]);
  await expect(call('Internal.KeyringOperation', { ...list, Operation: 'use', LocalOnly: true })).rejects.toThrow(
    'LocalOnly can only be used for List operations',
  );
});

describe('other datacenters', () => {
  const response = { WAN: false, Segment: '', Messages: null, Keys: {}, PrimaryKeys: {}, NumNodes: 3, Error: '' };
  const requests: KeyringRequest[] = [];
  const withOthers = () =>
    singleServer({
      cluster: {
        members: () => [],
        callServer: (async (_to: unknown, method: string, request: KeyringRequest) => {
          if (method !== 'Internal.KeyringOperation') return { KnownLeader: true, LastContact: 0 };
          requests.push(request);
          if (request.Datacenter === 'dc3') throw new Error('connection refused');
          return { Responses: [{ ...response, Datacenter: request.Datacenter }] };
        }) as never,
        dialSnapshot: () => Promise.reject(new Error('not here')),
        forceLeave: () => Promise.resolve(),
        wan: {
          datacenters: () => ['dc1', 'dc2', 'dc3'],
          serversOf: (datacenter) => [{ name: 's', datacenter, address: '192.0.2.1', port: 8300 }],
          coordinates: () => [],
          disconnect: () => undefined,
        },
      },
    });
  const responses = async (more: Partial<KeyringRequest> = {}) =>
    (await withOthers().call('Internal.KeyringOperation', { ...list, ...more })).Responses;

  test('other datacenters are queried for their LAN pools, and an unreachable one is reported as an error', async () => {
    const results = await responses();
    expect(results.map(({ Datacenter }) => Datacenter)).toEqual(['dc1', 'dc1', 'dc2', 'dc3']);
    expect(results.at(-1)?.Error).toMatch(/connection refused/);
    expect(requests.every(({ Forwarded }) => Forwarded)).toBe(true);
  });

  test.each([{ Forwarded: true }, { LocalOnly: true }])(
    'other datacenters are not queried if the request has %j',
    async (more) => {
      expect((await responses(more)).map(({ Datacenter }) => Datacenter)).toEqual(['dc1']);
    },
  );
});
