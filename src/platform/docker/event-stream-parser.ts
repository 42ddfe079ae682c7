/**
 * Parses the engine's event stream, which has one JSON object per line and arbitrary chunk boundaries. `timeNano` has
 * 19 digits and would lose precision as a number, so it is read from the raw text.
 */
import type { EngineEvent } from '../../base/interfaces/index.ts';

/** The maximum line length, in bytes. A line contains all labels of a container, and engines do not limit those. */
const lineBytesMax = 4 << 20;

/** Turns chunks into complete events and skips lines that are not events. */
export class EventStreamParser {
  #rest = Buffer.alloc(0);
  /** Whether the start of the current line was discarded because the line is too long. */
  #isSkipping = false;

  /**
   * Returns the events that the chunk completes. A line that is too long is skipped. An error would block the events of
   * all containers, because the engine replays the same line after each reconnect.
   */
  push(chunk: Uint8Array): EngineEvent[] {
    const events: EngineEvent[] = [];
    let buffer = this.#rest.length === 0 ? Buffer.from(chunk) : Buffer.concat([this.#rest, chunk]);
    for (let end = buffer.indexOf(0x0a); end >= 0; end = buffer.indexOf(0x0a)) {
      const event = this.#isSkipping ? undefined : parseEvent(buffer.toString('utf8', 0, end));
      this.#isSkipping = false;
      if (event !== undefined) events.push(event);
      buffer = buffer.subarray(end + 1);
    }
    this.#isSkipping ||= buffer.length > lineBytesMax;
    this.#rest = this.#isSkipping ? Buffer.alloc(0) : buffer;
    return events;
  }
}

interface RawEvent {
  readonly Type?: unknown;
  readonly Action?: unknown;
  readonly Actor?: { readonly ID?: unknown; readonly Attributes?: Readonly<Record<string, string>> | null };
  readonly time?: unknown;
}

/** Returns undefined for a line that is not an event, such as an empty line or an error object. */
export function parseEvent(line: string): EngineEvent | undefined {
  // Newer engines can send a JSON text sequence, in which each record starts with the record separator (0x1e).
  const text = line.startsWith('\u001e') ? line.slice(1) : line;
  if (text.trim() === '') return undefined;
  let raw: RawEvent;
  try {
    raw = JSON.parse(text) as RawEvent;
  } catch {
    return undefined;
  }
  if (typeof raw.Type !== 'string' || typeof raw.Action !== 'string' || typeof raw.Actor?.ID !== 'string') {
    return undefined;
  }
  const time = typeof raw.time === 'number' ? raw.time : 0;
  // `timeNano` is read from the raw text, because JSON parsing would round it. The pattern cannot match a container
  // label by mistake. Quotes inside a label are escaped, and a label's value starts with a quote instead of a digit.
  const nano = /"timeNano":\s*(\d+)/.exec(text)?.[1];
  const attributes = raw.Actor.Attributes ?? {};
  const exitCode = attributes['containerExitCode'];
  return {
    Type: raw.Type,
    // Podman calls the `die` event `died`.
    Action: raw.Action === 'died' ? 'die' : raw.Action,
    Actor: { ID: raw.Actor.ID, Attributes: exitCode === undefined ? attributes : { exitCode, ...attributes } },
    time,
    timeNano: nano ?? `${time}000000000`,
  };
}
