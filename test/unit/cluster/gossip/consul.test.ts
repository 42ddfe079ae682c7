import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import {
  type ClientTagOptions,
  consulClientTags,
  consulEventKind,
  consulServerTags,
  decodeTags,
  validateLanMerge,
  portolanRevision,
  parseConsulServer,
  type ServerTagOptions,
  validateWanMerge,
  wanName,
} from '../../../../src/cluster/gossip/index.ts';
import {
  consulMemberProtocol,
  type Member,
  type MemberStatus,
  memberStatus,
} from '../../../../src/base/model/index.ts';

const recorded = new Map(
  (
    JSON.parse(readFileSync(join(import.meta.dirname, '../../../fixtures/gossip/tags.json'), 'utf8')) as readonly {
      readonly name: string;
      readonly hex: string;
    }[]
  ).map(({ name, hex }) => [name, decodeTags(Buffer.from(hex, 'hex'))]),
);

function member(
  Name: string,
  Tags: Readonly<Record<string, string>>,
  Status: MemberStatus = memberStatus.none,
): Member {
  return {
    Name,
    Addr: '10.0.0.1',
    Port: 8301,
    Tags,
    Status,
    ...consulMemberProtocol,
  };
}

const client: ClientTagOptions = {
  datacenter: 'dc1',
  nodeId: '74e6ab9e-72ac-96b3-51b0-ec9d2a4e59cb',
  version: '1.8.7',
  revision: '',
  aclMode: '0',
};
const server: ServerTagOptions = {
  ...client,
  nodeId: 'ada934ce-3f7e-8877-bb84-9f6456afe3f1',
  port: 8300,
  wanPort: 8302,
  bootstrap: false,
  bootstrapExpect: 0,
  nonVoter: false,
  useTls: false,
};

describe('member tags', () => {
  test('the tags match the Consul recording for a client', () => {
    expect(consulClientTags(client)).toEqual(recorded.get('consul-client'));
  });

  test('the tags match the Consul recording for a LAN server, where bootstrap_expect = 1 means bootstrap', () => {
    const tags = consulServerTags({ ...server, bootstrapExpect: 1 }, 'lan');
    expect(tags).toEqual(recorded.get('consul-server-lan-bootstrap-expect-1'));
  });

  test('the tags match the Consul recording for a WAN server', () => {
    expect(consulServerTags({ ...server, bootstrap: true }, 'wan')).toEqual(recorded.get('consul-server-wan'));
  });

  test('the tags match the Consul recording for a server that joined an existing cluster', () => {
    const expected = recorded.get('consul-server-lan-joined')!;
    expect(consulServerTags({ ...server, nodeId: expected['id']! }, 'lan')).toEqual(expected);
  });

  test('the tags match the Consul recording for a server with bootstrap_expect = 3, ACLs and TLS', () => {
    const expected = recorded.get('consul-server-expect3-acl-tls')!;
    const tags = consulServerTags(
      {
        ...server,
        datacenter: expected['dc']!,
        nodeId: expected['id']!,
        port: Number(expected['port']),
        wanPort: Number(expected['wan_join_port']),
        bootstrapExpect: 3,
        aclMode: '2',
        useTls: true,
      },
      'lan',
    );
    expect(tags).toEqual(expected);
  });

  test('the build tag has the version and the first 8 characters of the revision', () => {
    expect(consulClientTags({ ...client, revision: '0123456789abcdef' })['build']).toBe('1.8.7:01234567');
  });
});

