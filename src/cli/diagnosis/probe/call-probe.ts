/** Makes a call as a program does. `doctor` runs this in a short-lived container that has the caller's network. */
import { sleep } from '../../../base/interfaces/index.ts';
import { dockerResolver, ipFamily } from '../../../base/lib/index.ts';
import { connectMarked, recordFailure, withoutRecordedCalls } from './marked-connection.ts';
import { losesLargePackets } from './packet-size.ts';
import type { Attempt, Endpoint, Lookup, ProbeSystem } from './system.ts';

/** The maximum number of a name's addresses that are dialed, and of hosts whose paths are tested. */
const addressesMax = 8;
/** The maximum number of routes in a result. A container has only a few. */
const routesMax = 32;
export const dnsPort = 53;
/** How often a lookup or a connection is tried, so that one lost packet or a busy host decides nothing. */
const attemptsMax = 3;
/** The pause between two attempts, in ms. */
const pauseMs = 250;
/** No attempt starts after this time, in ms. The resolver and the kernel have then repeated their packets themselves. */
const retryWindowMs = 4_000;

export interface ProbeRequest {
  readonly name: string;
  /** The ports to dial at the name's addresses. */
  readonly ports: readonly number[];
  /** The destinations that are dialed instead if the name gives none. */
  readonly targets: readonly Endpoint[];
  /** The range of the virtual addresses, if the name has no usable instance. */
  readonly refusedRange?: string | undefined;
  /** The IPv4 addresses of the instances' hosts, whose paths are tested with large packets. */
  readonly hosts: readonly string[];
  /** The address of the agent's DNS server for containers. */
  readonly agentResolver: string | undefined;
  /** A name to which the agent responds without forwarding the query. */
  readonly agentName: string;
  /** The names that may be recommended if the call fails. */
  readonly alternatives: readonly string[];
}

interface Call {
  /** It has neither addresses nor an error if the name could not be looked up. */
  readonly lookup: Lookup;
  readonly attempts: readonly Attempt[];
}

export interface ProbeResult extends Call {
  /** The DNS servers to which outside names go, as far as `/etc/resolv.conf` tells. */
  readonly resolvers: readonly string[];
  /** After a failure, the content of `/proc/net/route`. */
  readonly routeTable?: string;
  readonly usesDockerResolver: boolean;
  /** Whether the permissions of `/etc/resolv.conf` deny access to the probe, which does not run as root. */
  readonly isResolvConfDenied: boolean;
  readonly isInHostsFile: boolean;
  /** After a failed lookup, whether the agent's DNS server resolves the name when it is asked directly. */
  readonly isKnownToAgent: boolean;
  readonly isAgentSilent: boolean;
  /** The alternatives that resolve. */
  readonly usableNames: readonly string[];
  readonly hostsWithoutLargePackets: readonly string[];
}

export const isConnected = ({ result }: Attempt): boolean => result === 'connected';
/** Returns whether the other side has responded, but has refused or closed the connection. */
export const isRejected = (attempt: Attempt | undefined): boolean =>
  attempt?.result === 'refused' || attempt?.result === 'closed';
const isResolved = ({ error }: Lookup): boolean => error === undefined;

async function retry<T>(
  { clock }: ProbeSystem,
  tries: number,
  action: () => Promise<T>,
  isDone: (result: T) => boolean,
): Promise<T> {
  const startMs = clock.monotonicMs();
  for (let attempt = 1; ; attempt++) {
    const result = await action();
    if (isDone(result) || attempt === tries || clock.monotonicMs() - startMs > retryWindowMs) return result;
    await sleep(clock, pauseMs);
  }
}

/** A closed connection is not repeated, because a slower close would look like success. */
export const dial = (system: ProbeSystem, endpoint: Endpoint, tries = attemptsMax): Promise<Attempt> =>
  retry(
    system,
    tries,
    () => system.connect(endpoint),
    ({ result }) => result === 'connected' || result === 'closed',
  );

export const dialMarked = (system: ProbeSystem, endpoint: Endpoint): Promise<Attempt> =>
  dial({ ...system, connect: () => connectMarked(system, endpoint) }, endpoint);

/** Looks a name up, and connects to each of its addresses. */
export async function callName(
  system: ProbeSystem,
  name: string,
  ports: readonly number[],
  tries = attemptsMax,
): Promise<Call> {
  const lookup = await retry(system, tries, () => system.resolve(name), isResolved);
  const endpoints = lookup.addresses.slice(0, addressesMax).flatMap((host) => ports.map((port) => ({ host, port })));
  return { lookup, attempts: await Promise.all(endpoints.map((endpoint) => dial(system, endpoint, tries))) };
}

export async function probeCall(ownSystem: ProbeSystem, request: ProbeRequest): Promise<ProbeResult> {
  const system = withoutRecordedCalls(ownSystem, request.refusedRange);
  const { name, ports, targets, agentResolver, agentName, alternatives } = request;
  const hosts = request.hosts.slice(0, addressesMax);
  const [settings, hostsFile = '', first, losses] = await Promise.all([
    system.readFile('/etc/resolv.conf'),
    system.readFile('/etc/hosts'),
    callName(system, name, ports),
    Promise.all(hosts.map((host) => losesLargePackets(system, host))),
  ]);
  const resolvers = resolversIn(settings ?? '');
  const agent = isResolved(first.lookup) || !agentResolver ? undefined : { host: agentResolver, port: dnsPort };
  const isWorking = first.attempts.length > 0 && first.attempts.every(isConnected);
  const [direct, others] = await Promise.all([
    Promise.all(agent === undefined ? [] : [name, agentName].map((each) => system.query(each, agent))),
    Promise.all(isWorking ? [] : alternatives.map((each) => system.query(each))),
  ]);
  const isKnownToAgent = direct[0] !== undefined && isResolved(direct[0]);
  // An agent that was too busy for the lookup may have recovered since.
  const { lookup, attempts } =
    isKnownToAgent && resolvers.includes(agentResolver!) ? await callName(system, name, ports) : first;
  const isReplaced = isResolved(lookup) && attempts.length === 0;
  const made = isReplaced ? await Promise.all(targets.map((target) => dial(system, target))) : attempts;
  return {
    lookup,
    attempts: await Promise.all(made.map((attempt) => recordFailure(system, attempt))),
    routeTable: isWorking
      ? ''
      : ((await system.readFile('/proc/net/route')) ?? '')
          .split('\n', routesMax)
          .map((line) => line.trim())
          .join('\n'),
    resolvers,
    usesDockerResolver: /^nameserver\s+(\S+)/m.exec(settings ?? '')?.[1] === dockerResolver,
    isResolvConfDenied: settings === undefined,
    isInHostsFile: hostsFile.replaceAll(/#.*/g, '').toLowerCase().split(/\s+/).includes(name.toLowerCase()),
    isKnownToAgent,
    isAgentSilent: direct.length > 0 && direct.every(({ error }) => error === 'no response'),
    usableNames: alternatives.filter((_, index) => others[index] !== undefined && isResolved(others[index])),
    hostsWithoutLargePackets: hosts.filter((_, index) => losses[index]),
  };
}

/** On a user-defined network, the file lists Docker's own resolver. Docker 26 and later name its servers in a comment. */
function resolversIn(settings: string): readonly string[] {
  const servers = /^# ExtServers: (.*)/m.exec(settings)?.[1] ?? settings.match(/^nameserver.*/gm)?.join(' ') ?? '';
  return servers.split(/[\s[\]()]/).filter((word) => ipFamily(word) !== 0 && word !== dockerResolver);
}
