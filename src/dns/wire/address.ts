/** Converts between IP addresses and the DNS names that contain them. */
import { isIPv4 } from 'node:net';
import { parseIpBytes } from '../../base/lib/index.ts';

/** Lower-case hex of the bytes, as in `<hex>.addr.<dc>.<domain>`. */
export function addressToHex(bytes: Uint8Array): string {
  let hex = '';
  for (const byte of bytes) hex += byte.toString(16).padStart(2, '0');
  return hex;
}

/**
 * Returns the address for a reverse name, or null if the name is partial or malformed. `labels` are lower case and
 * include `in-addr.arpa` or `ip6.arpa`.
 */
export function addressOfReverseName(labels: readonly string[]): Uint8Array | null {
  const zone = labels.slice(-2).join('.');
  const digits = labels.slice(0, -2).reverse();
  if (zone === 'in-addr.arpa' && digits.length === 4) {
    const text = digits.join('.');
    return isIPv4(text) ? parseIpBytes(text)! : null;
  }
  if (zone === 'ip6.arpa' && digits.length === 32 && digits.every((digit) => /^[0-9a-f]$/.test(digit))) {
    return Uint8Array.from(Buffer.from(digits.join(''), 'hex'));
  }
  return null;
}

/** Returns whether the name is a partial reverse name, such as `10.in-addr.arpa`. */
export function isPartialReverseName(labels: readonly string[]): boolean {
  const zone = labels.slice(-2).join('.');
  return (zone === 'in-addr.arpa' && labels.length < 6) || (zone === 'ip6.arpa' && labels.length < 34);
}
