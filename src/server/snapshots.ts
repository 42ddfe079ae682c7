/**
 * Saves and restores the cluster state as a compressed archive, for both the HTTP API and the RPC port. The leader
 * handles these operations, but any server can save a stale snapshot.
 */
import { pipeline, Readable } from 'node:stream';
import { createGunzip, createGzip } from 'node:zlib';
import type { Clock, Logger } from '../interfaces/index.ts';
import { CallError, type QueryMeta } from '../model/index.ts';
import { type ArchiveContent, readArchive, sliceSnapshotStream, writeArchive } from '../raft/index.ts';
import { requestSnapshot, type RpcServerAddress, type SnapshotHandler, snapshotOps } from '../rpc/index.ts';
import type { AclResolver } from './acl/index.ts';
import { permissionDenied } from './acl/resolver.ts';
import type { Cluster } from './cluster-interface.ts';
import { asCallError, type Forwarding } from './forwarding.ts';
import type { Consensus } from './log/command-log.ts';

/**
 * The maximum total size of all archives being restored, in bytes. Archives are unpacked in memory, and the restored
 * state is several times larger than its archive. A higher limit would exceed the usual heap size.
 */
const archiveBytesMax = 1024 ** 3;

export interface SnapshotTarget {
  readonly datacenter: string;
  readonly token: string;
  /** Whether any server may handle the request. */
  readonly stale: boolean;
}

/** A compressed archive and its query metadata. `Index` is the snapshot's index. */
export interface SavedSnapshot {
  readonly meta: QueryMeta;
  readonly archive: AsyncIterable<Uint8Array>;
}

export interface Snapshots {
  /** @throws CallError */
  save(target: SnapshotTarget, signal?: AbortSignal): Promise<SavedSnapshot>;
  /**
   * Replaces the state of the whole cluster with the contents of a compressed archive.
   * @throws CallError
   */
  restore(target: SnapshotTarget, archive: AsyncIterable<Uint8Array>, signal?: AbortSignal): Promise<void>;
}

export class ServerSnapshots implements Snapshots {
  readonly #log: Consensus;
  readonly #forwarding: Forwarding;
  readonly #cluster: Cluster | undefined;
  readonly #resolver: AclResolver;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #onRestored: () => void;
  /** The total size of the archives that are being unpacked and restored, in bytes. */
  #unpackedBytes = 0;

  constructor(deps: {
    readonly log: Consensus;
    readonly forwarding: Forwarding;
    readonly cluster: Cluster | undefined;
    readonly resolver: AclResolver;
    readonly clock: Clock;
    readonly logger: Logger;
    /** Called after the state has been replaced. */
    readonly onRestored: () => void;
  }) {
    this.#log = deps.log;
    this.#forwarding = deps.forwarding;
    this.#cluster = deps.cluster;
    this.#resolver = deps.resolver;
    this.#clock = deps.clock;
    this.#logger = deps.logger;
    this.#onRestored = deps.onRestored;
  }

