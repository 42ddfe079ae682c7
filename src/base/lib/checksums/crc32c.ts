/**
 * CRC-32C (Castagnoli), the checksum for stored data. It detects every single-bit error and every burst of up to 32
 * bits. Eight tables let it process eight bytes per iteration.
 */
const polynomial = 0x82f63b78;
const lanes = 8;

const tables: readonly Int32Array[] = makeTables();

function makeTables(): Int32Array[] {
  const result = Array.from({ length: lanes }, () => new Int32Array(256));
  for (let byte = 0; byte < 256; byte++) {
    let value = byte;
    for (let bit = 0; bit < 8; bit++) value = value & 1 ? (value >>> 1) ^ polynomial : value >>> 1;
    result[0]![byte] = value;
  }
  for (let lane = 1; lane < lanes; lane++) {
    for (let byte = 0; byte < 256; byte++) {
      const before = result[lane - 1]![byte]!;
      result[lane]![byte] = (before >>> 8) ^ result[0]![before & 0xff]!;
    }
  }
  return result;
}

const [t0, t1, t2, t3, t4, t5, t6, t7] = tables as [
  Int32Array,
  Int32Array,
  Int32Array,
  Int32Array,
  Int32Array,
  Int32Array,
  Int32Array,
  Int32Array,
];

/** CRC-32C of `bytes` from `start` to `end`, as an unsigned 32-bit number. */
export function crc32c(bytes: Uint8Array, start = 0, end = bytes.length): number {
  let crc = -1;
  let at = start;
  for (; at + lanes <= end; at += lanes) {
    crc ^= bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
    crc =
      t7[crc & 0xff]! ^
      t6[(crc >>> 8) & 0xff]! ^
      t5[(crc >>> 16) & 0xff]! ^
      t4[crc >>> 24]! ^
      t3[bytes[at + 4]!]! ^
      t2[bytes[at + 5]!]! ^
      t1[bytes[at + 6]!]! ^
      t0[bytes[at + 7]!]!;
  }
  for (; at < end; at++) crc = (crc >>> 8) ^ t0[(crc ^ bytes[at]!) & 0xff]!;
  return ~crc >>> 0;
}
