/**
 * Keeps the packets of calls off the default route with policy rules, which outlast the agent and a flush of the
 * firewall. Each network has two rules. The first uses the main table if it has a route for that network. The second
 * applies otherwise: it sends the virtual range to an interface that leads nowhere, and makes a peer's network unreachable.
 */
import type { HostModel } from '../../host-model/index.ts';
import type { Clock, ProblemReporter } from '../../../base/interfaces/index.ts';
import { type Cidr, type IpNumber, messageOf, parseIp } from '../../../base/lib/index.ts';
import type { Member } from '../../../base/model/index.ts';
import type { HostPrograms } from '../host-programs.ts';
import { cidrText } from '../ipv4.ts';
import { reportLimit } from '../limits.ts';
import type { KernelTable } from '../table/kernel-table.ts';
import { actions, Ip } from './ip.ts';
import {
  allowedCallers,
  blocksPeer,
  dedicatedNetworks,
  defaultSuppressedLength,
  isRouted,
  type ProtectedNetwork,
} from './protected-networks.ts';
import { changeCommands, keyOf, pairOf } from './rule-pairs.ts';

/** The interval at which the rules are compared with the kernel's, in ms. A network manager may delete them. */
const repairIntervalMs = 30_000;
/** How long a network without peers keeps its rules, in ms. A restarted agent does not know its peers at once. */
const unusedMsMax = 600_000;
/** The number of protected networks. The kernel compares each routed packet with all rules. */
const networksMax = 256;
/** A tunnel that is restarted returns within this time, in ms. */
const missingGraceMs = 10_000;

export interface RoutingPolicyOptions {
  readonly range: Cidr;
  readonly allowedNetworks: readonly Cidr[];
  readonly nodeAddress: string;
  /** Returns the members of the LAN pool. The list is the same object until one of them changes. */
  readonly members: () => readonly Member[];
  readonly host: HostModel;
  readonly programs: HostPrograms;
  readonly clock: Clock;
  readonly problems: ProblemReporter;
}

export class RoutingPolicy {
  readonly #options: RoutingPolicyOptions;
  readonly #kernel: KernelTable;
  readonly #ip: Ip;
  /** The lists from which the peers were last derived. */
  #sources: readonly unknown[] = [];
  #peers: readonly IpNumber[] = [];
  /** The peers and routes for which the rules were last written. */
  #written: { readonly peers: string; readonly routes: unknown; readonly atMs: number } | undefined;
  /** The networks that have rules, with the time at which each last had a peer. */
  #protected = new Map<string, ProtectedNetwork & { usedAtMs: number }>();
  /** The addresses whose routes decide which networks are protected, and whether each such network has one of them. */
  #examined: { readonly peers: readonly IpNumber[]; readonly usesAllNetworks: boolean } | undefined;
  /** The description of the kernel's routing at the last repair, if that has found nothing to change. */
  #correct: string | undefined;
  #isBlocking = false;
  #hasFailed = false;

  constructor(options: RoutingPolicyOptions, kernel: KernelTable) {
    this.#options = options;
    this.#kernel = kernel;
    this.#ip = new Ip(options.programs);
  }

