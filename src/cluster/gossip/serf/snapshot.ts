/**
 * Maintains Serf's snapshot file, which lets a restarted member rejoin the pool and ignore old events. The file is an
 * append-only text log of alive members, their addresses and the last Lamport times. It is compacted when it grows much
 * larger than its live content. A `leave` line records a graceful leave, after which the node does not rejoin unless
 * `rejoinAfterLeave` is set.
 */
import type { AppendFile, Clock, Logger, Timer } from '../../../base/interfaces/index.ts';
import { lamportTimeMax } from './lamport-clock.ts';

/** The Lamport clock of join and leave messages is written this many ms after a change, so that a burst adds one line. */
const clockDelayMs = 500;
/**
 * The file is compacted when it is larger than `compactBytesMin` and also larger than `compactBytesPerMember` times the
 * number of alive members.
 */
const compactBytesMin = 128 * 1024;
const compactBytesPerMember = 256;

/** The state recorded in a snapshot file. */
export interface SnapshotState {
  /** The `ip:port` address of each member by name, ordered by its latest `alive` line. */
  readonly alive: ReadonlyMap<string, string>;
  /** The last address of each member, including those that have failed or left since the last compaction. */
  readonly addresses: ReadonlyMap<string, string>;
  /** The last Lamport times of member intents, user events and queries. Each is 0 if none was recorded. */
  readonly memberTime: number;
  readonly eventTime: number;
  readonly queryTime: number;
}

/** Parses a snapshot. Unknown lines, lines truncated by a crash and implausible Lamport times are skipped. */
export function replaySnapshot(
  text: string,
  options: { readonly rejoinAfterLeave: boolean; readonly clock: Clock },
): SnapshotState {
  const alive = new Map<string, string>();
  const addresses = new Map<string, string>();
  const times = { clock: 0, 'event-clock': 0, 'query-clock': 0 };
  const timeMax = lamportTimeMax(options.clock);
  // A last line without a newline is skipped, because the process died while writing it.
  for (const line of text.slice(0, text.lastIndexOf('\n') + 1).split('\n')) {
    const [, key = '', value = ''] = /^([a-z-]+)(?:: (.*))?$/.exec(line) ?? [];
    switch (key) {
      case 'alive': {
        const at = value.lastIndexOf(' ');
        if (at <= 0) break;
        const name = value.slice(0, at);
        alive.delete(name);
        alive.set(name, value.slice(at + 1));
        addresses.set(name, value.slice(at + 1));
        break;
      }
      case 'not-alive':
        alive.delete(value);
        break;
      case 'clock':
      case 'event-clock':
      case 'query-clock':
        if (/^\d+$/.test(value) && Number(value) <= timeMax) times[key] = Number(value);
        break;
      case 'leave':
        if (options.rejoinAfterLeave) break;
        alive.clear();
        addresses.clear();
        times.clock = times['event-clock'] = times['query-clock'] = 0;
        break;
    }
  }
  return {
    alive,
    addresses,
    memberTime: times.clock,
    eventTime: times['event-clock'],
    queryTime: times['query-clock'],
  };
}

export class Snapshot {
  readonly #file: AppendFile;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #memberClock: () => number;
  readonly #rejoinAfterLeave: boolean;
  readonly #alive: Map<string, string>;
  #memberTime: number;
  #eventTime: number;
  #queryTime: number;
  /** The file size in UTF-16 code units, which approximates bytes. */
  #size: number;
  #leaving = false;
  #isStopped = false;
  #timer: Timer | undefined;

  /** @param options.text The current content of the file. */
  constructor(options: {
    readonly file: AppendFile;
    readonly text: string;
    readonly clock: Clock;
    readonly logger: Logger;
    readonly rejoinAfterLeave: boolean;
    /** Returns the Lamport time that the next intent will carry. */
    readonly memberClock: () => number;
  }) {
    this.#file = options.file;
    this.#clock = options.clock;
    this.#logger = options.logger;
    this.#rejoinAfterLeave = options.rejoinAfterLeave;
    this.#memberClock = options.memberClock;
    const state = replaySnapshot(options.text, options);
    this.#alive = new Map(state.alive);
    this.#memberTime = state.memberTime;
    this.#eventTime = state.eventTime;
    this.#queryTime = state.queryTime;
    this.#size = options.text.length;
    if (options.text !== '' && !options.text.endsWith('\n')) this.#compact();
  }

  /** Call this whenever the value of `memberClock` has changed. */
  memberTimeAdvanced(): void {
    if (this.#isStopped) return;
    this.#timer ??= this.#clock.after(clockDelayMs, () => {
      this.#timer = undefined;
      this.#recordMemberTime();
    });
  }

  /**
   * Records a member as alive at `address` (`ip:port`). A name that contains a newline is skipped and cannot be
   * rejoined.
   */
  memberAlive(name: string, address: string): void {
    if (this.#leaving || name.includes('\n')) return;
    this.#alive.set(name, address);
    this.#append(`alive: ${name} ${address}\n`);
  }

  /** Records that a member has left or failed. */
  memberNotAlive(name: string): void {
    if (this.#leaving || name.includes('\n')) return;
    this.#alive.delete(name);
    this.#append(`not-alive: ${name}\n`);
  }

  recordEvent(time: number): void {
    if (time <= this.#eventTime) return;
    this.#eventTime = time;
    this.#append(`event-clock: ${time}\n`);
  }

  recordQuery(time: number): void {
    if (time <= this.#queryTime) return;
    this.#queryTime = time;
    this.#append(`query-clock: ${time}\n`);
  }

  /** Records a graceful leave of this node. */
  async leave(): Promise<void> {
    this.#leaving = true;
    if (!this.#rejoinAfterLeave) this.#alive.clear();
    this.#append('leave\n');
    await this.#file.sync().catch(this.#report);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#recordMemberTime();
    await this.#file.close().catch(this.#report);
  }

  #recordMemberTime(): void {
    const time = this.#memberClock() - 1;
    if (time <= this.#memberTime) return;
    this.#memberTime = time;
    this.#append(`clock: ${time}\n`);
  }

  #append(line: string): void {
    this.#size += line.length;
    if (this.#size > Math.max(compactBytesMin, compactBytesPerMember * this.#alive.size)) this.#compact();
    else this.#file.append(line);
  }

  #compact(): void {
    const lines = [...this.#alive].map(([name, address]) => `alive: ${name} ${address}\n`);
    lines.push(
      `clock: ${this.#memberTime}\n`,
      `event-clock: ${this.#eventTime}\n`,
      `query-clock: ${this.#queryTime}\n`,
    );
    // The `leave` line has no effect with `rejoinAfterLeave`, so it is omitted in that case.
    if (this.#leaving && !this.#rejoinAfterLeave) lines.push('leave\n');
    const text = lines.join('');
    this.#size = text.length;
    this.#file.replace(text);
  }

  readonly #report = (error: unknown): void => {
    this.#logger.error(
      'serf: failed to write the snapshot; the agent may not rejoin the cluster automatically after a restart',
      {
        error,
      },
    );
  };
}
