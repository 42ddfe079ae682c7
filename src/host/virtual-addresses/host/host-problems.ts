/** Reports what keeps this host's networks and containers from using calls by name. */
import type { HostSnapshot } from '../../host-model/index.ts';
import type { ProblemReporter } from '../../../base/interfaces/index.ts';
import type { Cidr } from '../../../base/lib/index.ts';
import { cidrText } from '../ipv4.ts';
import { reportLimit } from '../limits.ts';
import type { FilterState } from './docker-filter.ts';
import type { HostPart } from './host-part.ts';

/** An engine that is starting needs up to this long to respond, in ms. */
const unknownNetworkGraceMs = 30_000;
/** Docker turns forwarding on within this time after it has created its bridge, in ms. */
const forwardingGraceMs = 2000;
/** Docker creates its chains within this time after a reload of the firewall, in ms. */
const filterGraceMs = 10_000;

const missingPart = {
  cause: 'The kernel lacks a part of the table',
  remedy: 'Use a kernel with NFT_FIB_IPV4 and NF_CONNTRACK_LABELS, and restart the agent.',
};

export interface HostProblemsOptions {
  readonly range: Cidr;
  readonly problems: ProblemReporter;
  readonly readFile: (path: string) => Promise<string | undefined>;
}

export function reportNetworks(
  { range, problems }: HostProblemsOptions,
  { bridges }: HostSnapshot,
  part: HostPart,
): void {
  const overlapping = part.realNetworks.map(({ destination, device }) => `${cidrText(destination)} on ${device}`);
  reportLimit(
    problems,
    'range',
    overlapping.length > 0 && {
      cause: `The range ${cidrText(range)} overlaps the route to ${overlapping.join(', ')}. New names get no address there.`,
      remedy: 'Set virtual_addresses.range to a network that this host does not use, and restart the agent.',
    },
  );
  const unknown = bridges.filter(({ isInternal }) => isInternal === undefined);
  reportLimit(
    problems,
    'networks',
    unknown.length > 0 && {
      cause: `Docker has not told whether the network of ${unknown.map(({ name }) => name).join(', ')} is internal, so its containers cannot use virtual addresses.`,
      remedy: 'Let the agent list Docker networks, or list the interface in container_interfaces.',
      graceMs: unknownNetworkGraceMs,
    },
  );
}

/** A published port that Docker's proxy serves still works, so it is no problem. */
export function reportPorts({ problems }: HostProblemsOptions, { passage, fault }: FilterState, part: HostPart): void {
  const idsOf = (isPublished: boolean): string =>
    [...part.paths.values()]
      .filter(({ kind, port }) => kind === 'none' && (port.publishedOn !== undefined) === isPublished)
      .map(({ port }) => port.serviceId)
      .join(', ');
  const { cause, remedy } = fault ?? missingPart;
  const reportOf = (text: string) => ({ cause: text, remedy, graceMs: filterGraceMs });
  reportLimit(problems, 'docker-rules', passage !== 'closed' && fault !== undefined && reportOf(`${cause}.`));
  reportLimit(
    problems,
    'docker-filter',
    idsOf(false) !== '' && reportOf(`${cause}, so these unpublished ports refuse connections: ${idsOf(false)}.`),
  );
  reportLimit(
    problems,
    'userland-proxy',
    idsOf(true) !== '' &&
      reportOf(`${cause}, and there is no userland proxy. This host's own calls leave out ${idsOf(true)}.`),
  );
}

/** `ip_forward` sets the flag of every interface, so one bridge stands for all. */
export async function checkForwarding({ readFile, problems }: HostProblemsOptions, bridge?: string): Promise<void> {
  const flag = bridge === undefined ? undefined : await readFile(`/proc/sys/net/ipv4/conf/${bridge}/forwarding`);
  if (flag?.trim() !== '0') return problems.clear('ip_forwarding_disabled');
  problems.raise({
    code: 'ip_forwarding_disabled',
    cause: `The kernel forwards no packets of ${bridge}, so this host's containers can neither call other hosts nor be called from them.`,
    remedy:
      'Run "sysctl -w net.ipv4.ip_forward=1" on the host, and remove any setting in /etc/sysctl.d that turns it off.',
    graceMs: forwardingGraceMs,
  });
}
