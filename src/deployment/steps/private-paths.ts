/** Plans one connection to a private port for each pair of hosts, which shows whether their network carries private calls. */
import { memoize } from '../../base/lib/index.ts';
import type { Call } from '../decisions/calls/calls.ts';
import { certaintyOfPath } from '../decisions/calls/certainty.ts';
import { sharesNetwork } from '../decisions/calls/networks.ts';
import { type Path, pathsTo } from '../decisions/calls/paths.ts';
import type { Placement } from '../decisions/placement/placement.ts';
import { onActiveHosts, isStartedOrCreated, type ServiceOnHost } from '../decisions/placement/service-on-host.ts';
import { isError } from '../decisions/severity.ts';
import { agentImageOf, type PrivatePort } from '../input/hosts.ts';
import type { Situation } from '../input/situation.ts';
import type { Step } from '../script/step.ts';

/** The number of a host's private ports that are tried. A program need not listen on each. */
const portsMax = 32;

const privatePortsOf = memoize(({ containers }: ServiceOnHost): readonly PrivatePort[] =>
  containers.flatMap((container) => container.privatePorts),
);

export function pathChecks(
  situation: Situation,
  placements: readonly Placement[],
  calls: readonly Call[],
): readonly Step[] {
  // The test needs the token, which only the hosts that take part receive.
  const paths = pathsTo(situation, placements, (serviceOnHost) => privatePortsOf(serviceOnHost).length > 0).filter(
    ({ from }) => from.hasAgent,
  );
  const failureOf = (path: Path): 'error' | 'warning' =>
    isError(situation, certaintyOfPath(path, calls)) ? 'error' : 'warning';
  return [...Map.groupBy(paths, (path) => `${path.from.name} ${failureOf(path)}`).values()].map((all) => [
    'check_paths',
    all[0]!.from.name,
    failureOf(all[0]!),
    ...all.flatMap((path) => [path.to[0]!.host.name, targetOf(path.to), namedCallOf(situation, path)]),
  ]);
}

/** Each service's first port comes first, so that one with a range of ports does not displace the others. */
const targetOf = memoize((onHosts: readonly ServiceOnHost[]): string =>
  onHosts
    .flatMap((serviceOnHost) => privatePortsOf(serviceOnHost).map((port, rank) => ({ ...port, rank })))
    .sort((a, b) => a.rank - b.rank)
    .slice(0, portsMax)
    .map(({ service, address }) => `${service}@${address}`)
    .join(','),
);

/** Returns a container's calls that can take only this path. One of them outweighs a failure of the host's own connection. */
function namedCallOf(situation: Situation, { from, callers, to }: Path): string {
  const single = to.filter(({ service }) => onActiveHosts(situation, service).length === 1);
  for (const { service } of callers.filter(isStartedOrCreated)) {
    const targets = single
      .filter((serviceOnHost) => sharesNetwork(service, serviceOnHost.service, situation.project.services))
      .flatMap((serviceOnHost) =>
        privatePortsOf(serviceOnHost).map(({ port }) => `${serviceOnHost.service.name}:${port}`),
      );
    if (targets.length > 0) return [service.name, agentImageOf(from), ...targets.slice(0, portsMax)].join(' ');
  }
  return '';
}
