/**
 * Sends the core's outgoing requests. It reads the referenced entries and snapshots from the stores, and preserves the
 * order of the entries sent to each server regardless of how long the reads take.
 */
import type { Logger } from '../../../base/interfaces/index.ts';
import { encodeConfiguration, encodePeers } from '../configuration.ts';
import type { Outgoing, RaftEvent } from '../core/actions.ts';
import { entryBytes, type LogEntry } from '../log-entry.ts';
import { type InstallSnapshotRequest, protocolVersion, type RaftRequest } from '../messages.ts';
import type { LogStore, SnapshotMeta } from '../storage/store-interfaces.ts';
import { type RaftPeer, type RaftTransport, UnsupportedRequest } from './transport.ts';

/**
 * The maximum total size of the entries in one request, in bytes. A follower refuses requests above 64 MiB, so without
 * this limit it could never catch up on a series of large entries.
 */
const entriesBytesMax = 48 * 1024 * 1024;

export interface SenderOptions {
  /** The advertised `ip:port` of this server. */
  readonly address: string;
  readonly log: LogStore;
  /** Opens the snapshot for a server that needs entries which the log no longer has. */
  readonly openSnapshot: () => Promise<{ readonly meta: SnapshotMeta; readonly chunks: AsyncIterable<Uint8Array> }>;
  readonly transport: RaftTransport;
  readonly logger: Logger;
  /** Returns a server's current address, or undefined if it has none. The default is its configured address. */
  readonly addressOf?: (peer: RaftPeer) => string | undefined;
  /** Reports the outcome to the core, as exactly one `response` or `failed` event per request. */
  readonly emit: (event: RaftEvent) => void;
}

/** Why the last heartbeat or vote request to a server failed. */
export interface PeerFailure {
  readonly address: string;
  readonly error: unknown;
}

export class Sender {
  /** The servers that are unreachable, by ID. */
  readonly failures = new Map<string, PeerFailure>();
  /** The error of the last transfer of entries or of a snapshot to each server, unless a later one has succeeded. */
  readonly transferErrors = new Map<string, unknown>();
  readonly #options: SenderOptions;
  /**
   * Keeps the entries for each server in order. It holds the server's latest request that reads entries from the log,
   * and the next such request waits until that one is sent.
   */
  readonly #reading = new Map<string, Promise<void>>();
  #isStopped = false;

  constructor(options: SenderOptions) {
    this.#options = options;
  }

  send(requestId: number, configured: RaftPeer, message: Outgoing): void {
    const { logger, emit, addressOf } = this.#options;
    const address = addressOf === undefined ? configured.address : addressOf(configured);
    const to = { id: configured.id, address: address ?? configured.address };
    const failed = (error: unknown): void => {
      logger.debug('raft request failed', { rpc: message.rpc, peer: to.id, address: to.address, error });
      const unsupported = error instanceof UnsupportedRequest;
      // Failed transfers of entries and snapshots do not mark a server as unreachable, because its heartbeats may still
      // succeed.
      const isControl = message.rpc === 'appendEntries' ? message.heartbeat : message.rpc !== 'installSnapshot';
      if (!isControl) this.transferErrors.set(to.id, error);
      else if (!unsupported) this.failures.set(to.id, { address: to.address, error });
      emit({ kind: 'failed', requestId, unsupported });
    };
    if (address === undefined) {
      // The failure is reported asynchronously, because the core retries the first few failures without delay, and a
      // retry must not run inside the core's current step.
      queueMicrotask(() => failed(new Error('another server has this address now, and gossip reports no new address')));
      return;
    }
    if (message.rpc === 'appendEntries' && message.through > message.prev.index) {
      const before = this.#reading.get(to.id) ?? Promise.resolve();
      const sent = before.then(async () => {
        try {
          const entries = await this.#readEntries(message.prev.index + 1, message.through);
          this.#call(requestId, to, this.#appendRequest(message, entries), failed, entries.at(-1)?.Index);
        } catch (error) {
          failed(error);
        }
      });
      this.#reading.set(to.id, sent);
      return;
    }
    switch (message.rpc) {
      case 'appendEntries':
        this.#call(requestId, to, this.#appendRequest(message, message.heartbeat ? null : []), failed);
        break;
      case 'installSnapshot':
        void this.#sendSnapshot(requestId, to, message.term).catch(failed);
        break;
      case 'timeoutNow':
        this.#call(requestId, to, { rpc: 'timeoutNow', request: { ProtocolVersion: protocolVersion } }, failed);
        break;
      case 'requestVote':
      case 'requestPreVote':
        this.#call(requestId, to, message, failed);
        break;
    }
  }

  /** Stops sending requests. */
  stop(): void {
    this.#isStopped = true;
  }

  #appendRequest(
    message: Extract<Outgoing, { rpc: 'appendEntries' }>,
    entries: readonly LogEntry[] | null,
  ): RaftRequest {
    return {
      rpc: 'appendEntries',
      request: {
        Entries: entries,
        Leader: this.#options.address,
        LeaderCommitIndex: message.commitIndex,
        PrevLogEntry: message.prev.index,
        PrevLogTerm: message.prev.term,
        ProtocolVersion: protocolVersion,
        Term: message.term,
      },
    };
  }

  /** Reads at least one entry, and stops early at {@link entriesBytesMax}. */
  async #readEntries(from: number, through: number): Promise<readonly LogEntry[]> {
    const { log } = this.#options;
    const all: LogEntry[] = [];
    let bytes = 0;
    while (from + all.length <= through) {
      for (const entry of await log.read(from + all.length, through, entriesBytesMax - bytes)) {
        bytes += entryBytes(entry);
        if (all.length > 0 && bytes > entriesBytesMax) return all;
        all.push(entry);
      }
    }
    return all;
  }

  #call(
    requestId: number,
    to: RaftPeer,
    { rpc, request }: RaftRequest,
    failed: (error: unknown) => void,
    sentIndex?: number,
  ): void {
    if (this.#isStopped) return;
    this.#options.transport
      .call(to, { rpc, request: { ...request, RecipientID: to.id } } as RaftRequest)
      .then((message) => {
        this.failures.delete(to.id);
        if (sentIndex !== undefined) this.transferErrors.delete(to.id);
        this.#options.emit({ kind: 'response', requestId, message, sentIndex });
      }, failed);
  }

  async #sendSnapshot(requestId: number, to: RaftPeer, term: number): Promise<void> {
    const { openSnapshot, transport, logger } = this.#options;
    const { meta, chunks } = await openSnapshot();
    logger.info('sending a snapshot', { peer: to.id, address: to.address, index: meta.Index, bytes: meta.Size });
    const request: InstallSnapshotRequest = {
      Configuration: encodeConfiguration(meta.Configuration),
      ConfigurationIndex: meta.ConfigurationIndex,
      LastLogIndex: meta.Index,
      LastLogTerm: meta.Term,
      Leader: this.#options.address,
      Peers: encodePeers(meta.Configuration),
      ProtocolVersion: protocolVersion,
      RecipientID: to.id,
      Size: meta.Size,
      SnapshotVersion: meta.Version,
      Term: term,
    };
    const message = await transport.call(to, { rpc: 'installSnapshot', request }, { size: meta.Size, chunks });
    this.transferErrors.delete(to.id);
    this.#options.emit({ kind: 'response', requestId, message, sentIndex: meta.Index });
  }
}
