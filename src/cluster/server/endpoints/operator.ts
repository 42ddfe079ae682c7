/**
 * Handles `Operator.*`. Membership comes from the Raft configuration, node names from gossip and health from autopilot.
 */
import { CallError, type RaftServer } from '../../../base/model/index.ts';
import { suffrage } from '../../raft/index.ts';
import type { EndpointDependencies, Handlers } from '../endpoint-context.ts';
import type { LanServers } from '../lan-servers.ts';
import type { Autopilot } from '../leader/autopilot.ts';
import type { Consensus } from '../log/command-log.ts';

type Calls =
  | 'Operator.RaftGetConfiguration'
  | 'Operator.RaftRemovePeerByAddress'
  | 'Operator.RaftRemovePeerByID'
  | 'Operator.TransferLeader'
  | 'Operator.AutopilotGetConfiguration'
  | 'Operator.AutopilotSetConfiguration'
  | 'Operator.ServerHealth';

/** The node name of a server that is in the Raft configuration but not in the gossip pool. */
const unknownNode = '(unknown)';
/** The Raft protocol version reported for a server that is not in the gossip pool. Nearly all servers use version 3. */
const raftProtocolVersion = '3';

export function operatorHandlers(
  endpoint: EndpointDependencies,
  {
    lan,
    autopilot,
    consensus,
  }: {
    readonly lan: LanServers;
    readonly autopilot: Autopilot;
    readonly consensus: Pick<Consensus, 'transferLeadership'>;
  },
): Handlers<Calls> {
  const { store, log } = endpoint;

  const servers = (): readonly RaftServer[] =>
    log.configuration.Servers.map(({ ID, Address, Suffrage }) => {
      const known = lan.ofEntry(ID, Address);
      return {
        ID: known?.id ?? ID,
        Node: known?.name ?? unknownNode,
        Address,
        Leader: Address === log.leaderAddress,
        ProtocolVersion: known === undefined ? raftProtocolVersion : String(known.raftVersion),
        Voter: Suffrage === suffrage.voter,
      };
    });

  const removePeer = async (peer: RaftServer | undefined, description: string): Promise<null> => {
    if (peer === undefined) throw new CallError(`${description} was not found in the Raft configuration`);
    const { Address } = peer;
    await log.removeServer(log.configuration.Servers.find((server) => server.Address === Address)?.ID ?? peer.ID);
    return null;
  };

  return {
    'Operator.RaftGetConfiguration': async () => ({ Servers: servers(), Index: log.configurationIndex }),
    'Operator.RaftRemovePeerByAddress': async (request) => {
      const peer = servers().find(({ Address }) => Address === request.Address);
      return await removePeer(peer, `address ${JSON.stringify(request.Address ?? '')}`);
    },
    'Operator.RaftRemovePeerByID': async (request) => {
      const peer = servers().find(({ ID }) => ID !== '' && ID === request.ID);
      return await removePeer(peer, `id ${JSON.stringify(request.ID ?? '')}`);
    },
    'Operator.TransferLeader': async (request) => {
      await consensus.transferLeadership(request.ID || undefined);
      return { Success: true };
    },
    'Operator.AutopilotGetConfiguration': async () => {
      const { config } = store.autopilot;
      if (config === undefined) throw new CallError('autopilot config not initialized yet');
      return config;
    },
    'Operator.AutopilotSetConfiguration': async (request) =>
      (await log.propose({ type: 'Autopilot', request })) ?? false,
    'Operator.ServerHealth': async () => autopilot.health,
  };
}
