// Pools of members on the simulated network, for unit tests and simulations.
import {
  createMemberlist,
  lanProfile,
  type Memberlist,
  type MemberlistMember,
  type MemberlistOptions,
  type MemberlistProfile,
} from '../../../src/cluster/gossip/memberlist/index.ts';
import { recordingLogger } from '../logger.ts';
import { silentMetrics } from '../metrics.ts';
import { type LinkConditions, type SimHost, SimNetwork } from './network.ts';
import { SeededRandom } from './seeded-random.ts';
import { VirtualClock } from './virtual-clock.ts';

export const port = 7946;

export interface PoolMember {
  readonly name: string;
  readonly address: string;
  readonly host: SimHost;
  readonly memberlist: Memberlist;
  /** The received membership events in order, such as `join b`, `dead b`, `left b`, `update b` and `conflict b`. */
  readonly events: string[];
  readonly messages: Uint8Array[];
  readonly log: string[];
  meta: Uint8Array;
}

export type MemberOptions = Partial<Omit<MemberlistOptions, 'name' | 'bind' | 'clock' | 'random'>> & {
  readonly clockRate?: number;
};

export class Pool {
  readonly clock = new VirtualClock();
  readonly random: SeededRandom;
  readonly network: SimNetwork;
  readonly profile: MemberlistProfile;
  readonly members: PoolMember[] = [];
  #addresses = 0;

  constructor(
    seed: number,
    options: { readonly profile?: Partial<MemberlistProfile>; readonly conditions?: LinkConditions } = {},
  ) {
    this.random = new SeededRandom(seed);
    this.profile = { ...lanProfile, compress: false, ...options.profile };
    this.network = new SimNetwork({
      clock: this.clock,
      random: this.random.fork(),
      ...(options.conditions === undefined ? {} : { conditions: options.conditions }),
    });
  }

  /** Starts a member at a new address, or at the address `at` if it is given. */
  async add(name: string, options: MemberOptions = {}, at?: string): Promise<PoolMember> {
    const number = at === undefined ? ++this.#addresses : 0;
    const address = at ?? `10.${number >> 16}.${(number >> 8) & 255}.${number & 255}`;
    const { clockRate, delegate, ...rest } = options;
    const host = this.network.host(address, clockRate);
    const events: string[] = [];
    const messages: Uint8Array[] = [];
    const { logger, lines } = recordingLogger();
    const note =
      (what: string) =>
      (member: MemberlistMember): void => {
        events.push(`${what} ${member.name}`);
      };
    const added: PoolMember = {
      name,
      address,
      host,
      events,
      messages,
      log: lines,
      meta: new Uint8Array(),
      memberlist: createMemberlist({
        name,
        bind: { address, port },
        profile: this.profile,
        clock: host.clock,
        random: this.random.fork(),
        datagrams: host.datagrams,
        streams: host.streams,
        logger,
        metrics: silentMetrics,
        delegate: {
          nodeMeta: () => added.meta,
          notifyJoin: note('join'),
          notifyLeave: (member) => {
            events.push(`${member.state} ${member.name}`);
          },
          notifyUpdate: note('update'),
          notifyConflict: note('conflict'),
          notifyMessage: (message) => {
            messages.push(message);
          },
          ...delegate,
        },
        ...rest,
      }),
    };
    this.members.push(added);
    await added.memberlist.start();
    return added;
  }

  /** Makes `member` join the pool by contacting `through`, and advances the clock until the join has finished. */
  async join(member: PoolMember, through: PoolMember): Promise<{ joined: number; errors: readonly string[] }> {
    return this.settle(member.memberlist.join([through.address]));
  }

  /** Adds members `m0`, `m1`, … and waits until the pool has converged. */
  async grow(count: number, options: MemberOptions = {}): Promise<readonly PoolMember[]> {
    for (let i = 0; i < count; i++) {
      const member = await this.add(`m${this.members.length}`, options);
      if (this.members.length > 1) await this.join(member, this.members[0]!);
    }
    // The check is quadratic in the pool size, so it runs every 100 ms rather than after every timer.
    while (!this.isConverged()) await this.clock.advance(100);
    return this.members;
  }

  /** Returns whether every member sees exactly the given members, by default all, as alive. */
  isConverged(members: readonly PoolMember[] = this.members): boolean {
    return members.every(({ memberlist }) => {
      if (memberlist.numAlive !== members.length) return false;
      return members.every(({ name }) => memberlist.member(name)?.state === 'alive');
    });
  }

  async settle<T>(promise: Promise<T>, limitMs = 60_000): Promise<T> {
    let isSettled = false;
    const done = (): void => {
      isSettled = true;
    };
    promise.then(done, done);
    await this.clock.advanceUntil(() => isSettled, limitMs);
    return promise;
  }
}

export function stateOf(member: PoolMember, name: string): string | undefined {
  return member.memberlist.member(name)?.state;
}
