/** Types for KV entries and their operations. */
import type { ByteString } from '../lib/index.ts';
import type { RaftIndex } from './catalog.ts';
import type { WriteRequest } from './query-options.ts';

/** One key of the KV store. */
export interface DirEntry extends RaftIndex {
  readonly LockIndex: number;
  readonly Key: ByteString;
  /** An opaque value. Clients can use all 64 bits. */
  readonly Flags: bigint;
  /** The JSON API returns `null` for both a null value and an empty one. */
  readonly Value: Uint8Array | null;
  /** ID of the session that holds the lock, "" when free. */
  readonly Session: string;
}

export const kvOps = ['set', 'delete', 'delete-tree', 'cas', 'delete-cas', 'lock', 'unlock'] as const;
export type KvOp = (typeof kvOps)[number];

export interface KVSRequest extends WriteRequest {
  readonly Op: KvOp;
  readonly DirEnt: Partial<Omit<DirEntry, 'Key'>> & { readonly Key: ByteString };
}

/** The `Flags` of the keys of a semaphore. All client libraries use this value. */
export const semaphoreFlags = 0xe0_f6_9a_2b_aa_41_4d_e0n;
