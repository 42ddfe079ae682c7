/** The system's random source. UUIDs and bytes are cryptographically secure, because they become IDs and keys. */
import { randomBytes, randomUUID } from 'node:crypto';
import type { Random } from '../base/interfaces/index.ts';

export class SystemRandom implements Random {
  /** Returns a number that is not cryptographically secure. Use it for jitter and random choices, never for secrets. */
  next(): number {
    return Math.random();
  }

  uuid(): string {
    return randomUUID();
  }

  bytes(length: number): Uint8Array {
    return randomBytes(length);
  }
}
