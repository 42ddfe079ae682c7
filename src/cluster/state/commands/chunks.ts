/**
 * Splits large KV commands into several log entries and reassembles them on every server when the last chunk is
 * applied. Each entry's extensions hold a protobuf message with the operation ID and the sequence number.
 */
import { commandNumbers } from './command.ts';

/** KV commands larger than this many bytes are split. */
const chunkBytesMax = 524_288;

export interface Chunk {
  readonly data: Uint8Array;
  /** null if the command is not split. */
  readonly extensions: Uint8Array | null;
}

/**
 * Returns the log entries for a command.
 * @param operation a 64-bit ID that is unique among the commands in flight.
 */
export function splitCommand(command: Uint8Array, operation: bigint): readonly Chunk[] {
  if (command[0] !== commandNumbers.KVS || command.length <= chunkBytesMax)
    return [{ data: command, extensions: null }];
  const count = Math.ceil(command.length / chunkBytesMax);
  return Array.from({ length: count }, (_, sequence) => ({
    data: command.subarray(sequence * chunkBytesMax, (sequence + 1) * chunkBytesMax),
    extensions: encodeExtensions({ operation, sequence, count }),
  }));
}

interface Extensions {
  readonly operation: bigint;
  /** Starts at 0. */
  readonly sequence: number;
  /** The total number of chunks. */
  readonly count: number;
}

/** Protobuf tags: the field number combined with the varint wire type. */
const operationTag = 0x08;
const sequenceTag = 0x10;
const countTag = 0x18;
/** The maximum number of chunks per command. The largest value that the HTTP API accepts needs far fewer. */
const chunksMax = 65_536;

function encodeExtensions({ operation, sequence, count }: Extensions): Uint8Array {
  const bytes: number[] = [];
  for (const [tag, value] of [
    [operationTag, operation],
    [sequenceTag, BigInt(sequence)],
    [countTag, BigInt(count)],
  ] as const) {
    if (value === 0n) continue;
    bytes.push(tag);
    let rest = value;
    for (; rest > 0x7fn; rest >>= 7n) bytes.push(Number(rest & 0x7fn) | 0x80);
    bytes.push(Number(rest));
  }
  return Uint8Array.from(bytes);
}

/** A log entry has extensions that are not a valid chunk header. */
export class ChunkError extends Error {
  constructor(problem: string) {
    super(`a log entry has invalid chunk extensions: ${problem}`);
    this.name = 'ChunkError';
  }
}

function decodeExtensions(bytes: Uint8Array): Extensions {
  const fields = new Map<number, bigint>();
  let at = 0;
  const varint = (): bigint => {
    let value = 0n;
    for (let shift = 0n; shift < 70n; shift += 7n) {
      const byte = bytes[at++];
      if (byte === undefined) break;
      value |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) return BigInt.asUintN(64, value);
    }
    throw new ChunkError('a varint is truncated');
  };
  const skip = (length: number): void => {
    at += length;
  };
  while (at < bytes.length) {
    const tag = Number(varint());
    // Unknown varint and length-delimited fields, such as nested extensions, are skipped.
    if ((tag & 7) === 0) fields.set(tag, varint());
    else if ((tag & 7) === 2) skip(Number(varint()));
    else throw new ChunkError(`field ${tag >> 3} has an unknown type`);
  }
  const operation = fields.get(operationTag) ?? 0n;
  const sequence = Number(fields.get(sequenceTag) ?? 0n);
  const count = Number(fields.get(countTag) ?? 0n);
  if (count < 1 || count > chunksMax)
    throw new ChunkError(`the chunk count ${count} is not between 1 and ${chunksMax}`);
  if (sequence >= count) throw new ChunkError(`chunk ${sequence} of ${count} is out of range`);
  return { operation, sequence, count };
}

/** A chunk of an incomplete command, in the format that snapshots use. */
export interface PendingChunk {
  readonly OpNum: bigint;
  readonly SequenceNum: number;
  readonly NumChunks: number;
  readonly Term: number;
  readonly Data: Uint8Array | null;
}

/** Reassembles chunked commands. It is part of the replicated state, so it is identical on every server. */
export class ChunkAssembler {
  /** Chunks by operation ID. A slot is undefined until its chunk arrives. */
  #pending = new Map<bigint, (PendingChunk | undefined)[]>();
  #term = 0;

  /** Returns the pending chunks by operation ID. Missing chunks are null. */
  snapshot(): ReadonlyMap<bigint, readonly (PendingChunk | null)[]> {
    return new Map(
      [...this.#pending].map(([operation, chunks]) => [operation, Array.from(chunks, (one) => one ?? null)]),
    );
  }

  /** Restores the pending chunks from a snapshot. */
  restore(waiting: ReadonlyMap<bigint, readonly (PendingChunk | null)[]>): void {
    this.#pending = new Map(
      [...waiting].map(([operation, chunks]) => [operation, chunks.map((one) => one ?? undefined)]),
    );
    this.#term = [...waiting.values()].flat().reduce((term, chunk) => Math.max(term, chunk?.Term ?? 0), 0);
  }

  /**
   * Adds a chunk. Chunks from an earlier term are discarded, because their sender is no longer the leader and the
   * command is sent again.
   * @returns the complete command if this was the last missing chunk, otherwise null.
   * @throws ChunkError
   */
  add(term: number, data: Uint8Array, extensions: Uint8Array): Uint8Array | null {
    const { operation, sequence, count } = decodeExtensions(extensions);
    if (term !== this.#term) this.#pending.clear();
    this.#term = term;
    let chunks = this.#pending.get(operation);
    if (chunks === undefined) this.#pending.set(operation, (chunks = Array.from({ length: count }, () => undefined)));
    chunks[sequence] = { OpNum: operation, SequenceNum: sequence, NumChunks: count, Term: term, Data: data };
    if (chunks.includes(undefined)) return null;
    this.#pending.delete(operation);
    return Buffer.concat(chunks.map((chunk) => chunk?.Data ?? new Uint8Array()));
  }
}
