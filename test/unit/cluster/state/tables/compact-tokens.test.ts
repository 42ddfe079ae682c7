// Tests that the compact form of stored tokens keeps all their data and uses few objects.
import { expect, test } from 'vitest';
import { decodeShape, encodeShape } from '../../../../../src/base/codec/index.ts';
import { type ACLLink, type ACLToken, emptyToken } from '../../../../../src/base/model/index.ts';
import { aclToken } from '../../../../../src/base/model/wire/index.ts';
import { StateStore } from '../../../../../src/cluster/state/index.ts';
import { CompactTokens } from '../../../../../src/cluster/state/tables/compact-tokens.ts';
import { SeededRandom } from '../../../../helpers/sim/seeded-random.ts';

const links = (...ids: readonly string[]): readonly ACLLink[] => ids.map((ID) => ({ ID, Name: '' }));

test('every field of a stored token is kept', () => {
  const full: Required<ACLToken> = {
    AccessorID: 'accessor',
    SecretID: 'secret',
    Description: 'description',
    Policies: links('policy'),
    Roles: links('role'),
    ServiceIdentities: [{ ServiceName: 'web', Datacenters: null }],
    NodeIdentities: [{ NodeName: 'host', Datacenter: 'dc1' }],
    TemplatedPolicies: [{ TemplateID: 'id', TemplateName: 'builtin/dns', TemplateVariables: null, Datacenters: null }],
    Type: 'client',
    Rules: 'rules',
    Local: true,
    AuthMethod: 'method',
    ExpirationTime: '2030-01-01T00:00:00Z',
    ExpirationTTL: 1,
    CreateTime: '2020-01-01T00:00:00Z',
    Hash: '\0\u007f\u0080\u00ff',
    CreateIndex: 2,
    ModifyIndex: 3,
  };
  // The token is encoded and decoded first, so that it has every field of the wire format.
  for (const token of [full, emptyToken]) {
    const read = decodeShape(aclToken, encodeShape(aclToken, token));
    expect(read).toStrictEqual(token);
    expect(new CompactTokens().of(read)).toStrictEqual(token);
  }
});

test('each stored token keeps its own policy links, even if other tokens have similar links', () => {
  const compact = new CompactTokens();
  const all = [links('a'), links('b', 'a'), links('c', 'a'), [{ ID: 'a', Name: 'named' }], links('a'), [], null];
  expect(all.map((Policies) => compact.of({ ...emptyToken, Policies }).Policies)).toEqual(all);
});

test('tokens with the same policy share one Policies array and have no other nested objects', () => {
  const random = new SeededRandom(1);
  const policy = random.uuid();
  const Tokens = [1, 2].map(() => ({
    ...emptyToken,
    AccessorID: random.uuid(),
    SecretID: random.uuid(),
    Policies: links(policy),
  }));
  const store = new StateStore();
  store.apply(1, { type: 'ACLTokenSet', request: { Tokens, AllowMissingLinks: true } });
  const [first, second] = [...store.acl.tokens().result];
  const objects = Object.values(first!).filter((value) => typeof value === 'object' && value !== null);
  expect(objects).toEqual([links(policy)]);
  expect(objects[0]).toBe(second!.Policies);
});
