// Tests the addresses to which Raft sends its requests while servers change their IP addresses.
import { expect, test } from 'vitest';
import { portolanRevision } from '../../../../../src/cluster/gossip/index.ts';
import { type Member, memberStatus } from '../../../../../src/base/model/index.ts';
import { LanServers } from '../../../../../src/cluster/server/lan-servers.ts';
import { idOf, serverMember } from '../members.ts';

function addressOf(number: number, members: readonly Member[], id = idOf(number)): string | undefined {
  const lan = new LanServers('dc1');
  lan.replace(members);
  return lan.currentAddress({ id, address: `10.0.0.${number}:8300` });
}

const movedConsul = serverMember(3, { Addr: '10.0.0.2' });

test('a server is contacted at its gossip address, or at its configured address if gossip has none', () => {
  expect(addressOf(3, [movedConsul])).toBe('10.0.0.2:8300');
  expect(addressOf(4, [movedConsul])).toBe('10.0.0.4:8300');
});

test.each([memberStatus.alive, memberStatus.failed])(
  "a server (gossip status %i) is not contacted at a Consul server's address, because Consul ignores the recipient ID",
  (Status) => {
    const stopped = serverMember(2, { Status });
    expect(addressOf(2, [stopped, movedConsul])).toBeUndefined();
    expect(addressOf(2, [movedConsul, stopped])).toBeUndefined();
  },
);

test('a Consul server that took over the address of a failed server is contacted at that address', () => {
  expect(addressOf(3, [serverMember(2, { Status: memberStatus.failed }), movedConsul])).toBe('10.0.0.2:8300');
});

test('two Portolan servers with the same address are both contacted, because each checks the recipient ID of a request', () => {
  const revision = portolanRevision;
  const members = [serverMember(2, { revision }), serverMember(3, { Addr: '10.0.0.2', revision })];
  expect([addressOf(2, members), addressOf(3, members)]).toEqual(['10.0.0.2:8300', '10.0.0.2:8300']);
});

test('a server whose Raft ID is its address is always contacted at that address', () => {
  expect(addressOf(2, [serverMember(2), movedConsul], '10.0.0.2:8300')).toBe('10.0.0.2:8300');
});
