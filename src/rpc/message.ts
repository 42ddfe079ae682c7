/**
 * net/rpc over msgpack: a head and a body, one value each, back to back and without a length; the answer likewise.
 * Requests of one stream are answered one after another.
 */
import { decodeShape, MsgpackReader, MsgpackWriter, type Shape, shapes } from '../codec/index.ts';
import { type Clock, inTurns } from '../interfaces/index.ts';
import { RpcError, type RpcErrorKind, rpcErrorKinds } from './rpc-error.ts';

const { str, struct, uint64 } = shapes;

/** What a method takes and gives. */
export interface Method {
  readonly request: Shape<unknown, never>;
  readonly reply: Shape<unknown, never>;
}

/** Every method by its name, `Status.Ping`. */
export type MethodTable = Readonly<Record<string, Method>>;

export const requestHead = struct({ ServiceMethod: str, Seq: uint64 });
export const responseHead = struct({ ServiceMethod: str, Seq: uint64, Error: str });

/** A head is a method's name and an error's text: longer than any that passed through a chain of servers. */
export const headBytesMax = 64 * 1024;

/**
 * The body of an answer that is an error. It is `struct{}` with the peer, and read over by it; among our own it tells by
 * `Behind` what else could only be guessed from the text: how the call ended that the server made in turn.
 */
const errorBody = struct({ Behind: str }, { omitEmpty: ['Behind'] });

export function encodeRequest<In>(method: string, seq: bigint, shape: Shape<unknown, In>, body: In): Uint8Array {
  const writer = new MsgpackWriter();
  requestHead.write(writer, { ServiceMethod: method, Seq: seq });
  shape.write(writer, body);
  return writer.bytes();
}

export function encodeReply<In>(method: string, seq: bigint, shape: Shape<unknown, In>, body: In): Uint8Array {
  const writer = new MsgpackWriter();
  responseHead.write(writer, { ServiceMethod: method, Seq: seq, Error: '' });
  shape.write(writer, body);
  return writer.bytes();
}

/** An answer with a longer list is sent, and one of more bytes read, while others have their turn. */
const longListMin = 1000;
const longBytesMin = 256 * 1024;
/** Of a long answer, bytes that are sent at a time. */
const pieceBytesMin = 64 * 1024;
/** Room for the records that end a piece: without it each would be copied into a buffer twice as large. */
const lastRecordsBytes = 32 * 1024;

/** Whether an answer is to be sent piece by piece. */
export function isLongReply(body: unknown): boolean {
  return (
    typeof body === 'object' &&
    body !== null &&
    Object.values(body).some((field) => Array.isArray(field) && field.length >= longListMin)
  );
}

/** {@link encodeReply} of a long answer: no more of it is in memory than has not been sent yet. */
export function* encodeLongReply<In>(
  method: string,
  seq: bigint,
  shape: Shape<unknown, In>,
  body: In,
): Generator<Uint8Array, void> {
  const writer = new MsgpackWriter(pieceBytesMin + lastRecordsBytes);
  responseHead.write(writer, { ServiceMethod: method, Seq: seq, Error: '' });
  if (shape.writing === undefined) shape.write(writer, body);
  else for (const _ of shape.writing(writer, body)) if (writer.length >= pieceBytesMin) yield writer.take();
  yield writer.take();
}

/** Reads the body of an answer, in turns with others when it is long. @throws MsgpackError */
export function decodeReplyInTurns<T>(
  clock: Clock,
  shape: Shape<T, never>,
  parts: readonly Uint8Array[],
): T | Promise<T> {
  const [first, ...more] = parts;
  if (more.length > 0 || (first!.length >= longBytesMin && shape.reading !== undefined)) {
    return inTurns(clock, readingLong(shape, parts));
  }
  return shape.read(new MsgpackReader(first!));
}

function* readingLong<T>(shape: Shape<T, never>, parts: readonly Uint8Array[]): Generator<void, T> {
  const reader = new MsgpackReader(parts.length === 1 ? parts[0]! : yield* joining(parts));
  return shape.reading === undefined ? shape.read(reader) : yield* shape.reading(reader);
}

function* joining(parts: readonly Uint8Array[]): Generator<void, Uint8Array> {
  const whole = Buffer.allocUnsafe(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
    yield;
  }
  return whole;
}

export function encodeErrorReply(
  method: string,
  seq: bigint,
  { text, behind = '' }: { readonly text: string; readonly behind?: RpcErrorKind | '' | undefined },
): Uint8Array {
  const writer = new MsgpackWriter();
  responseHead.write(writer, { ServiceMethod: method, Seq: seq, Error: text });
  errorBody.write(writer, { Behind: behind });
  return writer.bytes();
}

/** The failure that an answer tells of. @throws MsgpackError */
export function decodeErrorReply(text: string, body: Uint8Array): RpcError {
  const { Behind } = decodeShape(errorBody, body);
  return new RpcError('server', text, { behind: rpcErrorKinds.find((kind) => kind === Behind) });
}
