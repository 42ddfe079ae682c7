/**
 * Follows through gossip which node has which address. It probes a member from the moment at which it fails, so that a
 * name that is first looked up later can still tell the member's host from a new machine at its address.
 */
import { type Member, memberStatus } from '../../model/index.ts';
import { probe, type ProbeNetwork, silentRoundsMin } from './probe.ts';

/** The number of failed members that are probed. A larger failure is a partition, and the others count as dead. */
const probedMax = 64;

export interface MemberAddressesOptions {
  readonly streams: ProbeNetwork;
  /** Returns the members of the LAN pool. The list is the same object until one of them changes. */
  readonly members: () => readonly Member[];
}

/** Whether a node's host has responded ever since the node was alive. It is unknown if this process never saw it alive. */
export type HostHistory = 'responsive' | 'was-dead' | 'unknown';

interface FailedMember {
  readonly member: Member;
  silentRounds: number;
  isProbing: boolean;
}

const isResponsive = ({ silentRounds }: FailedMember): boolean => silentRounds < silentRoundsMin;

export class MemberAddresses {
  readonly #options: MemberAddressesOptions;
  readonly #signal: AbortSignal;
  #members: readonly Member[] = [];
  /** The members by their name in lower case. */
  #alive = new Map<string, Member>();
  #failed = new Map<string, FailedMember>();
  #aliveAddresses: ReadonlySet<string> = new Set();

  constructor(options: MemberAddressesOptions, signal: AbortSignal) {
    this.#options = options;
    this.#signal = signal;
  }

  historyOf(node: string): HostHistory {
    if (this.#alive.has(node.toLowerCase())) return 'responsive';
    const failed = this.#failed.get(node.toLowerCase());
    if (failed === undefined) return 'unknown';
    return isResponsive(failed) ? 'responsive' : 'was-dead';
  }

  /** Returns whether a live member has the address, and the node is not alive there. */
  isTakenFrom(node: string, address: string): boolean {
    return this.#aliveAddresses.has(address) && this.#alive.get(node.toLowerCase())?.Addr !== address;
  }

  /** Records the failed members whose hosts other probes have found dead, which can happen a round earlier. */
  markDead(isDead: (address: string) => boolean): void {
    for (const failed of this.#failed.values()) if (isDead(failed.member.Addr)) failed.silentRounds = silentRoundsMin;
  }

  /** Reads the members, and starts a round of probes. @returns whether the members have changed. */
  update(): boolean {
    const members = this.#options.members();
    const hasChanged = members !== this.#members;
    if (hasChanged) this.#setMembers(members);
    for (const [at, failed] of [...this.#failed.values()].filter(isResponsive).entries()) {
      if (at >= probedMax) failed.silentRounds = silentRoundsMin;
      else if (!failed.isProbing) void this.#probe(failed);
    }
    return hasChanged;
  }

  #setMembers(members: readonly Member[]): void {
    const alive = new Map<string, Member>();
    const failed = new Map<string, FailedMember>();
    for (const member of members) {
      const name = member.Name.toLowerCase();
      if (member.Status === memberStatus.alive) alive.set(name, member);
      if (member.Status !== memberStatus.failed) continue;
      if (this.#alive.has(name)) failed.set(name, { member, silentRounds: 0, isProbing: false });
      else if (this.#failed.has(name)) failed.set(name, this.#failed.get(name)!);
    }
    this.#members = members;
    this.#alive = alive;
    this.#failed = failed;
    this.#aliveAddresses = new Set([...alive.values()].map(({ Addr }) => Addr));
  }

  /** A host whose agent has stopped refuses its gossip port. */
  async #probe(failed: FailedMember): Promise<void> {
    const { Addr, Port } = failed.member;
    failed.isProbing = true;
    const responds = await probe(this.#options.streams, Addr, [Port], this.#signal);
    failed.isProbing = false;
    if (isResponsive(failed)) failed.silentRounds = responds ? 0 : failed.silentRounds + 1;
  }
}
