/** Plans one connection to a private port for each pair of hosts, which shows whether their network carries private calls. */
import { groupBy } from '../../views/index.ts';
import type { Call } from '../calls/calls.ts';
import { groundOfPath, type Path, pathsTo } from '../calls/paths.ts';
import type { PrivatePort } from '../input/hosts.ts';
import type { Placement, Site, Situation } from '../placement.ts';
import { isError } from '../severity.ts';
import type { Step } from './step.ts';

/** The number of a host's private ports that are tried. A program need not listen on each. */
const portsMax = 32;

const privatePortsOf = ({ containers }: Site): readonly PrivatePort[] =>
  containers.flatMap((container) => container.privatePorts);

export function pathChecks(
  situation: Situation,
  placements: readonly Placement[],
  calls: readonly Call[],
): readonly Step[] {
  // The test needs the token, which only the hosts that take part receive.
  const paths = pathsTo(situation, placements, (site) => privatePortsOf(site).length > 0).filter(
    ({ from }) => from.hasAgent,
  );
  const failureOf = (path: Path): 'error' | 'warning' =>
    isError(situation, groundOfPath(path, calls)) ? 'error' : 'warning';
  return [...groupBy(paths, (path) => `${path.from.name} ${failureOf(path)}`).values()].map((all) => [
    'check_paths',
    all[0]!.from.name,
    failureOf(all[0]!),
    ...all.flatMap(({ to }) => [to[0]!.host.name, targetOf(to)]),
  ]);
}

/** Each service's first port comes first, so that one with a range of ports does not displace the others. */
function targetOf(sites: readonly Site[]): string {
  return sites
    .flatMap((site) => privatePortsOf(site).map((port, rank) => ({ ...port, rank })))
    .sort((a, b) => a.rank - b.rank)
    .slice(0, portsMax)
    .map(({ service, address }) => `${service}@${address}`)
    .join(',');
}