  async save(target: SnapshotTarget, signal?: AbortSignal): Promise<SavedSnapshot> {
    const [remoteServer] = await this.#forwarding.locate(target.datacenter, { stale: target.stale }, signal);
    if (remoteServer !== undefined) return await this.#forward(remoteServer, 'save', target, [], signal);
    await this.#requireAclWrite(target.token);
    const { meta, chunks } = await this.#log.save();
    this.#logger.info('saving a snapshot', { index: meta.Index, bytes: meta.Size });
    const { stateAgeNs, leaderAddress } = this.#log;
    return {
      meta: { Index: meta.Index, LastContact: stateAgeNs, KnownLeader: leaderAddress !== '' },
      archive: gzipped(writeArchive(meta, chunks(), this.#clock.wallMs())),
    };
  }

  async restore(target: SnapshotTarget, archive: AsyncIterable<Uint8Array>, signal?: AbortSignal): Promise<void> {
    if (target.stale) throw new CallError('stale not allowed for restore');
    const [remoteServer] = await this.#forwarding.locate(target.datacenter, { stale: false }, signal);
    if (remoteServer !== undefined) {
      await this.#forward(remoteServer, 'restore', target, archive, signal);
      return;
    }
    await this.#requireAclWrite(target.token);
    let bytes = 0;
    try {
      const { meta, state } = await unpackArchive(archive, (more) => {
        bytes += more;
        this.#unpackedBytes += more;
        if (this.#unpackedBytes > archiveBytesMax) {
          throw new CallError(`the snapshots that are being restored exceed ${archiveBytesMax} bytes in total`);
        }
      });
      // The permission is checked again, because the token's permissions can change during a long upload.
      await this.#requireAclWrite(target.token);
      this.#logger.info('restoring a snapshot', { index: meta.Index, bytes: meta.Size });
      await this.#log.restore({ meta, chunks: () => sliceSnapshotStream(state, this.#clock) });
    } finally {
      this.#unpackedBytes -= bytes;
    }
    this.#onRestored();
  }

  /** Handles save and restore requests on the RPC port. */
  get handler(): SnapshotHandler {
    return async ({ Op, Datacenter, Token, AllowStale }, archive) => {
      const target = { datacenter: Datacenter, token: Token, stale: AllowStale };
      switch (Op) {
        case snapshotOps.save: {
          const saved = await this.save(target);
          return { reply: saved.meta, archive: saved.archive };
        }
        case snapshotOps.restore:
          await this.restore(target, archive);
          return { reply: {} };
        default:
          throw new CallError(`unrecognized snapshot op ${Op}`);
      }
    };
  }

  async #forward(
    server: RpcServerAddress,
    op: keyof typeof snapshotOps,
    target: SnapshotTarget,
    archive: AsyncIterable<Uint8Array> | readonly Uint8Array[],
    signal: AbortSignal | undefined,
  ): Promise<SavedSnapshot> {
    try {
      const stream = await this.#cluster!.dialSnapshot(server);
      const { reply, archive: saved } = await requestSnapshot(
        stream,
        { Datacenter: target.datacenter, Token: target.token, AllowStale: target.stale, Op: snapshotOps[op] },
        { clock: this.#clock, archive, ...(signal && { signal }) },
      );
      const { Index, LastContact, KnownLeader } = reply;
      return { meta: { Index, LastContact, KnownLeader }, archive: saved };
    } catch (error) {
      throw asCallError(error);
    }
  }

  async #requireAclWrite(token: string): Promise<void> {
    await this.#resolver.prefetch(token);
    const authorizer = this.#resolver.resolve(token);
    if (authorizer !== null && !authorizer.maySingle('acl:write')) throw permissionDenied();
  }
}

function gzipped(chunks: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
  // The callback ignores errors because the reader of the stream receives them.
  return pipeline(Readable.from(chunks), createGzip(), () => undefined);
}

/**
 * @param count is called with the size of each chunk before it is stored, and can throw to abort.
 * @throws CallError with Consul's message if the archive is invalid, truncated or corrupt.
 */
async function unpackArchive(
  archive: AsyncIterable<Uint8Array>,
  count: (bytes: number) => void,
): Promise<ArchiveContent> {
  const gunzip = pipeline(Readable.from(archive), createGunzip(), () => undefined);
  let bytes = 0;
  const counted = async function* (): AsyncGenerator<Uint8Array> {
    for await (const chunk of gunzip as AsyncIterable<Uint8Array>) {
      bytes += chunk.length;
      count(chunk.length);
      yield chunk;
    }
  };
  try {
    return await readArchive(counted());
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (bytes === 0 && code === 'Z_DATA_ERROR') {
      throw new CallError('failed to decompress snapshot: gzip: invalid header', { cause: error });
    }
    if (code === 'Z_BUF_ERROR') {
      const text = bytes === 0 ? 'failed to decompress snapshot: EOF' : 'failed to read snapshot file: unexpected EOF';
      throw new CallError(text, { cause: error });
    }
    throw new CallError(`failed to read snapshot file: ${message}`, { cause: error });
  }
}
