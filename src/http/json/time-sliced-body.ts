/**
 * Builds large response bodies in short time slices, between which the event loop runs. Encoding 100,000 services at
 * once would block gossip, checks and DNS for seconds. Small bodies are built synchronously. A body for
 * which the agent lacks the memory is streamed instead.
 */
import type { Clock, ResponseMemory } from '../../base/interfaces/index.ts';
import { pacer, runSliced } from '../../base/lib/index.ts';
import { ClientDisconnectedError } from '../request.ts';
import { Body, type JsonBody, type JsonLayout, singleWriteBytesMax } from '../response.ts';
import { type Chunks, withFinalNewline } from './chunk-encoders.ts';

/**
 * The number of characters that are collected before they are converted to bytes. Until then V8 keeps them as many
 * small strings, which the garbage collector has to copy.
 */
const sliceCharsMin = 64 * 1024;

/** The context for building a body. `ApiRequest` implements it. */
export interface BodyContext extends JsonLayout {
  readonly clock: Clock;
  /** Whether the client has disconnected. */
  readonly abandoned?: boolean;
  /** If it is omitted, a body of any size is built in memory. */
  readonly memory?: ResponseMemory | undefined;
}

/** Encodes a value, possibly more than once. The value must not change until the response has been sent. */
type Encode = (layout: JsonLayout) => Chunks;

/** @returns a promise if the work needs more than one time slice. */
export function buildBody(context: BodyContext, encode: Encode): JsonBody | Promise<JsonBody> {
  return bufferOrStream(context, encode, withFinalNewline(encode(context), context));
}

/**
 * Like {@link buildBody}, for a body that only one client receives. If that client disconnects, the work stops with a
 * {@link ClientDisconnectedError}.
 */
export function buildBodyForClient(context: BodyContext, encode: Encode): JsonBody | Promise<JsonBody> {
  return bufferOrStream(context, encode, whileConnected(context, withFinalNewline(encode(context), context)));
}

function* whileConnected(context: BodyContext, chunks: Iterable<string>): Generator<string, void> {
  for (const chunk of chunks) {
    if (context.abandoned === true) throw new ClientDisconnectedError();
    yield chunk;
  }
}

function bufferOrStream(
  { clock, pretty, memory }: BodyContext,
  encode: Encode,
  chunks: Iterable<string>,
): JsonBody | Promise<JsonBody> {
  function* steps(): Generator<void, JsonBody> {
    const slices: Buffer[] = [];
    let bytes = 0;
    for (const text of slicesOf(chunks)) {
      if (text === undefined) {
        yield;
        continue;
      }
      slices.push(Buffer.from(text, 'utf8'));
      bytes += slices.at(-1)!.length;
      if (bytes > singleWriteBytesMax && memory?.mayBuffer(bytes) === false) return { open };
    }
    return new Body(slices.length === 1 ? slices[0]! : slices);
  }
  const open = (): AsyncIterable<string> => {
    const layout = { pretty, skipsCache: true };
    return stream(withFinalNewline(encode(layout), layout), clock, memory);
  };
  return runSliced(clock, steps());
}

async function* stream(
  chunks: Iterable<string>,
  clock: Clock,
  memory: ResponseMemory | undefined,
): AsyncGenerator<string, void> {
  const pause = pacer(clock);
  for (const text of slicesOf(chunks)) {
    if (text !== undefined) yield text;
    const paused = memory?.measurement() ?? pause();
    if (paused !== undefined) await paused;
  }
}

/** Joins chunks into slices. It also yields undefined after each chunk, so that the caller can pause. */
function* slicesOf(chunks: Iterable<string>): Generator<string | undefined, void> {
  let text = '';
  for (const chunk of chunks) {
    text += chunk;
    if (text.length >= sliceCharsMin) {
      yield text;
      text = '';
    }
    yield undefined;
  }
  yield text;
}
