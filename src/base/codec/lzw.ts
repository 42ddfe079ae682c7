/**
 * Implements LZW like Go's compress/lzw, with LSB bit order and 8-bit literals. memberlist compresses its messages with
 * it. The encoder and the decoder build the same dictionary of strings, and each code refers to one string. Every such
 * string occurs in earlier output, so the decoder stores an offset and a length instead of a copy.
 *
 * The npm libraries compress text to text, and none packs codes into bits as Go does.
 */

const clearCode = 256;
const endCode = 257;
const firstWidth = 9;
const lastWidth = 12;
const tableSize = 1 << lastWidth;
/** The encoder resets its table when it reaches this code. */
const lastEncoderCode = tableSize - 1;

/** The encoder's hash table has four slots per entry, so that probe sequences stay short. */
const hashSize = tableSize * 4;
const hashMask = hashSize - 1;

/** The initial size of the output buffer, per input byte. */
const expansionGuess = 4;

/** The input is not a valid LZW stream, or it expands beyond the limit. */
export class LzwError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'LzwError';
  }
}

/**
 * Decompresses a stream. Bytes after the end code are ignored.
 * @param limit the maximum output size in bytes.
 * @throws LzwError
 */
export function decodeLzw(input: Uint8Array, limit: number): Uint8Array {
  let output = new Uint8Array(Math.min(limit, Math.max(64, input.length * expansionGuess)));
  let written = 0;
  const offsets = new Uint32Array(tableSize);
  const lengths = new Uint16Array(tableSize);
  let width = firstWidth;
  /** The dictionary entry that is completed when the next code is read. */
  let high = endCode;
  let lastOffset = -1;
  let lastLength = 0;
  let bits = 0;
  let bitCount = 0;
  let at = 0;
  for (;;) {
    while (bitCount < width) {
      if (at === input.length) throw new LzwError('lzw: the stream ends before its end code');
      bits |= input[at++]! << bitCount;
      bitCount += 8;
    }
    const code = bits & ((1 << width) - 1);
    bits >>>= width;
    bitCount -= width;
    if (code === clearCode) {
      width = firstWidth;
      high = endCode;
      lastOffset = -1;
      continue;
    }
    if (code === endCode) return output.subarray(0, written);
    if (code > high) throw new LzwError(`lzw: code ${code} is used before it is defined`);
    // The new dictionary entry is the output of the previous code plus the first byte of this code's output. Those
    // bytes are adjacent in the output, so an offset and a length describe them.
    if (lastOffset >= 0) {
      offsets[high] = lastOffset;
      lengths[high] = lastLength + 1;
    }
    const length = code < clearCode ? 1 : lengths[code]!;
    if (written + length > output.length) {
      if (written + length > limit) throw new LzwError(`lzw: expands to more than ${limit} bytes`);
      const larger = new Uint8Array(Math.min(limit, Math.max(output.length * 2, written + length)));
      larger.set(output);
      output = larger;
    }
    if (code < clearCode) output[written] = code;
    else {
      // Copy forward byte by byte, because source and target overlap if the code refers to the newest entry.
      const from = offsets[code]!;
      for (let i = 0; i < length; i++) output[written + i] = output[from + i]!;
    }
    lastOffset = written;
    lastLength = length;
    written += length;
    high++;
    if (high < 1 << width) continue;
    if (width < lastWidth) width++;
    else {
      // The table is full and stays unchanged until the next clear code.
      lastOffset = -1;
      high--;
    }
  }
}

/** Compresses `input`. Like Consul 1.8, it omits the leading clear code by default; decoders start in that state. */
export function encodeLzw(input: Uint8Array, options: { readonly leadingClear?: boolean } = {}): Uint8Array {
  // The buffer is sized for the worst case: 12 bits per input byte, plus one clear code per table reset and the end
  // code.
  const output = new Uint8Array(Math.ceil(((input.length + Math.ceil(input.length / 3_000) + 4) * lastWidth) / 8));
  /**
   * The hash table of the dictionary. From the highest bits to the lowest, a slot holds the prefix's code, the next
   * byte and the entry's own 12-bit code. 0 marks an empty slot, because no entry has code 0.
   */
  const table = new Uint32Array(hashSize);
  let written = 0;
  let bits = 0;
  let bitCount = 0;
  let width = firstWidth;
  let high = endCode;
  const emit = (code: number): void => {
    bits |= code << bitCount;
    bitCount += width;
    while (bitCount >= 8) {
      output[written++] = bits & 0xff;
      bits >>>= 8;
      bitCount -= 8;
    }
  };
  /** Advances to the next code after one was emitted. Returns false if the table was reset. */
  const advance = (): boolean => {
    high++;
    if (high === 1 << width && width < lastWidth) width++;
    if (high !== lastEncoderCode) return true;
    emit(clearCode);
    width = firstWidth;
    high = endCode;
    table.fill(0);
    return false;
  };
  if (options.leadingClear === true) emit(clearCode);
  if (input.length > 0) {
    let code = input[0]!;
    for (let i = 1; i < input.length; i++) {
      const byte = input[i]!;
      const key = (code << 8) | byte;
      let slot = ((key >>> 12) ^ key) & hashMask;
      let found = table[slot]!;
      while (found !== 0 && found >>> 12 !== key) {
        slot = (slot + 1) & hashMask;
        found = table[slot]!;
      }
      if (found !== 0) {
        code = found & 0xfff;
        continue;
      }
      emit(code);
      code = byte;
      if (advance()) table[slot] = ((key << 12) | high) >>> 0;
    }
    emit(code);
    advance();
  }
  emit(endCode);
  if (bitCount > 0) output[written++] = bits & 0xff;
  return output.subarray(0, written);
}
