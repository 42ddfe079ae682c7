/**
 * Writes the nftables commands for the agent's table, and reads the table's JSON listing. Each virtual address has a
 * chain and a counter. The commands contain only numbers, addresses and validated interface names.
 */
import { invariant } from '../lib/index.ts';
import { type Cidr, formatIp, type IpNumber, parseIp } from '../lib/index.ts';
import { isInterfaceName } from '../model/index.ts';
import type { Target } from './targets.ts';

export const table = 'ip portolan';

/** The part of the table that does not depend on a name. */
export interface HostRules {
  readonly range: Cidr;
  /** The parts of the range that are real networks, whose traffic must pass. */
  readonly realNetworks: readonly Cidr[];
  /** The interfaces from which containers may connect. */
  readonly interfaces: readonly string[];
}

/** The targets by virtual address. Null removes an address. */
export type Names = ReadonlyMap<bigint, readonly Target[] | null>;

export const addressText = (value: bigint): string => formatIp({ family: 4, value });
export const cidrText = ({ network, prefixLength }: Cidr): string => `${formatIp(network)}/${prefixLength}`;
const objectName = (address: bigint): string => `to_${addressText(address).replaceAll('.', '_')}`;
const addressOfObject = (name: unknown): IpNumber | undefined =>
  typeof name === 'string' && name.startsWith('to_') ? parseIp(name.slice(3).replaceAll('_', '.')) : undefined;

/**
 * Returns the commands that replace the table with one that has no names. The NAT chains run before Docker's, and the
 * filter chains refuse a connection that was not translated, which would otherwise leave through the default route.
 * @param connections the counters to keep, by address.
 */
export function emptyTable(connections: ReadonlyMap<bigint, number>): string[] {
  const hooks = {
    prerouting: 'nat hook prerouting priority -110',
    output: 'nat hook output priority -110',
    postrouting: 'nat hook postrouting priority 90',
    refuse_forward: 'filter hook forward priority -10',
    refuse_output: 'filter hook output priority -10',
  };
  return [
    // Deleting a table that does not exist is an error.
    ...['add', 'delete', 'add'].map((verb) => `${verb} table ${table}`),
    `add map ${table} services { type ipv4_addr : verdict; }`,
    `add set ${table} containers { type ifname; }`,
    `add chain ${table} refuse`,
    ...Object.entries(hooks).map(([chain, hook]) => `add chain ${table} ${chain} { type ${hook}; }`),
    `add rule ${table} prerouting iifname @containers ip daddr vmap @services`,
    `add rule ${table} output ip daddr vmap @services`,
    ...[...connections].map(
      ([address, count]) => `add counter ${table} ${objectName(address)} { packets ${count} bytes 0 }`,
    ),
  ];
}

export function hostCommands({ range, realNetworks, interfaces }: HostRules): string[] {
  invariant(interfaces.every(isInterfaceName), 'an interface name was not validated');
  const inRange = `ip daddr ${cidrText(range)}`;
  return [
    `flush set ${table} containers`,
    ...interfaces.map((name) => `add element ${table} containers { "${name}" }`),
    // Responses must return through this host. Random source ports avoid collisions between concurrent connections.
    ...replaceChain('postrouting', [`ct status dnat ct original ${inRange} masquerade fully-random`]),
    ...replaceChain('refuse_forward', [`${inRange} goto refuse`]),
    ...replaceChain('refuse_output', [`${inRange} goto refuse`]),
    ...replaceChain('refuse', [
      ...realNetworks.map((network) => `ip daddr ${cidrText(network)} return`),
      'meta l4proto tcp reject with tcp reset',
      'reject',
    ]),
  ];
}

export function nameCommands(names: Names): string[] {
  return [...names].flatMap(([address, targets]) => {
    const name = objectName(address);
    const element = `element ${table} services { ${addressText(address)} : goto ${name} }`;
    const created = [`add counter ${table} ${name}`, `add chain ${table} ${name}`, `add ${element}`];
    if (targets !== null) return [...created, ...replaceChain(name, [`counter name "${name}"`, ...dnatRules(targets)])];
    const deleted = [`delete chain ${table} ${name}`, `delete counter ${table} ${name}`];
    return [
      ...created,
      `delete element ${table} services { ${addressText(address)} }`,
      ...replaceChain(name, []),
      ...deleted,
    ];
  });
}

/**
 * Marks the table's content with a chain that has a unique name and one rule. The agent thereby notices that a firewall
 * has flushed the table or restored an older copy, and a batch fails instead of changing such a table.
 */
export function revisionCommands(revision: string, previous: string | undefined): string[] {
  return [
    ...(previous === undefined ? [] : [`flush chain ${table} ${previous}`, `delete chain ${table} ${previous}`]),
    `add chain ${table} ${revision}`,
    `add rule ${table} ${revision} return`,
  ];
}

/**
 * Each rule takes its share of the connections that the earlier rules have left. The choice is random, because a round
 * robin would start at the first target again whenever the chain is replaced.
 */
function dnatRules(targets: readonly Target[]): string[] {
  let remaining = targets.reduce((sum, { weight }) => sum + weight, 0);
  return targets.map(({ ip, port, weight }) => {
    const rule = `meta l4proto tcp numgen random mod ${remaining} < ${weight} dnat to ${formatIp(ip)}:${port}`;
    remaining -= weight;
    return rule;
  });
}

function replaceChain(chain: string, rules: readonly string[]): string[] {
  return [`flush chain ${table} ${chain}`, ...rules.map((rule) => `add rule ${table} ${chain} ${rule}`)];
}

interface Statement {
  readonly match?: { readonly op: string; readonly right: unknown };
  readonly dnat?: { readonly addr: string; readonly port: number };
}

interface ListedObject {
  readonly rule?: { readonly chain: string; readonly expr: readonly Statement[] };
  readonly counter?: { readonly name: string; readonly packets: number };
  readonly set?: { readonly name: string; readonly elem?: readonly string[] };
}

export interface Listing {
  readonly targets: ReadonlyMap<bigint, readonly Target[]>;
  readonly connections: ReadonlyMap<bigint, number>;
  readonly interfaces: readonly string[];
}

/** Parses the output of `nft -j list table` or `nft -j list counters`. @throws SyntaxError */
export function parseListing(json: string): Listing {
  const { nftables } = JSON.parse(json) as { readonly nftables: readonly ListedObject[] };
  const targets = new Map<bigint, Target[]>();
  const connections = new Map<bigint, number>();
  let interfaces: readonly string[] = [];
  for (const { rule, counter, set } of nftables) {
    const address = addressOfObject(rule?.chain ?? counter?.name)?.value;
    if (set?.name === 'containers') interfaces = (set.elem ?? []).filter(isInterfaceName);
    if (address === undefined) continue;
    if (counter !== undefined) connections.set(address, counter.packets);
    const { addr = '', port } = rule?.expr.find(({ dnat }) => dnat !== undefined)?.dnat ?? {};
    const weight = rule?.expr.find(({ match }) => match?.op === '<')?.match?.right;
    const ip = parseIp(addr);
    if (ip === undefined || typeof port !== 'number' || typeof weight !== 'number') continue;
    targets.set(address, [...(targets.get(address) ?? []), { ip, port, weight }]);
  }
  return { targets, connections, interfaces };
}
