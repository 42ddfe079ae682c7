// Builds LAN pool members for tests.
import { consulClientTags, consulServerTags, type ServerTagOptions } from '../../../../src/cluster/gossip/index.ts';
import { consulMemberProtocol, type Member, memberStatus } from '../../../../src/base/model/index.ts';
import { isAlive, type LanServers, raftAddress, raftId } from '../../../../src/cluster/server/lan-servers.ts';
import type { ServerStatusOf } from '../../../../src/cluster/server/leader/server-verifier.ts';

type MemberOverrides = Partial<ServerTagOptions> & {
  readonly Status?: Member['Status'];
  readonly Addr?: string;
  readonly tags?: Readonly<Record<string, string>>;
};

/** Returns the node ID of the server that `serverMember` creates for this number. */
export const idOf = (number: number): string => `0000000${number}-0000-4000-8000-000000000000`;

/** Returns the gossip member of the server `s<number>`, at 10.0.0.<number>. */
export function serverMember(
  number: number,
  { Status = memberStatus.alive, Addr, tags, ...facts }: MemberOverrides = {},
): Member {
  const given = {
    datacenter: 'dc1',
    nodeId: idOf(number),
    version: '1.8.7',
    revision: '',
    aclMode: '0',
    port: 8300,
    wanPort: undefined,
    bootstrap: false,
    bootstrapExpect: 0,
    nonVoter: false,
    useTls: false,
    ...facts,
  } as const;
  const Tags = { ...consulServerTags(given, 'lan'), ...tags };
  return { Name: `s${number}`, Addr: Addr ?? `10.0.0.${number}`, Port: 8301, Status, Tags, ...consulMemberProtocol };
}

/** Returns the result that the verification of servers has if all gossip is true. */
export function statusFromGossip(lan: LanServers): ServerStatusOf {
  return (id, address) =>
    lan.all.some((server) => isAlive(server) && raftId(server) === id && raftAddress(server) === address)
      ? 'running'
      : 'absent';
}

/** Returns the gossip member of the client agent `c<number>`, at 10.0.1.<number>. */
export function clientMember(
  number: number,
  { Status = memberStatus.alive, datacenter = 'dc1' }: MemberOverrides = {},
): Member {
  const facts = { datacenter, nodeId: '', version: '1.8.7', revision: '', aclMode: '0' } as const;
  return {
    Name: `c${number}`,
    Addr: `10.0.1.${number}`,
    Port: 8301,
    Status,
    Tags: consulClientTags(facts),
    ...consulMemberProtocol,
  };
}
