/**
 * Reconciles gossip members with the catalog and, for servers, with the Raft configuration. It runs on the leader. Any
 * agent can forge gossip, so a server is added only if it is verified to run, and removed only if it is verified not to.
 */
import { type ConsulServer, clientRole, restoringTag } from '../../gossip/index.ts';
import type { Clock, Logger } from '../../../base/interfaces/index.ts';
import { filterSliced, pacer, runSliced } from '../../../base/lib/index.ts';
import {
  consulServiceId,
  type Member,
  memberStatus,
  type Node,
  readServiceMeta,
  serfHealthCheckId,
} from '../../../base/model/index.ts';
import { type Server as RaftServer, votersOf } from '../../raft/index.ts';
import type { StateStore } from '../../state/index.ts';
import type { FormerMembers } from '../cluster-interface.ts';
import { deregister } from '../endpoints/node-removal.ts';
import { isAlive, type LanServers, raftAddress, raftId } from '../lan-servers.ts';
import type { Consensus } from '../log/command-log.ts';
import { reconciledMember, reconcileMember, type ReconciledMember } from './member-to-catalog.ts';
import { MissingNodes } from './missing-nodes.ts';
import type { ServerStatusOf } from './server-verifier.ts';

/** A gossip event about a member. */
export interface MemberChange {
  readonly member: Member;
  /** Whether gossip has removed the member from its list, so that no further events will follow. */
  readonly isReaped: boolean;
}

export class MemberReconciler {
  readonly #datacenter: string;
  readonly #nodeName: string;
  readonly #nodeId: string;
  readonly #store: StateStore;
  readonly #log: Consensus;
  readonly #lan: LanServers;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #statusOf: ServerStatusOf;
  readonly #mayAdd: (server: ConsulServer) => Promise<boolean>;
  readonly #members: () => readonly Member[];
  readonly #awaitsRejoins: () => boolean;
  readonly #votersMin: () => number;
  readonly #onServerAdded: () => void;
  readonly #formerMembers: FormerMembers | undefined;
  readonly #enqueue: (name: string) => void;
  #missing: MissingNodes | undefined;
  /** An index of the last member list. Gossip returns the same list until a member changes. */
  #known: { readonly members: readonly Member[]; readonly byName: ReadonlyMap<string, Member[]> } | undefined;

  constructor(deps: {
    readonly datacenter: string;
    readonly nodeName: string;
    readonly nodeId: string;
    readonly store: StateStore;
    readonly log: Consensus;
    readonly lan: LanServers;
    readonly clock: Clock;
    readonly logger: Logger;
    readonly statusOf: ServerStatusOf;
    /** Returns false for a server that may belong to another cluster. */
    readonly mayAdd: (server: ConsulServer) => Promise<boolean>;
    /** Returns the current members of the LAN pool. */
    readonly members: () => readonly Member[];
    /** Returns true while a node that is missing from the pool may just not have been heard of yet. */
    readonly awaitsRejoins: () => boolean;
    readonly formerMembers: FormerMembers | undefined;
    /** Queues a member for another reconciliation. */
    readonly enqueue: (name: string) => void;
    /** Returns the number of voters that autopilot keeps. */
    readonly votersMin: () => number;
    /** Called when a server is added, because it may replace a dead server. */
    readonly onServerAdded: () => void;
  }) {
    this.#datacenter = deps.datacenter;
    this.#nodeName = deps.nodeName;
    this.#nodeId = deps.nodeId;
    this.#statusOf = deps.statusOf;
    this.#mayAdd = deps.mayAdd;
    this.#store = deps.store;
    this.#log = deps.log;
    this.#lan = deps.lan;
    this.#clock = deps.clock;
    this.#logger = deps.logger;
    this.#members = deps.members;
    this.#awaitsRejoins = deps.awaitsRejoins;
    this.#formerMembers = deps.formerMembers;
    this.#enqueue = deps.enqueue;
    this.#votersMin = deps.votersMin;
    this.#onServerAdded = deps.onServerAdded;
  }

