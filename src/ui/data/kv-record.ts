/** A key's value as it is stored: bytes, 64-bit flags, and the version that a save must still find. */
export interface KvRecord {
  readonly key: string;
  readonly bytes: Uint8Array<ArrayBuffer>;
  /** Undefined when the bytes are no text. */
  readonly text: string | undefined;
  /** All 64 bits, as decimal digits: numbers of this language hold 53. */
  readonly flags: string;
  readonly version: number;
  readonly session: string;
}

export function parseKv(answer: string): KvRecord {
  // Digits beyond 2^53 would be lost on the way through JSON.parse.
  const exact = answer.replace(/"Flags":\s*(\d+)/g, '"Flags":"$1"');
  const [entry] = JSON.parse(exact) as readonly {
    readonly Key: string;
    readonly Value: string | null;
    readonly Flags: string;
    readonly ModifyIndex: number;
    readonly Session?: string;
  }[];
  if (entry === undefined) throw new Error('the agent sent no key');
  const bytes = Uint8Array.from(atob(entry.Value ?? ''), (char) => char.charCodeAt(0));
  return {
    key: entry.Key,
    bytes,
    text: textOf(bytes),
    flags: entry.Flags,
    version: entry.ModifyIndex,
    session: entry.Session ?? '',
  };
}

function textOf(bytes: Uint8Array<ArrayBuffer>): string | undefined {
  try {
    const text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes);
    // A field for text would change these without a word.
    return /[\0\r]/.test(text) ? undefined : text;
  } catch {
    return undefined;
  }
}

/** `113 bytes, valid JSON`. */
export function describe({ bytes, text }: KvRecord): string {
  const size = `${bytes.length.toLocaleString('en')} bytes`;
  if (text === undefined) return `${size}, no plain text`;
  if (!/^\s*[[{]/.test(text)) return size;
  try {
    JSON.parse(text);
    return `${size}, valid JSON`;
  } catch {
    return `${size}, not valid JSON`;
  }
}
