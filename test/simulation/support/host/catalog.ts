// The server of the simulated host, with its leader's duties and ACLs. Gossip is replaced by a list of members.
import { clientRole, consulServerTags, restoringTag } from '../../../../src/cluster/gossip/index.ts';
import { portolanVersionTag } from '../../../../src/base/lib/index.ts';
import {
  consulMemberProtocol,
  emptyPolicy,
  emptyToken,
  memberStatus,
  readServiceMeta,
} from '../../../../src/base/model/index.ts';
import type { CallName, CallReply, CallRequest, Member, MemberStatus } from '../../../../src/base/model/index.ts';
import type { HealthCheck, HostReport } from '../../../../src/base/model/index.ts';
import { createServer, MemoryLog, type Server } from '../../../../src/cluster/server/index.ts';
import { StateStore } from '../../../../src/cluster/state/index.ts';
import type { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import type { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';
import { logger, metrics } from '../lookups/lookup-apis.ts';
import { aclTokens, serverAcl } from '../lookups/tokens.ts';
import { ProcessClock } from '../process-clock.ts';
import { RpcNetwork } from '../rpc-network.ts';
import { hostAddress } from './machine.ts';

export const serverAddress = '10.0.0.1';
export const hostNode = { name: 'here', id: '00000000-0000-4000-8000-000000000002' } as const;
const serverId = '00000000-0000-4000-8000-000000000001';
const member = { Port: 8301, Status: memberStatus.alive, ...consulMemberProtocol };
const serverTags = consulServerTags(
  {
    datacenter: 'dc1',
    nodeId: serverId,
    version: '1.8.7',
    revision: '',
    aclMode: '0',
    port: 8300,
    wanPort: undefined,
    bootstrap: true,
    bootstrapExpect: 0,
    nonVoter: false,
    useTls: false,
  },
  'lan',
);
export const serverMember: Member = {
  ...member,
  Name: 'server',
  Addr: serverAddress,
  Tags: { ...serverTags, [portolanVersionTag]: '0.4.0' },
};

export class Catalog {
  readonly server: Server;
  readonly network: RpcNetwork;
  readonly hasAcls: boolean;
  members: readonly Member[] = [serverMember];
  /** Called after each committed write. */
  onChange: () => void = () => undefined;
  readonly #store = new StateStore();
  #readerPolicyId = '';

  constructor(clock: VirtualClock, random: SeededRandom, hasAcls: boolean) {
    const store = this.#store;
    const log = new MemoryLog({ store, address: `${serverAddress}:8300`, clock, metrics });
    const propose = log.propose.bind(log);
    log.propose = (...args) => propose(...args).finally(() => this.onChange());
    const unused = (): Promise<never> => Promise.reject(new Error('the simulation has no other server'));
    this.hasAcls = hasAcls;
    this.network = new RpcNetwork(clock, random.fork(), false);
    this.server = createServer({
      datacenter: 'dc1',
      nodeName: serverMember.Name,
      nodeId: serverId,
      address: serverAddress,
      serverPort: 8300,
      version: '1.8.7',
      clock,
      random,
      logger,
      metrics,
      store,
      log,
      ...(hasAcls && { acl: serverAcl }),
      cluster: { members: () => this.members, callServer: unused, dialSnapshot: unused, forceLeave: unused },
    });
    this.network.listen({ address: serverAddress, clock: new ProcessClock(clock), handler: this.server.rpc.handler });
  }

  async start(): Promise<void> {
    await this.server.start();
    this.server.memberChanged(serverMember);
    if (!this.hasAcls) return;
    const Rules = 'node_prefix "" { policy = "write" } service_prefix "" { policy = "write" }';
    const host = await this.#call('ACL.PolicySet', { Policy: { ...emptyPolicy, Name: 'host', Rules } });
    await this.hideService(undefined);
    for (const [SecretID, ID] of [
      [aclTokens.host, host.ID],
      [aclTokens.reader, this.#readerPolicyId],
    ] as const) {
      await this.#call('ACL.TokenSet', {
        Create: true,
        ACLToken: { ...emptyToken, SecretID, Policies: [{ ID, Name: '' }] },
      });
    }
  }

  /** Lets the token of DNS lookups read everything but one service. */
  async hideService(service: string | undefined): Promise<void> {
    const denial = service === undefined ? '' : `service "${service}" { policy = "deny" }`;
    const Rules = `node_prefix "" { policy = "read" } service_prefix "" { policy = "read" } ${denial}`;
    const Policy = { ...emptyPolicy, ID: this.#readerPolicyId, Name: 'reader', Rules };
    this.#readerPolicyId = (await this.#call('ACL.PolicySet', { Policy })).ID;
  }

  /** Reports the simulated host to the leader, as gossip does. */
  announceHost(Status: MemberStatus, isRestoring = false): void {
    const Tags = { role: clientRole, dc: 'dc1', id: hostNode.id, ...(isRestoring && { [restoringTag]: '1' }) };
    const host = { ...member, Name: hostNode.name, Addr: hostAddress, Status, Tags };
    this.members = [serverMember, host];
    this.server.memberChanged(host);
  }

  async registerRemote(service: string, Address: string, Port: number): Promise<void> {
    const request = { Node: `node-${service}`, Address, Service: { ID: service, Service: service, Address, Port } };
    await this.#call('Catalog.Register', request as never);
  }

  hostServices(): readonly { readonly ID: string; readonly Service: string; readonly Address: string }[] {
    return this.#store.nodeServiceList(hostNode.name).result?.list ?? [];
  }

  hostChecks(): readonly HealthCheck[] {
    return this.#store.nodeChecks(hostNode.name).result;
  }

  async hostReport(): Promise<HostReport | undefined> {
    return (await this.#call('Internal.HostReports', { Node: hostNode.name, Name: '', OnlyProblems: false, Offset: 0 }))
      .Reports[0]?.Report;
  }

  /** Returns the simulated host's services that pass all checks and have a cluster port. */
  passingClusterPorts(): readonly { readonly service: string; readonly container: string; readonly port: number }[] {
    const failing = this.#store.nodeChecks(hostNode.name).result.filter(({ Status }) => Status !== 'passing');
    return (this.#store.nodeServiceList(hostNode.name).result?.list ?? []).flatMap(({ ID, Service, Meta }) => {
      const { container = '', clusterPort } = readServiceMeta(Meta);
      const isPassing = !failing.some(({ ServiceID }) => ServiceID === '' || ServiceID === ID);
      return isPassing && clusterPort !== undefined ? { service: Service, container, port: clusterPort } : [];
    });
  }

  #call<M extends CallName>(method: M, request: Omit<CallRequest<M>, 'Datacenter'>): Promise<CallReply<M>> {
    const Token = this.hasAcls ? aclTokens.management : '';
    return this.server.caller.call(method, { Datacenter: 'dc1', Token, ...request });
  }
}
