/** Reads and writes the agent's policy rules, its routing table and its interface with `ip`. */
import { type Cidr, formatIp, type IpNumber, parseCidr } from '../../../base/lib/index.ts';
import type { HostPrograms, ProgramError } from '../host-programs.ts';
import { cidrText } from '../ipv4.ts';
import type { Route } from './protected-networks.ts';

/**
 * A bridge without ports and addresses, to which the virtual range is routed. An unreachable route would not do, because
 * the host's programs need a route before their packets are translated. Unlike `dummy`, every Docker host has this type.
 */
const sinkInterface = 'portolan0';
/** The table with that route. Address detection and the search for real networks read only the main table. */
const routingTable = '8500';
/** The number that marks the agent's rules. No routing daemon has registered it. */
const protocol = '85';
/** The last priority before the main table, so that the host's own policy rules apply first. */
const priority = '32765';

/** What happens to a packet that matches a rule. */
export const actions = {
  sink: `lookup ${routingTable}`,
  fail: 'unreachable',
  useMainTable: (suppressedLength: number): string => `lookup main suppress_prefixlength ${suppressedLength}`,
} as const;

export interface PolicyRule {
  readonly network: Cidr;
  readonly action: string;
}

export interface Sink {
  /** The address of the agent that has written the rules. */
  readonly alias: string | undefined;
  /** The networks that are routed to the interface. */
  readonly networks: readonly string[];
}

interface ListedRule {
  readonly dst?: string;
  readonly dstlen?: number;
  readonly table?: string;
  readonly suppress_prefixlen?: number;
  readonly protocol?: string;
}

interface ListedRoute {
  /** It is absent from a unicast route. */
  readonly type?: string;
  readonly dst: string;
  readonly dev?: string;
  readonly nexthops?: readonly { readonly dev?: string }[];
}

export const ruleCommand = (verb: 'add' | 'delete', { network, action }: PolicyRule): string =>
  `rule ${verb} priority ${priority} protocol ${protocol} to ${cidrText(network)} ${action}`;

const routeLookup = (address: IpNumber): string => `route get fibmatch ${formatIp(address)}`;

/** `ip` omits the prefix length of a single address. */
function networkOf(text: string): Cidr {
  return parseCidr(text === 'default' ? '0.0.0.0/0' : text.includes('/') ? text : `${text}/32`)!;
}

export class Ip {
  readonly #programs: HostPrograms;

  constructor(programs: HostPrograms) {
    this.#programs = programs;
  }

  /** Runs the commands until one fails. @throws ProgramError */
  async apply(commands: readonly string[]): Promise<void> {
    if (commands.length > 0) await this.#programs.run(['ip', '-batch', '-'], `${commands.join('\n')}\n`);
  }

  /** Returns the agent's rules in the order in which they apply. @throws Error */
  async rules(): Promise<readonly (PolicyRule & { readonly suppressedLength: number | undefined })[]> {
    const listed = await this.#list<ListedRule>('rule', 'show');
    return listed.flatMap(({ dst, dstlen = 32, table, suppress_prefixlen: suppressedLength, protocol: owner }) => {
      if (owner !== protocol || dst === undefined) return [];
      const lastAction = table === undefined ? actions.fail : actions.sink;
      const action = suppressedLength === undefined ? lastAction : actions.useMainTable(suppressedLength);
      return { network: networkOf(`${dst}/${dstlen}`), action, suppressedLength };
    });
  }

  /** Returns undefined if the interface does not exist. */
  async sink(): Promise<Sink | undefined> {
    const [link] = await this.#list<{ readonly ifalias?: string }>('link', 'show', sinkInterface).catch(() => []);
    if (link === undefined) return undefined;
    // Listing a table fails until it has had a route.
    const routes = await this.#list<ListedRoute>('route', 'show', 'table', routingTable).catch(() => []);
    return { alias: link.ifalias, networks: routes.map(({ dst }) => cidrText(networkOf(dst))) };
  }

  /** Creates the interface unless it exists, and routes only the range to it. @throws ProgramError */
  async writeSink(present: Sink | undefined, range: Cidr, alias: string): Promise<void> {
    if (present === undefined) {
      await this.apply([`link add ${sinkInterface} type bridge`]);
      // This prevents an IPv6 link-local address. It fails on a kernel without IPv6.
      await this.apply([`link set ${sinkInterface} addrgenmode none`]).catch(() => undefined);
    }
    const outdated = present?.networks.filter((network) => network !== cidrText(range)) ?? [];
    await this.apply([
      `link set ${sinkInterface} up alias ${alias}`,
      `route replace ${cidrText(range)} dev ${sinkInterface} table ${routingTable} protocol ${protocol}`,
      ...outdated.map((network) => `route delete ${network} table ${routingTable}`),
    ]);
  }

  /** Returns the distinct routes that the kernel chooses for the addresses of other hosts. @throws Error */
  async chosenRoutes(addresses: readonly IpNumber[]): Promise<readonly Route[]> {
    if (addresses.length === 0) return [];
    const batch = addresses.map((address) => `${routeLookup(address)}\n`).join('');
    // An address without a route makes `ip` fail after it has printed the other routes.
    const output = await this.#programs
      .read(['ip', '-json', '-force', '-batch', '-'], batch)
      .catch((error: ProgramError) => error.output);
    return [...new Set(output.split('\n'))]
      .flatMap((line) => (line.startsWith('[{') ? (JSON.parse(line) as readonly ListedRoute[]) : []))
      .flatMap(({ type, dst, dev, nexthops }) => {
        const device = dev ?? nexthops?.[0]?.dev;
        return type === undefined && device !== undefined ? { device, destination: networkOf(dst) } : [];
      });
  }

  /** Returns a text that changes with the rules, the interface and the routes to the addresses. It needs one run of `ip`. */
  describe(addresses: readonly IpNumber[]): Promise<string | undefined> {
    const listings = ['rule show', `link show ${sinkInterface}`, `route show table ${routingTable}`];
    const batch = [...listings, ...addresses.map(routeLookup)].map((command) => `${command}\n`).join('');
    return this.#programs.read(['ip', '-json', '-Numeric', '-batch', '-'], batch).catch(() => undefined);
  }

  /** Succeeds if there is nothing to remove. The route is deleted with its interface. @throws Error */
  async remove(): Promise<void> {
    const hasSink = (await this.sink()) !== undefined;
    // A host without `ip` or without policy routing has got neither the interface nor a rule.
    const rules = await (hasSink ? this.rules() : this.rules().catch(() => []));
    const link = hasSink ? [`link delete ${sinkInterface}`] : [];
    await this.apply([...rules.toReversed().map((rule) => ruleCommand('delete', rule)), ...link]);
  }

  async #list<T>(...command: readonly string[]): Promise<readonly T[]> {
    const argv = ['ip', '-json', '-Numeric', ...command];
    // Only a run that includes the standard error tells why the command fails.
    return JSON.parse(await this.#programs.read(argv).catch(() => this.#programs.run(argv))) as readonly T[];
  }
}
