/** Tracks the live servers in the gossip pools, without scanning all members for each query. */
import type { Config } from '../../base/config/index.ts';
import { type MemberEvent, parseConsulServer } from '../../cluster/gossip/index.ts';
import { memberStatus } from '../../base/model/index.ts';
import type { PoolKind } from './gossip-pool.ts';

type Identity = Pick<Config, 'nodeName' | 'datacenter' | 'primaryDatacenter'>;

export class KnownServers {
  /** Resolves when the LAN pool first lists a live server other than this agent. */
  readonly otherServerFound: Promise<void>;
  readonly #self: Identity;
  /** The datacenter of each live server by name. The WAN map omits the servers of this datacenter. */
  readonly #alive = { lan: new Map<string, string>(), wan: new Map<string, string>() };
  #hadRemote = false;
  #onOtherServer: () => void = () => undefined;

  constructor(self: Identity) {
    this.#self = self;
    this.otherServerFound = new Promise((resolve) => (this.#onOtherServer = resolve));
  }

  /** The number of live servers in this datacenter, including this agent if it is one. */
  get count(): number {
    return this.#alive.lan.size;
  }

  /** Whether the primary datacenter has no live server, or all other datacenters that were known have none. */
  get hasLostOtherDatacenters(): boolean {
    const { datacenter, primaryDatacenter } = this.#self;
    if (primaryDatacenter !== datacenter) return ![...this.#alive.wan.values()].includes(primaryDatacenter);
    return this.#hadRemote && this.#alive.wan.size === 0;
  }

  membersChanged({ type, members }: MemberEvent, pool: PoolKind): void {
    for (const member of members) {
      const server = parseConsulServer(member);
      const isAlive = type !== 'member-reap' && member.Status === memberStatus.alive;
      if (!isAlive || server === null || (server.datacenter === this.#self.datacenter) !== (pool === 'lan')) {
        this.#alive[pool].delete(member.Name);
        continue;
      }
      this.#alive[pool].set(member.Name, server.datacenter);
      if (pool === 'lan' && member.Name !== this.#self.nodeName) this.#onOtherServer();
    }
    this.#hadRemote ||= this.#alive.wan.size > 0;
  }
}
