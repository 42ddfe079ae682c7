/**
 * Parses, formats and classifies IP addresses, so that all components agree on what a text means. As in Consul 1.8, an
 * IPv4-mapped IPv6 address is its IPv4 address, and a two-digit part of an IPv4 address may start with a zero.
 */

export interface IpNumber {
  readonly family: 4 | 6;
  readonly value: bigint;
}

export interface Cidr {
  readonly network: IpNumber;
  readonly prefixLength: number;
}

const ipv4Pattern = /^(?:(?:25[0-5]|2[0-4]\d|1?\d?\d)(?:\.(?!$)|$)){4}$/;
const ipv6GroupCount = 8;
/** The first 12 bytes of an IPv4-mapped IPv6 address. */
const mappedPrefix = [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff];

/** Returns the family of the notation, which is 6 for an IPv4-mapped address, or 0 if the text is not an address. */
export function ipFamily(text: string): 0 | 4 | 6 {
  if (ipv4Pattern.test(text)) return 4;
  return ipv6Bytes(text) === undefined ? 0 : 6;
}

/** Returns the number of bits in an address of this family. */
export function ipBits(family: 4 | 6): number {
  return family === 4 ? 32 : 128;
}

/** Returns the 4 or 16 bytes of an address, or undefined if the text is not an address. */
export function parseIpBytes(text: string): Uint8Array | undefined {
  const bytes = parseIpBytesAsWritten(text);
  return bytes === undefined ? undefined : unmapped(bytes);
}

/** Like `parseIpBytes`, but an IPv4-mapped address keeps its 16 bytes. */
export function parseIpBytesAsWritten(text: string): Uint8Array | undefined {
  return ipv4Pattern.test(text) ? Uint8Array.from(text.split('.'), Number) : ipv6Bytes(text);
}

/** Returns undefined if the text is not an address. */
export function parseIp(text: string): IpNumber | undefined {
  const bytes = parseIpBytes(text);
  return bytes === undefined ? undefined : numberOf(bytes);
}

function ipv6Bytes(text: string): Uint8Array | undefined {
  if (!text.includes(':')) return undefined;
  const halves = withHexadecimalEnd(text)
    .split('::', 3)
    .map((half) => (half === '' ? [] : half.split(':', ipv6GroupCount + 1)));
  const [left = [], right = []] = halves;
  const omitted = ipv6GroupCount - left.length - right.length;
  const hasAllGroups = halves.length === 1 ? omitted === 0 : halves.length === 2 && omitted > 0;
  if (!hasAllGroups) return undefined;
  const groups = [...left, ...Array.from({ length: omitted }, () => '0'), ...right];
  if (!groups.every((group) => /^[\da-f]{1,4}$/i.test(group))) return undefined;
  const values = groups.map((group) => Number.parseInt(group, 16));
  return Uint8Array.from(values.flatMap((value) => [value >> 8, value & 0xff]));
}

/** Rewrites the last 32 bits of an IPv6 address as two groups, if they are in IPv4 notation. */
function withHexadecimalEnd(text: string): string {
  const start = text.lastIndexOf(':') + 1;
  const end = text.slice(start);
  if (!ipv4Pattern.test(end)) return text;
  return text.slice(0, start) + groupsOf(Uint8Array.from(end.split('.'), Number)).join(':');
}

function groupsOf(bytes: Uint8Array): string[] {
  return Array.from({ length: bytes.length / 2 }, (_, at) => (bytes[2 * at]! * 256 + bytes[2 * at + 1]!).toString(16));
}

function unmapped(bytes: Uint8Array): Uint8Array {
  const isMapped = bytes.length === 16 && mappedPrefix.every((byte, at) => bytes[at] === byte);
  return isMapped ? bytes.slice(mappedPrefix.length) : bytes;
}

function numberOf(bytes: Uint8Array): IpNumber {
  return { family: bytes.length === 4 ? 4 : 6, value: bytes.reduce((sum, byte) => (sum << 8n) | BigInt(byte), 0n) };
}

/** Formats 4 or 16 bytes as dotted IPv4, or as IPv6 in the canonical form of RFC 5952. */
export function formatIpBytes(address: Uint8Array): string {
  const bytes = unmapped(address);
  if (bytes.length === 4) return bytes.join('.');
  const text = groupsOf(bytes).join(':');
  const [longestZeros] = [...text.matchAll(/\b0(?::0)+\b/g)].sort((a, b) => b[0].length - a[0].length);
  if (longestZeros === undefined) return text;
  const before = text.slice(0, longestZeros.index).replace(/:$/, '');
  const after = text.slice(longestZeros.index + longestZeros[0].length).replace(/^:/, '');
  return `${before}::${after}`;
}

