/**
 * Simulates a large gossip pool in one process on virtual time, and reports only the events that the benchmarks need.
 */
import {
  createMemberlist,
  lanProfile,
  type Memberlist,
  type MemberlistMember,
  type MemberlistProfile,
} from '../../../src/cluster/gossip/index.ts';
import type { DatagramNetwork, Logger, StreamNetwork } from '../../../src/base/interfaces/index.ts';
import { silentMetrics } from '../../helpers/metrics.ts';
import { type SimHost, SimNetwork } from '../../helpers/sim/network.ts';
import { SeededRandom } from '../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../helpers/sim/virtual-clock.ts';

const port = 7946;
/** The approximate size of a Consul client's tags. */
const metaBytes = 160;
/** The protocol versions that a Consul agent advertises. */
const versions = {
  protocol: { min: 1, max: 5, current: 2 },
  delegate: { min: 2, max: 5, current: 4 },
} as const;

export type MemberEventKind = 'suspected' | 'joined' | 'left' | 'died';

/** An event that one member observed about another member or about itself. */
export interface MemberEvent {
  readonly kind: MemberEventKind;
  readonly about: string;
  readonly by: SimulatedMember;
}

export interface SimulatedMember {
  readonly name: string;
  readonly address: string;
  readonly host: SimHost;
  readonly memberlist: Memberlist;
}

/** The network of one member. A benchmark can wrap it to inject faults. */
export interface MemberNetwork {
  readonly datagrams: DatagramNetwork;
  readonly streams: StreamNetwork;
}

export class SimulatedPool {
  readonly clock = new VirtualClock();
  readonly random: SeededRandom;
  readonly members: SimulatedMember[] = [];
  onEvent: (emit: MemberEvent) => void = () => {};
  readonly #network: SimNetwork;
  readonly #profile: MemberlistProfile;
  readonly #wrap: (host: SimHost) => MemberNetwork;
  readonly #meta: Uint8Array;
  #nextNumber = 0;

  /** @param options.wrap wraps the network that a member uses. */
  constructor(options: {
    readonly seed: number;
    readonly profile?: Partial<MemberlistProfile>;
    readonly wrap?: (host: SimHost) => MemberNetwork;
  }) {
    this.random = new SeededRandom(options.seed);
    this.#network = new SimNetwork({ clock: this.clock, random: this.random.fork() });
    // Compression is slow and does not affect the protocol, so it is off and the reported sizes are uncompressed.
    this.#profile = { ...lanProfile, compress: false, ...options.profile };
    this.#wrap = options.wrap ?? ((host) => host);
    this.#meta = this.random.bytes(metaBytes);
  }

  /** Starts a converged pool of the given size. */
  async start(size: number): Promise<void> {
    const known = Array.from({ length: size }, (_, i): MemberlistMember => {
      const address = addressOf(i);
      return {
        name: `m${i}`,
        address,
        addressBytes: Uint8Array.from(address.split('.'), Number),
        port,
        meta: this.#meta,
        state: 'alive',
        incarnation: 1,
        ...versions,
      };
    });
    for (let i = 0; i < size; i++) await this.add(known);
    // Advance the clock until the members have finished broadcasting their initial alive messages.
    await this.clock.advance(10_000);
  }

  async add(knownMembers: readonly MemberlistMember[] = []): Promise<SimulatedMember> {
    const number = this.#nextNumber++;
    const address = addressOf(number);
    const host = this.#network.host(address);
    const emit = (happening: MemberEventKind, about: string): void =>
      this.onEvent({ kind: happening, about, by: member });
    const logger: Logger = {
      trace() {},
      debug() {},
      info(message, fields) {
        if (message.startsWith('marking a member as suspect')) emit('suspected', String(fields?.['node']));
      },
      warn() {},
      error() {},
      named: () => logger,
    };
    const member: SimulatedMember = {
      name: `m${number}`,
      address,
      host,
      memberlist: createMemberlist({
        name: `m${number}`,
        bind: { address, port },
        profile: this.#profile,
        delegateVersions: versions.delegate,
        knownMembers,
        delegate: {
          nodeMeta: () => this.#meta,
          notifyJoin: ({ name }) => emit('joined', name),
          notifyLeave: ({ name, state }) => emit(state === 'left' ? 'left' : 'died', name),
        },
        clock: host.clock,
        random: this.random.fork(),
        ...this.#wrap(host),
        logger,
        metrics: silentMetrics,
      }),
    };
    await member.memberlist.start();
    this.members.push(member);
    return member;
  }

  remove(member: SimulatedMember): void {
    this.members.splice(this.members.indexOf(member), 1);
  }

  pick(): SimulatedMember {
    return this.members[this.random.integer(this.members.length)]!;
  }
}

function addressOf(number: number): string {
  return `10.${number >> 16}.${(number >> 8) & 255}.${number & 255}`;
}