  /** Reconciles every gossip member, and starts to follow the nodes that are missing from the pool. */
  async reconcileAll(signal: AbortSignal): Promise<void> {
    const yieldIfDue = pacer(this.#clock);
    for (const member of this.#members()) {
      if (signal.aborted) return;
      await this.reconcileOne({ member, isReaped: false }).catch((error: unknown) =>
        this.#logger.error('failed to reconcile a member', { member: member.Name, error }),
      );
      await yieldIfDue();
    }
    const missing = await this.#missingNodes();
    if (this.#missing?.signal !== signal) this.#missing = this.#createMissingNodes(signal);
    this.#missing.follow(missing);
  }

  #createMissingNodes(signal: AbortSignal): MissingNodes {
    return new MissingNodes(
      {
        store: this.#store,
        clock: this.#clock,
        logger: this.#logger,
        formerMembers: this.#formerMembers,
        awaitsRejoins: this.#awaitsRejoins,
        isMember: (node) => this.#isMember(node),
        hasLivePeer: () =>
          this.#members().some(({ Name, Status }) => Name !== this.#nodeName && Status === memberStatus.alive),
        markFailed: (node) => this.#failFormerMember(node),
        remove: (node, hasLeft) => this.#removeFormerMember(node, hasLeft),
      },
      signal,
    );
  }

  /** Returns whether gossip lists the node. Another spelling of its name counts only for a live member that is renaming it. */
  #isMember({ Node: name, ID: id }: Node): boolean {
    const members = this.#members();
    if (this.#known?.members !== members) this.#known = { members, byName: byLowerCaseName(members) };
    const mayHaveId = ({ Tags }: Member): boolean =>
      !id || !Tags['id'] || Tags['id'].toLowerCase() === id.toLowerCase();
    const candidates = this.#known.byName.get(name.toLowerCase()) ?? [];
    return candidates.some((each) => each.Name === name || (each.Status === memberStatus.alive && mayHaveId(each)));
  }

  /** Returns the catalog nodes that were once gossip members and are not in the pool. */
  async #missingNodes(): Promise<readonly Node[]> {
    const buildSteps = this.#store.prebuild('nodes');
    if (buildSteps !== undefined) await runSliced(this.#clock, buildSteps);
    const wasMember = (node: Node): boolean =>
      !this.#isMember(node) && this.#store.nodeCheck(node.Node, serfHealthCheckId) !== undefined;
    return await runSliced(this.#clock, filterSliced(this.#store.nodes().result, wasMember));
  }

  /** @throws CallError if a command fails. */
  async reconcileOne({ member, isReaped }: MemberChange): Promise<void> {
    const server = this.#lan.serverOf(member);
    const isClient = member.Tags['role'] === clientRole && member.Tags['dc'] === this.#datacenter;
    if (!isClient && (server === undefined || server.segment !== '')) return;
    const { Status } = member;
    // Every event about a server updates the server's Raft address. This includes a failure, because a replacement with
    // the same server ID may already be running at another address.
    if (server !== undefined) await this.#updateAddress(server.id);
    if (isReaped || Status === memberStatus.left) {
      // The leader does not deregister itself when it leaves. The next leader does that.
      if (member.Name === this.#nodeName) return;
      if (server !== undefined && (this.#hasLeft(server) || this.#hasSpareVoter())) {
        await this.#removeFromRaft(server.id);
      }
      if (!this.#belongsToAnother(member)) await this.#deregister(member.Name, member.Addr);
      return;
    }
    if (Status !== memberStatus.alive && Status !== memberStatus.failed) return;
    if (server !== undefined && Status === memberStatus.alive) {
      if (this.#entryOf(raftId(server))?.Address !== raftAddress(server) && !this.#isRunning(server)) return;
      await this.#joinRaft(server);
    }
    if (this.#impersonatesServer(member, server) || this.#awaitsFirstSync(member)) return;
    const reconciled = reconciledMember(member, server);
    const replacesNode = this.#replacesNode(reconciled);
    const isCurrent = !replacesNode && reconcileMember(this.#store, this.#datacenter, reconciled) === undefined;
    if (isCurrent || this.#belongsToAnother(member)) return;
    // The catalog gives a name to a new ID only after the former node has failed.
    if (replacesNode) await this.#write({ ...reconciled, status: 'failed' });
    await this.#write(reconciled);
  }

  /** Returns whether a returning node must stay unhealthy, because it has not yet corrected the ports of its services. */
  #awaitsFirstSync({ Name, Status, Tags }: Member): boolean {
    if (Status !== memberStatus.alive || Tags[restoringTag] === undefined) return false;
    // A node that has changed its ID cannot sync before the leader has updated it.
    if (this.#store.node(Name)?.ID !== Tags['id']) return false;
    if (this.#store.nodeCheck(Name, serfHealthCheckId)?.Status === 'passing') return false;
    // Only the services of containers can be outdated.
    const services = this.#store.nodeServiceList(Name).result?.list ?? [];
    return services.some(({ Meta }) => readServiceMeta(Meta).container !== undefined);
  }

  /**
   * Returns whether the catalog has the member's name under another ID, as after the loss of a data directory or a
   * restore into a new cluster.
   */
  #replacesNode({ name, id }: ReconciledMember): boolean {
    const storedId = this.#store.node(name)?.ID ?? '';
    return id !== '' && storedId !== '' && storedId.toLowerCase() !== id.toLowerCase();
  }

  /**
   * Returns whether the catalog node with the member's name belongs to another member. Gossip has one member per name,
   * but it distinguishes letter case, and the catalog does not.
   */
  #belongsToAnother(member: Member): boolean {
    const node = this.#store.node(member.Name);
    if (node === undefined) return false;
    const isOwner = ({ Name, Tags }: Member): boolean =>
      node.ID === '' || !Tags['id'] ? Name === node.Node : Tags['id'].toLowerCase() === node.ID.toLowerCase();
    const name = member.Name.toLowerCase();
    const owners = this.#members().filter(
      (other) => other.Name !== member.Name && other.Name.toLowerCase() === name && isOwner(other),
    );
    if (owners.some(({ Status }) => Status === memberStatus.alive)) return true;
    if (node.Node === member.Name) return false;
    // Only a live member may take over from an owner that has stopped.
    if (owners.length > 0) return member.Status !== memberStatus.alive;
    // A new leader may not have heard of the owner yet. It probes one whose address it knows, and fails it if it is silent.
    const isHealthy = this.#store.nodeCheck(node.Node, serfHealthCheckId)?.Status === 'passing';
    const awaitsProbe = isHealthy && this.#formerMembers?.hasAddress(node.Node) === true;
    return !isOwner(member) && (awaitsProbe || this.#awaitsRejoins());
  }

  /** Returns whether a member has the name or the ID of a running server, but is not that server. */
  #impersonatesServer({ Name, Tags }: Member, server: ConsulServer | undefined): boolean {
    return [this.#store.node(Name)?.ID, Tags['id']].some((id) => {
      const entry = this.#presentEntryOf(id);
      return entry !== undefined && (server === undefined || server.id !== id || raftAddress(server) !== entry.Address);
    });
  }

  /** Removes a node from the catalog, unless it is a running server. */
  async #deregister(name: string, address: string): Promise<void> {
    if (this.#presentEntryOf(this.#store.node(name)?.ID) !== undefined) return;
    await this.#write({ name, address, id: '', status: 'left' });
  }

  async #write(member: ReconciledMember): Promise<void> {
    const command = reconcileMember(this.#store, this.#datacenter, member);
    if (command === undefined) return;
    // The gossip layer has already logged the event, so the debug level is enough.
    this.#logger.debug('reconciling member', { node: member.name, status: member.status });
    await (command.type === 'Deregister'
      ? deregister(this.#store, this.#log, command.request)
      : this.#log.propose(command));
    // A former server may also need a new address or health status.
    if (command.type === 'Deregister' && member.status === 'alive') await this.#write(member);
  }

  /** Marks a catalog node that is no longer in the gossip pool as failed, unless it is a running server. */
  async #failFormerMember(node: Node): Promise<void> {
    const { Node: name, Address: address, ID: id } = node;
    if (this.#presentEntryOf(id) !== undefined) return;
    this.#logger.info('marking a node as failed, because it is not a member and does not respond', { node: name });
    await this.#write({ name, address, id, status: 'failed' });
    // If the node has joined during the write, its event found nothing to change.
    if (this.#isMember(node)) this.#enqueue(name);
  }

  /** Removes a catalog node that is no longer in the gossip pool. */
  async #removeFormerMember(node: Node, hasLeft: boolean): Promise<void> {
    const { Node: name, Address: address } = node;
    const service = this.#store.nodeService(name, consulServiceId);
    // After a restart of all servers, one that is still switched off is not in the pool either.
    if (service !== undefined && (hasLeft || this.#hasSpareVoter())) {
      const at = raftAddress({ address, port: service.Port });
      const configured = this.#log.configuration.Servers.find(({ Address }) => Address === at);
      if (configured !== undefined && this.#lan.at(at) === undefined) await this.#removeFromRaft(configured.ID);
    }
    await this.#deregister(name, address);
    if (this.#isMember(node)) this.#enqueue(name);
  }

  /** Returns false for a server that has only failed, and for the former name of a renamed one. */
  #hasLeft({ id, name, status }: ConsulServer): boolean {
    const currentName = this.#store.nodeById(id)?.Node ?? name;
    return status !== memberStatus.failed && this.#lan.named(currentName)?.status !== memberStatus.failed;
  }

  #hasSpareVoter(): boolean {
    return votersOf(this.#log.configuration).length > this.#votersMin();
  }

  /**
   * Removes a server from the Raft configuration unless a live server uses its ID. The ID may be in use under another
   * node name, as when a container is recreated on its old volume.
   */
  async #removeFromRaft(id: string): Promise<void> {
    if (id === this.#nodeId || this.#aliveWithId(id) !== undefined || this.#entryOf(id) === undefined) return;
    if (this.#presentEntryOf(id) !== undefined) return;
    this.#logger.info('removing a server that has left the cluster', { id });
    await this.#log.removeServer(id);
  }

  async #joinRaft(server: ConsulServer): Promise<void> {
    const id = raftId(server);
    if (this.#entryOf(id) === undefined && server.name !== this.#nodeName) await this.#add(server, id);
  }

  /**
   * Updates a server's address in the Raft configuration. A voter remains a voter, so the change affects neither the
   * quorum nor the leader.
   */
  async #updateAddress(id: string): Promise<void> {
    const from = this.#entryOf(id)?.Address;
    if (from === undefined) return;
    const server = this.#lan.ofEntry(id, from);
    if (server === undefined || !isAlive(server) || raftAddress(server) === from) return;
    const to = raftAddress(server);
    // The entry that has the new address would get the old one, so its server must be absent too.
    const isBlocked = [id, this.#entryAt(to)?.ID].some((each) => this.#presentEntryOf(each) !== undefined);
    if (isBlocked || !this.#isRunning(server)) return;
    this.#logger.info('updating the address of a server', { server: server.name, id, from, to });
    await this.#log.moveServer(id, to);
  }

  async #add(server: ConsulServer, id: string): Promise<void> {
    const others = this.#lan.all.filter((other) => isAlive(other) && other.name !== server.name);
    if (
      server.bootstrap &&
      others.some((other) => other.bootstrap && this.#statusOf(raftId(other), raftAddress(other)) !== 'absent')
    ) {
      this.#logger.error('not adding a server in bootstrap mode, because only one server may use -bootstrap', {
        server: server.name,
      });
      return;
    }
    if (!(await this.#mayAdd(server))) return;
    const address = raftAddress(server);
    const previous = this.#entryAt(address);
    if (previous !== undefined) await this.#updateAddress(previous.ID);
    // If another Raft entry still has the new server's address, that entry is outdated and is removed. The server that
    // it refers to has lost its data or has not restarted yet.
    const replaced = this.#entryAt(address);
    if (replaced?.ID === this.#nodeId || this.#presentEntryOf(replaced?.ID) !== undefined) return;
    if (replaced !== undefined) {
      this.#logger.info('removing a server whose address belongs to a new server', { id: replaced.ID, address });
      await this.#log.removeServer(replaced.ID);
    }
    this.#logger.info('adding a server', { server: server.name, id, address });
    // Autopilot promotes the server once it has caught up.
    await this.#log.addNonvoter(id, address);
    this.#onServerAdded();
  }

  #entryOf(id: string): RaftServer | undefined {
    return this.#log.configuration.Servers.find(({ ID }) => ID === id);
  }

  /** Returns the entry with this ID, unless its server is known to be absent from the configured address. */
  #presentEntryOf(id: string | undefined): RaftServer | undefined {
    const entry = id === undefined ? undefined : this.#entryOf(id);
    return entry !== undefined && this.#statusOf(entry.ID, entry.Address) !== 'absent' ? entry : undefined;
  }

  #isRunning(server: ConsulServer): boolean {
    return this.#statusOf(raftId(server), raftAddress(server)) === 'running';
  }

  #entryAt(address: string): RaftServer | undefined {
    return this.#log.configuration.Servers.find(({ Address }) => Address === address);
  }

  #aliveWithId(id: string): ConsulServer | undefined {
    return this.#lan.all.find((server) => server.id === id && isAlive(server));
  }
}

/** Groups the members by their lower-case names, because the catalog ignores case. */
function byLowerCaseName(members: readonly Member[]): ReadonlyMap<string, Member[]> {
  const byName = new Map<string, Member[]>();
  for (const member of members) {
    const name = member.Name.toLowerCase();
    byName.set(name, [...(byName.get(name) ?? []), member]);
  }
  return byName;
}
