/**
 * Converts between IP address strings and the bytes of A and AAAA records. A catalog address may also be a host name.
 * It gets an address record if it parses as an IP, and a CNAME otherwise.
 */
import { isIPv4, isIPv6, SocketAddress } from 'node:net';
import { recordBody } from './record-data.ts';

/** Returns 4 or 16 bytes, or null if `text` is not an IP address. An IPv4-mapped IPv6 address yields 4 bytes. */
export function parseAddress(text: string): Uint8Array | null {
  if (isIPv4(text)) return Uint8Array.from(text.split('.'), Number);
  if (!isIPv6(text) || text.includes('%')) return null;
  // dns-packet misreads a `::` that replaces a single group. The address is therefore first converted to its canonical
  // form, in which `::` always replaces at least two groups.
  const bytes = recordBody({ type: 'AAAA', data: canonicalIpv6(text) }).data;
  const mapped = bytes[10] === 0xff && bytes[11] === 0xff && bytes.subarray(0, 10).every((byte) => byte === 0);
  return mapped ? bytes.slice(12) : bytes;
}

function canonicalIpv6(ipv6: string): string {
  return new SocketAddress({ address: ipv6, family: 'ipv6' }).address;
}

/** Lower-case hex of the bytes, as in `<hex>.addr.<dc>.<domain>`. */
export function addressToHex(bytes: Uint8Array): string {
  let hex = '';
  for (const byte of bytes) hex += byte.toString(16).padStart(2, '0');
  return hex;
}

/** Formats an address in its canonical form. */
export function addressToText(bytes: Uint8Array): string {
  return bytes.length === 4 ? bytes.join('.') : canonicalIpv6(addressToHex(bytes).replace(/.{4}(?!$)/g, '$&:'));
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
    return isIPv4(text) ? parseAddress(text) : null;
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