describe('server tags', () => {
  const tags = consulServerTags(server, 'lan');

  test('server tags are parsed into a server', () => {
    expect(parseConsulServer(member('s1', { ...tags, expect: '3', sl_alpha: '10.0.0.1:8303' }))).toEqual({
      name: 's1',
      id: server.nodeId,
      datacenter: 'dc1',
      address: '10.0.0.1',
      port: 8300,
      wanJoinPort: 8302,
      segment: '',
      bootstrap: false,
      expect: 3,
      nonVoter: false,
      useTls: false,
      build: '1.8.7',
      isPortolan: false,
      version: 2,
      raftVersion: 3,
      acls: '0',
      features: new Map([['fs', 1]]),
      status: memberStatus.none,
    });
  });

  test('server tags identify a Portolan server by its build', () => {
    const portolanTags = consulServerTags({ ...server, revision: portolanRevision }, 'lan');
    expect(portolanTags['build']).toBe('1.8.7:portolan');
    expect(parseConsulServer(member('s1', portolanTags))).toMatchObject({ build: '1.8.7', isPortolan: true });
  });

  test('server tags may omit optional tags and include unknown ones', () => {
    const { acls: _, ft_fs: __, raft_vsn: ___, wan_join_port: ____, ...old } = tags;
    expect(parseConsulServer(member('s1', { ...old, ft_new: '1', anything: 'else' }))).toMatchObject({
      acls: '3',
      raftVersion: 0,
      wanJoinPort: 0,
      features: new Map([['new', 1]]),
    });
  });

  test.each([
    ['role', { role: 'node' }],
    ['port', { port: 'x' }],
    ['protocol version', { vsn: '' }],
    ['expect count', { expect: 'three' }],
    ['WAN port', { wan_join_port: '8302x' }],
    ['Raft version', { raft_vsn: '3.0' }],
    ['feature value', { ft_fs: 'yes' }],
    ['segment port', { sl_alpha: '10.0.0.1' }],
    ['build version', { build: '1.8' }],
  ])('server tags are rejected with an invalid %s', (_, wrong) => {
    expect(parseConsulServer(member('s1', { ...tags, ...wrong }))).toBeNull();
  });

  test("a server's name in the WAN pool is node.dc", () => {
    expect(wanName('s1', 'dc1')).toBe('s1.dc1');
  });
});

describe('LAN merge validation', () => {
  const local = { nodeName: 'self', nodeId: 'id-self', datacenter: 'dc1', segment: '' };
  const node = (Name: string, tags: Readonly<Record<string, string>>, status?: MemberStatus): Member =>
    member(Name, { ...consulClientTags(client), id: '', ...tags }, status);

  test.each<[string, Member[], string | null]>([
    ['accepts members of the same datacenter', [node('a', { id: 'id-a' }), node('self', { id: 'id-self' })], null],
    ['accepts non-Consul members without tags', [member('a', {})], null],
    ['accepts non-Consul members with another role', [member('a', { role: 'web', dc: 'dc9' })], null],
    [
      'rejects the local node ID under another name',
      [node('a', { id: 'id-self' })],
      "Member 'a' has conflicting node ID 'id-self' with this agent's ID",
    ],
    [
      'rejects a duplicate node ID',
      [node('a', { id: 'x' }), node('b', { id: 'x' })],
      "Member 'b' has conflicting node ID 'x' with member 'a'",
    ],
    [
      'accepts a duplicate node ID from an old build',
      [node('a', { id: 'x', build: '0.8.4:' }), node('b', { id: 'x' })],
      null,
    ],
    [
      'rejects a duplicate node ID from the builds 0.9.0 and 0.10.0',
      [node('a', { id: 'x', build: '0.9.0:' }), node('b', { id: 'x', build: '0.10.0:' })],
      "Member 'b' has conflicting node ID 'x' with member 'a'",
    ],
    [
      'accepts a duplicate node ID if one member has left',
      [node('a', { id: 'x' }, memberStatus.left), node('b', { id: 'x' })],
      null,
    ],
    ['accepts the local node ID on a failed member', [node('a', { id: 'id-self' }, memberStatus.failed)], null],
    ['accepts the local node ID on a member that has left', [node('a', { id: 'id-self' }, memberStatus.left)], null],
    ['rejects a client of another datacenter', [node('c', { dc: 'dc9' })], "Member 'c' part of wrong datacenter 'dc9'"],
    [
      'rejects a client without a datacenter',
      [member('c', { role: 'node' })],
      "Member 'c' part of wrong datacenter ''",
    ],
    [
      'rejects a server of another datacenter',
      [member('s', { ...consulServerTags(server, 'lan'), dc: 'dc2' })],
      "Member 's' part of wrong datacenter 'dc2'",
    ],
    [
      'rejects a member of another segment',
      [node('c', { segment: 'x' })],
      "Member 'c' part of wrong segment 'x' (expected '')",
    ],
  ])('LAN merge validation %s', (_, members, problem) => {
    expect(validateLanMerge(local, members)).toBe(problem);
  });
});

test('the WAN pool accepts only servers', () => {
  const wan = member('s1.dc2', { ...consulServerTags(server, 'wan'), dc: 'dc2' });
  expect(validateWanMerge([wan])).toBeNull();
  expect(validateWanMerge([wan, member('c1', consulClientTags(client))])).toBe("Member 'c1' is not a server");
});

test.each([
  ['consul:event:deploy', 'user'],
  ['consul:new-leader', 'new-leader'],
  ['consul:other', 'unknown'],
  ['deploy', 'foreign'],
])('the event %s is of kind %s', (name, kind) => {
  expect(consulEventKind(name)).toBe(kind);
});
