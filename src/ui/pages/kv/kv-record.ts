/** Parses a KV entry into its bytes, its 64-bit flags and the modify index for compare-and-set. */
export interface KvRecord {
  readonly key: string;
  readonly bytes: Uint8Array<ArrayBuffer>;
  /** Undefined if the value is not editable text. */
  readonly text: string | undefined;
  /** The 64-bit flags as a decimal string, because JavaScript numbers have only 53 bits of precision. */
  readonly flags: string;
  readonly version: number;
  readonly session: string;
}

export function parseKv(responseText: string): KvRecord {
  // The flags are quoted, because JSON.parse would round values beyond 2^53.
  const exact = responseText.replace(/"Flags":\s*(\d+)/g, '"Flags":"$1"');
  const [entry] = JSON.parse(exact) as readonly {
    readonly Key: string;
    readonly Value: string | null;
    readonly Flags: string;
    readonly ModifyIndex: number;
    readonly Session?: string;
  }[];
  if (entry === undefined) throw new Error('The response contains no KV entry.');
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
    // Text with NUL or carriage return characters is treated as binary, because a textarea would silently alter them.
    return /[\0\r]/.test(text) ? undefined : text;
  } catch {
    return undefined;
  }
}

/** Describes a value, such as `113 bytes, valid JSON`. */
export function describe({ bytes, text }: KvRecord): string {
  const size = `${bytes.length.toLocaleString('en')} bytes`;
  if (text === undefined) return `${size}, binary`;
  if (!/^\s*[[{]/.test(text)) return size;
  try {
    JSON.parse(text);
    return `${size}, valid JSON`;
  } catch {
    return `${size}, invalid JSON`;
  }
}
