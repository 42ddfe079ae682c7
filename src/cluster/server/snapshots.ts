/**
 * Saves and restores the cluster state as a compressed archive, for both the HTTP API and the RPC port. The leader
 * handles these operations, but any server can save a stale snapshot.
 */
import { pipeline, Readable } from 'node:stream';
import { createGunzip, createGzip } from 'node:zlib';
import type { Clock, Disk, Logger, MemoryGuard } from '../../base/interfaces/index.ts';
import { CallError, type QueryMeta } from '../../base/model/index.ts';
import {
  type ArchiveStateSink,
  readArchive,
  sliceSnapshotStream,
  type SnapshotMeta,
  writeArchive,
} from '../raft/index.ts';
import { requestSnapshot, type RpcServerAddress, type SnapshotHandler, snapshotOps } from '../rpc/index.ts';
import type { AclResolver } from './acl/index.ts';
import { permissionDenied } from './acl/resolver.ts';
import type { Cluster } from './cluster-interface.ts';
import { asCallError, type Forwarding } from './forwarding.ts';
import type { Consensus } from './log/command-log.ts';
import { openFileSpool, openMemorySpool, type SnapshotSpool } from './snapshot-spool.ts';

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
  readonly #disk: Disk | undefined;
  readonly #memory: MemoryGuard | undefined;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #onRestored: () => void;
  /** The number of restores so far, which gives each spool file its own name. */
  #restores = 0;

  constructor(deps: {
    readonly log: Consensus;
    readonly forwarding: Forwarding;
    readonly cluster: Cluster | undefined;
    readonly resolver: AclResolver;
    readonly disk: Disk | undefined;
    readonly memory: MemoryGuard | undefined;
    readonly clock: Clock;
    readonly logger: Logger;
    /** Called after the state has been replaced. */
    readonly onRestored: () => void;
  }) {
    this.#log = deps.log;
    this.#forwarding = deps.forwarding;
    this.#cluster = deps.cluster;
    this.#resolver = deps.resolver;
    this.#disk = deps.disk;
    this.#memory = deps.memory;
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
    let spool: SnapshotSpool | undefined;
    try {
      const meta = await unpackArchive(archive, {
        begin: async (bytes) => void (spool = await this.#openSpool(bytes)),
        write: (chunk) => spool!.write(chunk),
      });
      const requireMemory = await this.#monitorMemory(meta.Size);
      // The permission is checked again, because the token's permissions can change during a long upload.
      await this.#requireAclWrite(target.token);
      this.#logger.info('restoring a snapshot', { index: meta.Index, bytes: meta.Size });
      const chunks = () => withProgress(sliceSnapshotStream(spool!.read(), this.#clock), requireMemory);
      await this.#log.restore({ meta, chunks });
    } finally {
      await spool?.close();
      // Either the old state or the unfinished new one is garbage now.
      this.#memory?.dataRemoved();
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

  async #openSpool(stateBytes: number): Promise<SnapshotSpool> {
    return this.#disk === undefined
      ? openMemorySpool(await this.#monitorMemory(stateBytes))
      : await openFileSpool(this.#disk, `restore-${++this.#restores}.tmp`, stateBytes);
  }

  /**
   * Returns a function to call with the number of bytes of a state that have been loaded. It throws a CallError when
   * the memory runs out. The current state is replaced only after the last byte, so it is unchanged then.
   */
  async #monitorMemory(stateBytes: number): Promise<(loadedBytes: number) => Promise<void>> {
    const refusalAt = await this.#memory?.monitorRestore(stateBytes);
    return async (loadedBytes) => {
      const refusal = await refusalAt?.(loadedBytes);
      if (refusal !== undefined) throw new CallError(`cannot restore the snapshot: ${refusal}`);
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

/** Calls `onProgress` with the total size after the reader has processed each chunk. */
async function* withProgress(
  chunks: AsyncIterable<Uint8Array>,
  onProgress: (bytes: number) => Promise<void>,
): AsyncGenerator<Uint8Array> {
  let bytes = 0;
  for await (const chunk of chunks) {
    yield chunk;
    bytes += chunk.length;
    await onProgress(bytes);
  }
}

/** @throws CallError with Consul's message if the archive is invalid, truncated or corrupt. */
async function unpackArchive(archive: AsyncIterable<Uint8Array>, sink: ArchiveStateSink): Promise<SnapshotMeta> {
  const gunzip = pipeline(Readable.from(archive), createGunzip(), () => undefined);
  let bytes = 0;
  const counted = async function* (): AsyncGenerator<Uint8Array> {
    for await (const chunk of gunzip as AsyncIterable<Uint8Array>) {
      bytes += chunk.length;
      yield chunk;
    }
  };
  try {
    return await readArchive(counted(), sink);
  } catch (error) {
    if (error instanceof CallError) throw error;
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
