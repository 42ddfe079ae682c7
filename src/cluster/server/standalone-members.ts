/** Builds the member list of a server without a gossip pool, which contains only that server. */
import { consulServerTags, portolanRevision } from '../gossip/index.ts';
import { portolanVersion } from '../../base/lib/index.ts';
import { consulMemberProtocol, type Member, memberStatus } from '../../base/model/index.ts';

export function standaloneMembers(self: {
  readonly datacenter: string;
  readonly nodeName: string;
  readonly nodeId: string;
  readonly address: string;
  readonly serverPort: number;
  readonly version: string;
}): () => readonly Member[] {
  const Tags = consulServerTags(
    {
      datacenter: self.datacenter,
      nodeId: self.nodeId,
      version: self.version,
      revision: portolanRevision,
      portolanVersion,
      aclMode: '0',
      port: self.serverPort,
      wanPort: undefined,
      bootstrap: false,
      bootstrapExpect: 0,
      nonVoter: false,
      useTls: false,
    },
    'lan',
  );
  const members = [
    { Name: self.nodeName, Addr: self.address, Port: 0, Tags, Status: memberStatus.alive, ...consulMemberProtocol },
  ];
  return () => members;
}