export function formatIp({ family, value }: IpNumber): string {
  const length = ipBits(family) / 8;
  return formatIpBytes(Uint8Array.from({ length }, (_, at) => Number((value >> BigInt(8 * (length - 1 - at))) & 255n)));
}

/** Converts an address that a dual-stack socket reports for an IPv4 peer to IPv4, and returns other text unchanged. */
export function unmappedAddress(address: string): string {
  return address.replace(/^::ffff:(?=\d+\.)/i, '');
}

/** Returns the first address of the network that contains `ip`. */
export function networkOf(ip: IpNumber, prefixLength: number): IpNumber {
  const hostBits = BigInt(ipBits(ip.family) - prefixLength);
  return { family: ip.family, value: (ip.value >> hostBits) << hostBits };
}

/** Returns undefined if the text is not of the form `address/bits`. */
export function parseCidr(text: string): Cidr | undefined {
  const [, address = '', length] = /^([^/]+)\/(\d{1,3})$/.exec(text) ?? [];
  const bytes = parseIpBytesAsWritten(address);
  const prefixLength = Number(length);
  if (bytes === undefined || prefixLength > bytes.length * 8) return undefined;
  return { network: networkOf(numberOf(bytes), prefixLength), prefixLength };
}

export function cidrContains({ network, prefixLength }: Cidr, ip: IpNumber): boolean {
  return network.family === ip.family && networkOf(ip, prefixLength).value === network.value;
}

/**
 * Returns whether `address` is in a network such as `172.17.0.0/16`. A zone such as `%eth0` is ignored, and a host name
 * is in no network.
 */
export function inNetwork(address: string, network: string): boolean {
  const ip = parseIpWithZone(address);
  const cidr = parseCidr(network);
  return ip !== undefined && cidr !== undefined && cidrContains(cidr, ip);
}

function parseIpWithZone(address: string): IpNumber | undefined {
  return parseIp(address.includes(':') ? address.split('%', 1)[0]! : address);
}

const ranges = {
  /** A connection to one of these addresses reaches the loopback interface. */
  unspecified: ['0.0.0.0/8', '::/128'],
  loopback: ['127.0.0.0/8', '::1/128'],
  'link-local': ['169.254.0.0/16', 'fe80::/10'],
  /** The IPv6 range of the metadata services of AWS. Their IPv4 addresses are link-local. */
  'aws-metadata': ['fd00:ec2::/32'],
  /** Consul's definition, which includes loopback, link-local and documentation addresses. */
  private: [
    '10.0.0.0/8',
    '100.64.0.0/10',
    '127.0.0.0/8',
    '169.254.0.0/16',
    '172.16.0.0/12',
    '192.0.0.0/24',
    '192.0.2.0/24',
    '192.168.0.0/16',
    '::1/128',
    'fe80::/10',
    'fc00::/7',
    'fec0::/10',
    '2001:db8::/32',
  ],
};

type RangeName = keyof typeof ranges;

/** The networks of the ranges that have been used. They are parsed on demand, because most commands need none. */
const parsedRanges: { [Name in RangeName]?: readonly Cidr[] } = {};

function networksOf(name: RangeName): readonly Cidr[] {
  return (parsedRanges[name] ??= ranges[name].map((network) => parseCidr(network)!));
}

/** Returns whether `address` is in one of the named ranges. */
export function inRange(address: string, ...names: readonly RangeName[]): boolean {
  const ip = parseIpWithZone(address);
  return ip !== undefined && names.some((name) => networksOf(name).some((network) => cidrContains(network, ip)));
}

/** Returns whether the text is a loopback address in any notation. Host names such as `localhost` do not count. */
export function isLoopback(address: string): boolean {
  return inRange(address, 'loopback');
}

/** Returns whether the text is empty or a wildcard address in any notation, which is not a valid destination. */
export function isUnspecified(address: string): boolean {
  return address === '' || address === '[::]' || parseIp(address)?.value === 0n;
}

/**
 * Chooses the address to suggest if DNS listens on all addresses. An agent with `registrator.internal` serves the clients
 * on its container network, and need not publish DNS. Returns undefined if the address of the HTTP API is the best guess.
 */
export function internalDnsHost(isInternal: boolean, bindAddress: string): string | undefined {
  return isInternal && !isUnspecified(bindAddress) && !isLoopback(bindAddress) ? bindAddress : undefined;
}
