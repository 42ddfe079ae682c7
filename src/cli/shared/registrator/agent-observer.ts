/**
 * Asks the agent of a standalone registrator on a bridge for two facts: whether its address is one of this host, and
 * whether its cluster has other hosts. What cannot be observed keeps its last value.
 */
import { isIP } from 'node:net';
import { type AgentClient, UnexpectedResponseError } from '../../../api-client/index.ts';
import { type Member, memberStatus } from '../../../base/model/index.ts';
import { restrictedRangeOf } from '../../../host/address/index.ts';
import { AddressLocator, type Bridge, type Locate, type LocatorDeps } from './address-locator.ts';

/** How long a denied request is not repeated, in ms. The agent logs an error for each one. */
const deniedPauseMs = 60_000;
/** How long another host counts after it was last listed, in ms. A restarted agent lists none until it has joined. */
const rejoinMs = 120_000;
/** The maximum number of members' addresses that are probed in one observation. A host rarely has as many. */
const probedMembersMax = 5;
/** The names under which Docker Desktop, Podman and similar programs reach the machine around their virtual one. */
const ownMachineName = /^(?:host|gateway)\.\w+\.internal$/;
const forbidden = 403;

export interface AgentObserverDeps extends LocatorDeps {
  readonly agent: Pick<AgentClient, 'endpoint' | 'json'>;
  /** Returns the first address of a host name. */
  readonly lookUp: (name: string) => Promise<string>;
}

type ListedMember = Pick<Member, 'Addr' | 'Status'>;

export class AgentObserver {
  readonly #deps: AgentObserverDeps;
  readonly #locator: AddressLocator;
  #ownAddress: string | undefined;
  #otherHost: { readonly address: string; readonly seenMs: number } | undefined;
  #deniedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(deps: AgentObserverDeps) {
    this.#deps = deps;
    this.#locator = new AddressLocator(deps);
  }

  /** The agent's address, if it belongs to this host and means the same on other hosts. */
  get ownAddress(): string | undefined {
    return this.#ownAddress;
  }

  /** An address of the cluster that is on another host. */
  get otherHost(): string | undefined {
    return this.#otherHost?.address;
  }

  /** Whether the token may not read the agent's address. */
  get isDenied(): boolean {
    return this.#deps.clock.monotonicMs() < this.#deniedUntilMs;
  }

  /**
   * @param needsGateway Returns whether the gateway is still in use beside this address of the agent.
   * @throws Error if the agent or Docker does not respond.
   */
  async observe(bridge: Bridge, needsGateway: (own: string) => boolean, signal: AbortSignal): Promise<void> {
    const advertised = await this.#readAdvertised(signal);
    if (advertised !== undefined && advertised === this.#ownAddress && !needsGateway(advertised)) return;
    // A token without `node:read` gets an empty list.
    const members = (await this.#read<readonly ListedMember[]>('/v1/agent/members', signal)) ?? [];
    const locate = await this.#locator.survey(bridge, signal);
    const dialed = await this.#dialedAddress();
    // An address that every host has for its API, as on a dummy interface, is that of no member.
    const isDialedAdvertised = members.length === 0 || members.some(({ Addr }) => Addr === dialed);
    // The last address stays a candidate, because a load balancer may lead to another agent each time.
    const candidates = [advertised ?? (isDialedAdvertised ? dialed : undefined), this.#ownAddress];
    this.#ownAddress = await findOwnAddress(candidates, locate);
    if (this.#ownAddress !== undefined && !needsGateway(this.#ownAddress)) return;
    const isRemote = dialed !== undefined && (await locate(dialed)) === 'other-host';
    this.#updateOtherHost(isRemote ? dialed : await findOtherHost(advertised, members, locate), members);
  }

  /** A failed member may return at any time, so it remains another host. It never becomes one, because it may be gone. */
  #updateOtherHost(found: string | undefined, members: readonly ListedMember[]): void {
    const nowMs = this.#deps.clock.monotonicMs();
    const last = this.#otherHost;
    if (found !== undefined) this.#otherHost = { address: found, seenMs: nowMs };
    if (found !== undefined || last === undefined) return;
    const statuses = members.flatMap(({ Addr, Status }) => (Addr === last.address ? Status : []));
    if (members.length === 0 || statuses.includes(memberStatus.failed)) this.#otherHost = { ...last, seenMs: nowMs };
    else if (statuses.length > 0 || nowMs - last.seenMs >= rejoinMs) this.#otherHost = undefined;
  }

  async #readAdvertised(signal: AbortSignal): Promise<string | undefined> {
    if (this.isDenied) return undefined;
    const self = await this.#read<{ readonly Member?: ListedMember }>('/v1/agent/self', signal);
    if (self === undefined) this.#deniedUntilMs = this.#deps.clock.monotonicMs() + deniedPauseMs;
    return self?.Member?.Addr;
  }

  /** Returns undefined if the token may not read the path. */
  async #read<T>(path: string, signal: AbortSignal): Promise<T | undefined> {
    try {
      return await this.#deps.agent.json<T>('GET', path, { signal });
    } catch (error) {
      if (error instanceof UnexpectedResponseError && error.status === forbidden) return undefined;
      throw error;
    }
  }

  /** Returns the address of the agent's API, unless the way to it is known to stay on this machine. */
  async #dialedAddress(): Promise<string | undefined> {
    const url = URL.parse(this.#deps.agent.endpoint);
    const host = url?.protocol.startsWith('http') === true ? url.hostname.replaceAll(/^\[|\]$/g, '') : undefined;
    if (host === undefined || ownMachineName.test(host)) return undefined;
    return isIP(host) === 0 ? await this.#deps.lookUp(host) : host;
  }
}

async function findOwnAddress(
  candidates: readonly (string | undefined)[],
  locate: Locate,
): Promise<string | undefined> {
  for (const address of candidates) {
    if (address === undefined || isIP(address) === 0 || restrictedRangeOf(address) !== undefined) continue;
    if ((await locate(address)) === 'this-host') return address;
  }
  return undefined;
}

async function findOtherHost(
  advertised: string | undefined,
  members: readonly ListedMember[],
  locate: Locate,
): Promise<string | undefined> {
  const alive = members.flatMap(({ Addr, Status }) => (Status === memberStatus.alive ? Addr : []));
  // The agent's address comes first, so that it is not the one that a firewall makes look like another host.
  const addresses = new Set(advertised === undefined ? alive : [advertised, ...alive]);
  // A single agent may advertise the public address of a NAT router.
  if (addresses.size < 2) return undefined;
  let probes = 0;
  let hasUnknown = false;
  for (const address of addresses) {
    const location = await locate(address);
    // Behind a firewall, this host's own address is unknown too, so only the second one shows another host.
    if (location === 'other-host' || (location === 'unknown' && hasUnknown)) return address;
    hasUnknown ||= location === 'unknown';
    if (location !== 'host-local' && ++probes >= probedMembersMax) break;
  }
  return undefined;
}
