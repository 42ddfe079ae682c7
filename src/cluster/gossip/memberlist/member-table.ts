/**
 * Stores the member records and supports three access patterns: by name, at random (for gossip and indirect probes) and
 * in shuffled probe order. No per-packet operation scans the whole table.
 */
import { encodeShape } from '../../../base/codec/index.ts';
import type { Random } from '../../../base/interfaces/index.ts';
import type { Suspicion } from './suspicion.ts';
import type { MemberlistMember, MemberState } from './types.ts';
import { pushPullNode } from './wire/messages.ts';

/** The wire encoding of member states. */
const stateNumbers: Readonly<Record<MemberState, number>> = { alive: 0, suspect: 1, dead: 2, left: 3 };

export class MemberRecord {
  #member: MemberlistMember;
  /** The time of the last state change, in monotonic ms. */
  stateChangedMs: number;
  suspicion: Suspicion | undefined;
  /** The index in the table's list. Only the table sets it. */
  position = 0;

  constructor(member: MemberlistMember, nowMs: number) {
    this.#member = member;
    this.stateChangedMs = nowMs;
  }

  get member(): MemberlistMember {
    return this.#member;
  }

  get name(): string {
    return this.#member.name;
  }

  get isPresent(): boolean {
    return isPresent(this.#member);
  }

  /** Replaces the member. Only `MemberTable` may call this, because the table counts the alive and suspect members. */
  replace(member: MemberlistMember): void {
    this.#member = member;
  }
}

/** Caches the encoding of each member object. */
const encodedMembers = new WeakMap<MemberlistMember, Uint8Array>();

/** Returns the push/pull encoding of a member. The result is cached because member objects are immutable. */
export function encodedMember(member: MemberlistMember): Uint8Array {
  let encoded = encodedMembers.get(member);
  if (encoded === undefined) {
    const view = encodeShape(pushPullNode, {
      Name: member.name,
      Addr: member.addressBytes,
      Port: member.port,
      Meta: member.meta.length === 0 ? null : member.meta,
      Incarnation: member.incarnation,
      State: stateNumbers[member.state],
      Vsn: versionBytesOf(member),
    });
    // The bytes are copied, because a cached view would keep one of Node's shared buffer pools in memory.
    encoded = new Uint8Array(view);
    encodedMembers.set(member, encoded);
  }
  return encoded;
}

/** Returns whether the member is alive or suspect. A suspect member counts as alive until it is declared dead. */
export function isPresent({ state }: MemberlistMember): boolean {
  return state === 'alive' || state === 'suspect';
}

/** Returns the minimum, maximum and current versions of a member's protocol and delegate protocol, as six bytes. */
export function versionBytesOf({ protocol, delegate }: MemberlistMember): Uint8Array {
  return Uint8Array.of(protocol.min, protocol.max, protocol.current, delegate.min, delegate.max, delegate.current);
}

export class MemberTable {
  readonly #random: Random;
  readonly #byName = new Map<string, MemberRecord>();
  /** All records, in no particular order. `choose` shuffles this array in place. */
  readonly #all: MemberRecord[] = [];
  #round: MemberRecord[] = [];
  #roundIndex = 0;
  #present = 0;
  readonly #onPeerAdded: () => void;

  /** @param onPeerAdded Called for each added record except the first. */
  constructor(random: Random, onPeerAdded: () => void = () => {}) {
    this.#random = random;
    this.#onPeerAdded = onPeerAdded;
  }

  get size(): number {
    return this.#all.length;
  }

  /** Whether the table holds no record other than the local member's. */
  get isAlone(): boolean {
    return this.#all.length <= 1;
  }

  /** The number of alive or suspect members. */
  get present(): number {
    return this.#present;
  }

  get(name: string): MemberRecord | undefined {
    return this.#byName.get(name);
  }

  all(): readonly MemberRecord[] {
    return this.#all;
  }

  add(record: MemberRecord): void {
    this.#byName.set(record.name, record);
    record.position = this.#all.length;
    this.#all.push(record);
    if (record.isPresent) this.#present++;
    // A new member gets a random position in the probe order. If it were appended, all nodes would probe a group of
    // newly joined members at the same time.
    const at = this.#integer(this.#round.length + 1);
    this.#round.push(record);
    const last = this.#round.length - 1;
    this.#round[last] = this.#round[at]!;
    this.#round[at] = record;
    if (!this.isAlone) this.#onPeerAdded();
  }

  replace(record: MemberRecord, member: MemberlistMember): void {
    this.#present += Number(isPresent(member)) - Number(record.isPresent);
    record.replace(member);
  }

  /** Returns up to `count` distinct records that satisfy `accept`, in random order. */
  choose(count: number, accept: (record: MemberRecord) => boolean): MemberRecord[] {
    const chosen: MemberRecord[] = [];
    // This loop shuffles only until it has `count` matches. It takes few steps if most records match, and it still
    // finds every match if few do.
    for (let at = 0; at < this.#all.length && chosen.length < count; at++) {
      const other = at + this.#integer(this.#all.length - at);
      const record = this.#all[other]!;
      this.#place(this.#all[at]!, other);
      this.#place(record, at);
      if (accept(record)) chosen.push(record);
    }
    return chosen;
  }

  /**
   * Returns the next record to probe that satisfies `accept`. Each record is returned once per round.
   * @param isExpired Selects the records to remove at the start of a round.
   */
  nextToProbe(
    accept: (record: MemberRecord) => boolean,
    isExpired: (record: MemberRecord) => boolean,
  ): MemberRecord | undefined {
    for (let checked = this.#all.length; checked > 0; checked--) {
      if (this.#roundIndex >= this.#round.length) this.#startRound(isExpired);
      const record = this.#round[this.#roundIndex++];
      if (record !== undefined && accept(record)) return record;
    }
    return undefined;
  }

  #startRound(isExpired: (record: MemberRecord) => boolean): void {
    for (const record of this.#round) if (isExpired(record)) this.#remove(record);
    this.#round = [...this.#all];
    for (let at = this.#round.length - 1; at > 0; at--) {
      const other = this.#integer(at + 1);
      const record = this.#round[at]!;
      this.#round[at] = this.#round[other]!;
      this.#round[other] = record;
    }
    this.#roundIndex = 0;
  }

  #remove(record: MemberRecord): void {
    this.#byName.delete(record.name);
    const last = this.#all.pop()!;
    if (last !== record) this.#place(last, record.position);
    if (record.isPresent) this.#present--;
  }

  #place(record: MemberRecord, position: number): void {
    this.#all[position] = record;
    record.position = position;
  }

  #integer(below: number): number {
    return Math.floor(this.#random.next() * below);
  }
}
