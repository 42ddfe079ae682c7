/**
 * KV keys are bytes, and Consul sorts them by byte, whereas JavaScript sorts strings by UTF-16 code unit. A
 * `ByteString` has one character per byte (latin1). `<` therefore compares bytes, any byte sequence is valid, and maps
 * and ordered trees work unchanged. Convert only at API boundaries.
 */
export type ByteString = string;

export function byteStringOf(bytes: Uint8Array): ByteString {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1');
}

/** Encodes `text` as UTF-8, with one character per byte. */
export function byteStringFromUtf8(text: string): ByteString {
  for (let i = 0; i < text.length; i++) {
    if (text.charCodeAt(i) > 0x7f) return Buffer.from(text, 'utf8').toString('latin1');
  }
  return text;
}

/** Decodes the bytes as UTF-8; invalid sequences become U+FFFD, as in Consul's JSON. */
export function byteStringToUtf8(bytes: ByteString): string {
  for (let i = 0; i < bytes.length; i++) {
    if (bytes.charCodeAt(i) > 0x7f) return Buffer.from(bytes, 'latin1').toString('utf8');
  }
  return bytes;
}