  /**
   * Must not be called again before it has finished.
   * @param isUsed whether the host has names or container ports. An idle host starts `ip` only after a change.
   */
  async update(isUsed: boolean): Promise<void> {
    const { host, clock, problems } = this.#options;
    // A host that cannot have the table makes no calls by name.
    if (this.#kernel.needsRepair) return;
    const peers = this.#currentPeers();
    const state = {
      peers: peers.map(({ value }) => value).join(),
      routes: host.snapshot.routes,
      atMs: clock.monotonicMs(),
    };
    const last = this.#written;
    const isCurrent = last?.peers === state.peers && last.routes === state.routes;
    const isIdle = !isUsed && !this.#hasFailed && this.#protected.size === 0;
    const isRepairDue = isCurrent && !isIdle && state.atMs - last.atMs >= repairIntervalMs;
    // The main table does not show the return of a route in another one.
    if (isCurrent && !isRepairDue && !this.#isBlocking) return;
    this.#written = state;
    const maySkip = isRepairDue && this.#examined?.usesAllNetworks === true && !this.#isBlocking;
    const description = maySkip ? await this.#ip.describe(this.#examined!.peers) : undefined;
    if (description !== undefined && description === this.#correct) {
      for (const network of this.#protected.values()) network.usedAtMs = state.atMs;
      return;
    }
    this.#correct = undefined;
    try {
      if (!(await this.#write(peers))) this.#correct = description;
      this.#hasFailed = false;
      reportLimit(problems, 'routing', false);
    } catch (error) {
      this.#hasFailed = true;
      reportLimit(problems, 'routing', {
        cause:
          `The agent cannot write its routing rules (${messageOf(error)}). Calls by name work, but their data can take ` +
          'the default route while the firewall is flushed or a private network is missing.',
        remedy: 'Install or upgrade the package iproute2. The kernel needs IP_MULTIPLE_TABLES.',
      });
    }
  }

  /** Returns the addresses of the other hosts that this one calls, or that may call it. */
  #currentPeers(): readonly IpNumber[] {
    const { members, host, nodeAddress } = this.#options;
    const sources = [members(), this.#kernel.addresses, host.snapshot.bridges] as const;
    if (sources.every((source, at) => source === this.#sources[at])) return this.#peers;
    this.#sources = sources;
    return (this.#peers = [...new Set([...sources[0].map(({ Addr }) => Addr), ...sources[1]])]
      .filter((address) => address !== nodeAddress && host.networks.bridgeOf(address) === undefined)
      .sort()
      .flatMap((address) => parseIp(address) ?? [])
      .filter(({ family }) => family === 4));
  }

  /** @returns whether anything had to be changed. */
  async #write(peers: readonly IpNumber[]): Promise<boolean> {
    const { range, nodeAddress } = this.#options;
    const [present, sink] = await Promise.all([this.#ip.rules(), this.#ip.sink()]);
    const failing = new Set(present.filter(({ action }) => action === actions.fail).map(keyOf));
    // An agent with another address has been moved, and may reach its former network in another way.
    const hasMoved = sink?.alias !== undefined && sink.alias !== nodeAddress;
    const inKernel = present.flatMap(({ network, suppressedLength }) =>
      suppressedLength !== undefined && failing.has(cidrText(network)) && !hasMoved
        ? { network, suppressedLength }
        : [],
    );
    const networks = await this.#chooseNetworks(peers, inKernel);
    const pairs = [
      pairOf({ network: range, suppressedLength: defaultSuppressedLength }, actions.sink),
      ...networks.filter((each) => keyOf(each) !== cidrText(range)).map((each) => pairOf(each, actions.fail)),
    ];
    const commands = changeCommands(present, pairs);
    await this.#ip.apply(commands);
    const hasSink = sink?.alias === nodeAddress && sink.networks.join() === cidrText(range);
    if (!hasSink) await this.#ip.writeSink(sink, range, nodeAddress);
    return commands.length > 0 || !hasSink;
  }

  /** A network whose route is missing is known only from the kernel's rules, so deleting them releases it. */
  async #chooseNetworks(
    hosts: readonly IpNumber[],
    inKernel: readonly ProtectedNetwork[],
  ): Promise<readonly ProtectedNetwork[]> {
    const { range, allowedNetworks, host, clock } = this.#options;
    const known = [
      ...host.snapshot.routes.map(({ destination }) => destination),
      ...inKernel.map(({ network }) => network),
    ];
    const peers = [...hosts, ...allowedCallers(allowedNetworks, known)];
    const chosen = await this.#ip.chosenRoutes(peers);
    const bridges = host.snapshot.bridges.map(({ name }) => name);
    const dedicated = dedicatedNetworks({ range, routes: host.snapshot.routes, bridges, chosen });
    const unrouted = inKernel.filter((each) => !isRouted(each, chosen));
    const blocking = unrouted.filter((each) => blocksPeer(each, peers, chosen));

    const nowMs = clock.monotonicMs();
    const unused = unrouted
      .filter((each) => !blocking.includes(each))
      .map((each) => ({ ...each, usedAtMs: this.#protected.get(keyOf(each))?.usedAtMs ?? nowMs }))
      .filter(({ usedAtMs }) => nowMs - usedAtMs < unusedMsMax);
    const used = [...blocking, ...dedicated].map((each) => ({ ...each, usedAtMs: nowMs }));
    this.#protected = new Map([...used, ...unused].slice(0, networksMax).map((each) => [keyOf(each), each]));
    this.#examined = { peers, usesAllNetworks: unused.length === 0 };
    this.#isBlocking = blocking.length > 0;
    this.#report(blocking, used.length);
    return [...this.#protected.values()];
  }

  #report(blocking: readonly ProtectedNetwork[], count: number): void {
    const { problems } = this.#options;
    reportLimit(
      problems,
      'missing-route',
      blocking.length > 0 && {
        cause: `The route to ${blocking.map(keyOf).join(', ')} is missing. Packets to it fail, so that calls take no other network.`,
        remedy:
          'Start the tunnel or interface of that network. If another route has replaced it for good, run ' +
          `"ip rule delete to ${keyOf(blocking[0]!)} unreachable" on the host.`,
        graceMs: missingGraceMs,
      },
    );
    reportLimit(
      problems,
      'protected-networks',
      count > networksMax && {
        cause: `The other hosts are reached through ${count} routes. Only ${networksMax} of them fail while they are missing, instead of taking the default route.`,
        remedy: 'Add an unreachable route with a high metric for the whole private network.',
      },
    );
  }
}
