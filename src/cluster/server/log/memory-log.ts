/**
 * The in-memory log of a single server (`-dev`). It has no peers and no persistence, so it applies each command
 * immediately.
 */
import type { Clock, Metrics } from '../../../base/interfaces/index.ts';
import { CallError } from '../../../base/model/index.ts';
import { type Configuration, snapshotMeta, suffrage } from '../../raft/index.ts';
import {
  type Command,
  type CommandName,
  type CommandOf,
  type CommandResult,
  prepareCommand,
  SnapshotRestore,
  type StateStore,
  writeSnapshot,
} from '../../state/index.ts';
import type { Consensus, SavedState } from './command-log.ts';
import { sampleCommand } from './fsm-metrics.ts';

const applyCounter: readonly string[] = ['raft', 'apply'];
/**
 * The log index of the first command. It is 2, as in Raft, where entry 1 is the configuration. An empty query result
 * reports index 1, so the first write needs a greater index to wake blocking queries.
 */
const firstIndex = 2;

/** The term that a single Raft server has after its bootstrap and first election. */
const term = 2;

/**
 * The commands whose data the server recreates at each start. Losing this data in a restart is harmless, whereas users
 * expect the data of all other commands to persist.
 */
const derivedCommands: ReadonlySet<CommandName> = new Set([
  'Register',
  'Deregister',
  'Tombstone',
  'Coordinate',
  'Autopilot',
  'ConnectCA',
  'ConnectCALeaf',
  'FederationState',
]);

export class MemoryLog implements Consensus {
  readonly isLeader = true;
  readonly isLeaseHeld = true;
  readonly hasCommittedState = true;
  readonly diskFailure = undefined;
  readonly term = term;
  readonly lastTerm = term;
  readonly configurationIndex = 1;
  readonly lastContactNs = 0;
  readonly isCurrent = true;
  readonly stateAgeNs = 0;
  readonly hasLostEntries = false;
  readonly leaderAddress: string;
  readonly peers: readonly string[];
  readonly configuration: Configuration;
  readonly #store: StateStore;
  readonly #clock: Clock;
  readonly #metrics: Metrics;
  #onFirstUserWrite: (() => void) | undefined;

  /**
   * @param options.id this server's ID.
   * @param options.address this server's `host:port`.
   */
  constructor(options: {
    readonly store: StateStore;
    readonly id?: string;
    readonly address: string;
    readonly clock: Clock;
    readonly metrics: Metrics;
  }) {
    const { id, address } = options;
    this.leaderAddress = address;
    this.peers = [address];
    this.configuration = { Servers: [{ Suffrage: suffrage.voter, ID: id ?? address, Address: address }] };
    this.#store = options.store;
    this.#clock = options.clock;
    this.#metrics = options.metrics;
  }

  /** Calls `callback` once, on the next command whose data users expect to survive a restart. */
  onFirstUserWrite(callback: () => void): void {
    this.#onFirstUserWrite = callback;
  }

  get lastIndex(): number {
    return this.#store.lastIndex;
  }

  // oxlint-disable-next-line require-await -- async turns a thrown error into a rejection
  async propose<T extends CommandName>(command: CommandOf<T>): Promise<CommandResult<T>> {
    const startMs = this.#clock.monotonicMs();
    // The command is encoded and decoded before it is applied, so that the state holds exactly the values that it would
    // get from a Raft log or a snapshot.
    const { decoded } = prepareCommand(command as Command);
    this.#metrics.count(applyCounter);
    if (this.#onFirstUserWrite !== undefined && !derivedCommands.has(command.type)) {
      this.#onFirstUserWrite();
      this.#onFirstUserWrite = undefined;
    }
    try {
      return this.#store.apply(Math.max(firstIndex, this.#store.lastIndex + 1), decoded as CommandOf<T>);
    } finally {
      sampleCommand(this.#metrics, decoded, this.#clock.monotonicMs() - startMs);
    }
  }

  async barrier(): Promise<void> {}
  async verifyLeader(): Promise<void> {}

  addVoter(): Promise<void> {
    return rejectMembershipChange();
  }
  addNonvoter(): Promise<void> {
    return rejectMembershipChange();
  }
  moveServer(): Promise<void> {
    return rejectMembershipChange();
  }
  transferLeadership(): Promise<void> {
    return Promise.reject(new CallError('cannot find peer to transfer leadership to'));
  }
  bootstrap(): Promise<void> {
    return Promise.reject(new CallError('bootstrap only works on new clusters'));
  }
  removeServer(): Promise<void> {
    return Promise.reject(new CallError('need at least one voter in configuration: this is the only server'));
  }

  onLeadership(): () => void {
    return () => undefined;
  }

  /** Buffers the whole snapshot in memory, which is acceptable for a server that keeps all its state there. */
  async save(): Promise<SavedState> {
    const chunks = [...writeSnapshot(this.#store.snapshot(), new Map())];
    const size = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
    const { configuration, configurationIndex } = this;
    const index = Math.max(firstIndex, this.lastIndex);
    const meta = snapshotMeta(
      `${term}-${index}-${this.#clock.wallMs()}`,
      { index, term, configuration, configurationIndex },
      size,
    );
    return { meta, chunks: () => streamOf(chunks) };
  }

  async restore({ meta, chunks }: SavedState): Promise<void> {
    const restore = new SnapshotRestore((key) => this.#store.kvGet(key).result?.[0]);
    for await (const chunk of chunks()) restore.push(chunk);
    const { tables, lastIndex } = restore.finish();
    this.#store.replace(tables, lastIndex, Math.max(this.lastIndex, meta.Index) + 1);
  }

  stats(): Readonly<Record<string, string>> {
    const index = String(this.lastIndex);
    const servers = this.configuration.Servers.map(({ ID, Address }) => `{Suffrage:Voter ID:${ID} Address:${Address}}`);
    return {
      applied_index: index,
      commit_index: index,
      fsm_pending: '0',
      last_contact: '0',
      last_log_index: index,
      last_log_term: String(term),
      last_snapshot_index: '0',
      last_snapshot_term: '0',
      latest_configuration: `[${servers.join(' ')}]`,
      latest_configuration_index: '0',
      num_peers: '0',
      protocol_version: '3',
      protocol_version_max: '3',
      protocol_version_min: '0',
      snapshot_version_max: '1',
      snapshot_version_min: '0',
      state: 'Leader',
      term: String(term),
    };
  }
}

function rejectMembershipChange(): Promise<never> {
  return Promise.reject(
    new CallError(
      'a server in development mode cannot form a cluster; start it with -server and -data-dir instead of -dev',
    ),
  );
}

export async function* streamOf(chunks: Iterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  yield* chunks;
}
