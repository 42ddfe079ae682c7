/**
 * Computes BLAKE2b-256, the content hash of ACL objects and intentions. It uses a library, because Node's OpenSSL only
 * provides BLAKE2b-512, and BLAKE2b-256 is a different function, not a truncation of it.
 */
import { blake2b } from '@noble/hashes/blake2.js';

const hashBytes = 32;

/** BLAKE2b-256 without a key. */
export function blake2b256(input: Uint8Array): Uint8Array {
  return blake2b(input, { dkLen: hashBytes });
}
