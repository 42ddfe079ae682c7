import type { Variable } from '../labels/parse.ts';
import { servicesMax } from '../limits.ts';
import { type ContainerPort, isAmong, parsePortList, sortPorts, textOfPorts } from './container-port.ts';
import { byLabel, type Skipped } from './decisions.ts';
/**
 * `SERVICE_PORT`: the port that a container's owner knows and the engine does not. What the engine publishes is a fact;
 * what an image exposes is a guess, which a better word rules out. A label of that name is meant for us. An environment
 * variable may be the program's own (often the port of somebody else's service), so where an exposed port is as good, it
 * decides nothing.
 */
import { type Candidate, hostPortsOf, type Reach } from './service-candidate.ts';

/** One more than can be registered, so that the note about the limit appears. */
const declaredMax = servicesMax + 1;

/** What the user says about ports. */
export interface PortWishes {
  /** `SERVICE_PORT`. */
  readonly declared: Variable | undefined;
  /** Whether container addresses are registered. */
  readonly internal: boolean;
  /** Whether somebody gives an address for what the engine knows none of. */
  readonly hasAddress: boolean;
  /** Whether a variable is about this very port. */
  readonly isNamed: (port: ContainerPort) => boolean;
}

export interface Choice {
  /** In order of port and protocol. */
  readonly candidates: readonly Candidate[];
  /** Exposed ports that a better word rules out. */
  readonly passedOver: readonly Skipped[];
  /** How many of those count for names, which had their port as suffix because of them. */
  readonly counted: number;
  readonly notes: readonly string[];
}

/**
 * Decides between the ports found and those that `SERVICE_PORT` names.
 * @param isPublished whether the port was published for this very container.
 */
export function chooseDeclared(
  found: readonly Candidate[],
  { declared, internal, hasAddress, isNamed }: PortWishes,
  reachOf: (port: ContainerPort) => Reach,
  isPublished: (port: ContainerPort) => boolean,
): Choice {
  const unchanged = (...notes: string[]): Choice => ({ candidates: found, passedOver: [], counted: 0, notes });
  if (declared === undefined) return unchanged();
  const { source, name, value } = declared;
  const wanted = sortPorts(parsePortList(value.split(','), declaredMax));
  if (wanted.length === 0) {
    // "0" asks for a service without a port, which is another matter when there are ports.
    if (value.trim() === '0' && found.length === 0) return unchanged();
    return unchanged(`${source}: "${value}" is no port; write the container's port, such as 8080 or 53/udp`);
  }
  const isReached = ({ reach }: Candidate): boolean => reach.kind !== 'unpublished' || internal;
  const asked = wanted.map((port): Candidate => {
    const reach = reachOf(port);
    const given = reach.kind === 'unpublished' && hasAddress;
    return { ...port, reach: given ? { ...reach, kind: 'elsewhere' } : reach, saidBy: declared };
  });
  const isFound = isAmong(found);
  // People mix up the host's port and the container's, and mean the same.
  const hostPorts = new Set(found.flatMap(({ reach }) => hostPortsOf(reach)));
  const isAdditional = (port: ContainerPort): boolean => !isFound(port) && !hostPorts.has(port.port);
  const additional = textOfPorts(asked.filter(isAdditional));
  const reached = found.filter(isReached);
  if (found.some(isPublished) || (reached.length > 0 && !asked.some(isReached))) {
    if (additional === '') return unchanged();
    return unchanged(`${source}: ${additional} is not published; registered is what is (${textOfPorts(reached)})`);
  }
  if (!asked.some(isReached)) return { ...unchanged(), candidates: sortPorts([...asked, ...found]) };
  const isOnHost = asked.some(({ reach }) => reach.kind === 'host');
  if (source.startsWith('env ') && reached.length > 0 && (additional === '' || !isOnHost)) {
    if (additional === '') return unchanged();
    return unchanged(
      `${source} may be the program's own, so ${textOfPorts(reached)} is registered; ${additional} needs a label ${name}`,
    );
  }
  const candidates = sortPorts([...asked.filter(isReached), ...found.filter(isNamed)]);
  const isChosen = isAmong(candidates);
  const rest = found.filter((port) => !isChosen(port));
  return {
    candidates,
    passedOver: rest.map(({ text, port }) => ({
      port: text,
      reason: `${source} names another port`,
      hint: `name both: ${name}=${value},${port}`,
      set: [byLabel(name, `${value},${port}`)],
      meant: true,
    })),
    counted: additional === '' ? rest.length : 0,
    notes: [],
  };
}
