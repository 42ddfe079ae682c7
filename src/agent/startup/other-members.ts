/** Decides whether the agent belongs to a larger cluster, whose members depend on its network. */
import type { Config } from '../../base/config/index.ts';
import { type MemberEvent, wanName } from '../../cluster/gossip/index.ts';
import type { Clock } from '../../base/interfaces/index.ts';
import { isLoopback } from '../../base/lib/index.ts';
import type { PoolKind } from '../cluster/gossip-pool.ts';

/** What the data directory keeps about other members, because gossip forgets the failed and left ones at a restart. */
export interface MembersRecord {
  readonly hasMembers: boolean;
  /** The wall time of the first start since gossip last listed one of them. It is undefined while gossip does. */
  readonly membersMissingSinceMs?: number | undefined;
}

interface OtherMembersOptions {
  readonly config: Config;
  readonly stored: MembersRecord;
  readonly clock: Clock;
  /** Called when `record` has changed. */
  readonly onChange: () => void;
}

export class OtherMembers {
  readonly #options: OtherMembersOptions;
  /** The pools and names of the other members that gossip lists, in any status. */
  readonly #listed = new Set<string>();
  #record: MembersRecord;

  constructor(options: OtherMembersOptions) {
    this.#options = options;
    const { hasMembers, membersMissingSinceMs = options.clock.wallMs() } = options.stored;
    this.#record = hasMembers ? { hasMembers, membersMissingSinceMs } : { hasMembers };
  }

  get record(): MembersRecord {
    return this.#record;
  }

  get isAlone(): boolean {
    const { config, clock } = this.#options;
    if (isLoopback(config.addresses.bind)) return true;
    if (expectsOtherMembers(config)) return false;
    const { hasMembers, membersMissingSinceMs } = this.#record;
    if (membersMissingSinceMs === undefined) return !hasMembers;
    // Without the restart, gossip would have forgotten them after the same time.
    return clock.wallMs() - membersMissingSinceMs >= config.reconnectTimeoutMs;
  }

  membersChanged({ type, members }: MemberEvent, pool: PoolKind): void {
    const { config, onChange } = this.#options;
    const ownName = pool === 'lan' ? config.nodeName : wanName(config.nodeName, config.datacenter);
    const hadListed = this.#listed.size > 0;
    for (const { Name } of members) {
      if (type === 'member-reap') this.#listed.delete(`${pool} ${Name}`);
      else if (Name !== ownName) this.#listed.add(`${pool} ${Name}`);
    }
    const hasMembers = this.#listed.size > 0;
    if (hasMembers === hadListed) return;
    this.#record = { hasMembers };
    onChange();
  }
}

/**
 * A server that bootstraps needs no other member, so its LAN join addresses do not count. They usually name the server
 * itself, by an address that it may have lost since.
 */
function expectsOtherMembers({ join, server }: Config): boolean {
  const lan = server.bootstrap ? [] : [...join.start, ...join.retry];
  return lan.length + join.startWan.length + join.retryWan.length > 0;
}
