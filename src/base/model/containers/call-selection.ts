/** The rules by which a name and a dialed port select instances. The kernel's table and `doctor` both follow them. */
import { groupBy } from '../../lib/index.ts';
import { readServiceMeta } from './service-meta.ts';

/** A virtual name. Its parts are in lower case. */
interface Name {
  readonly service: string;
  /** The tag that instances must have, or "". */
  readonly tag: string;
  /** For a short name, the Compose project to which the instances must belong. */
  readonly project?: string | undefined;
}

interface Instance {
  readonly Node: { readonly Node: string };
  readonly Service: {
    readonly Service: string;
    readonly Tags?: readonly string[] | null;
    readonly Meta?: Readonly<Record<string, string>> | null;
  };
}

export interface PortRule {
  /** The TCP port in the container, or 0 if it is unknown. */
  readonly containerPort: number;
  /** Whether only a call to that port may reach the instance, because its container has or may have others. */
  readonly needsItsPort: boolean;
}

/** A call to a port in `byPort` goes to that list, even if it is empty. A call to any other port goes to `anyPort`. */
interface PortRoutes<T> {
  readonly byPort: ReadonlyMap<number, readonly T[]>;
  readonly anyPort: readonly T[];
}

/** Returns the name without its suffix if the registrator may have named the service after a port, as in `queue-5672`. */
export const baseNameOf = (service: string): string | undefined => /^(.+)-[1-9]\d{0,4}$/.exec(service)?.[1];

/** Returns whether a service has the name, with or without a port suffix. Its metadata is not examined. */
export function mayBelongTo(name: string, service: string): boolean {
  return [service, baseNameOf(service)].some((each) => each?.toLowerCase() === name.toLowerCase());
}

/** Returns whether an instance belongs to the name. Its service is the name's own, or that with a port suffix. */
export function belongsTo({ service, tag, project }: Name, { Service }: Pick<Instance, 'Service'>): boolean {
  const meta = readServiceMeta(Service.Meta);
  const registered = Service.Service.toLowerCase();
  const isSuffixed = meta.baseName?.toLowerCase() === service && registered === `${service}-${tcpPortOf(meta)}`;
  if (registered !== service && !isSuffixed) return false;
  if (tag !== '' && Service.Tags?.some((each) => each.toLowerCase() === tag) !== true) return false;
  return project === undefined || (meta.project?.toLowerCase() === project && meta.shortName !== undefined);
}

/** Returns the rule of each instance. @param instances all instances of the name, healthy or not. */
export function portRulesOf(
  name: Pick<Name, 'service' | 'project'>,
  instances: readonly Instance[],
): readonly PortRule[] {
  const portsByContainer = new Map<string, Set<number>>();
  const read = instances.map(({ Node, Service }) => {
    const meta = readServiceMeta(Service.Meta);
    const [containerPort, container] = [tcpPortOf(meta), `${Node.Node} ${meta.container}`];
    const ports = portsByContainer.get(container) ?? new Set<number>();
    if (containerPort > 0) portsByContainer.set(container, ports.add(containerPort));
    const isSuffixed = Service.Service.toLowerCase() !== name.service;
    // On one host, the short name leads to every port of the container, including those that nothing declares.
    return { containerPort, ports, mayHaveOthers: isSuffixed || (meta.isDerived && name.project !== undefined) };
  });
  return read.map(({ containerPort, ports, mayHaveOthers }) => ({
    containerPort,
    needsItsPort: containerPort > 0 && (mayHaveOthers || ports.size > 1),
  }));
}

/**
 * @param choose returns those of one port's candidates that get calls.
 * @returns the routes, and what `choose` has returned for each port.
 */
export function routesByPort<C extends PortRule, T extends C>(
  candidates: readonly C[],
  choose: (group: readonly C[]) => readonly T[],
  isLastResort: (chosen: T) => boolean,
): PortRoutes<T> & { readonly groups: readonly (readonly T[])[] } {
  const ports = new Set(candidates.map(({ containerPort }) => containerPort).filter((port) => port > 0));
  const selectsByPort = ports.size > 1 || candidates.some(({ needsItsPort }) => needsItsPort);
  const candidatesByPort = groupBy(candidates, ({ containerPort }) => (selectsByPort ? containerPort : 0));
  const byPort = new Map<number, readonly T[]>();
  const groups = [...candidatesByPort].map(([port, group]) => {
    const chosen = choose(group);
    // A container with one port accepts any port. Its own number selects it only while it can serve.
    if (port > 0 && (chosen.length > 0 || group.some(({ needsItsPort }) => needsItsPort))) byPort.set(port, chosen);
    return chosen;
  });
  const acceptsAnyPort = groups.flat().filter(({ needsItsPort }) => !needsItsPort);
  const healthy = acceptsAnyPort.filter((each) => !isLastResort(each));
  return { byPort, anyPort: healthy.length > 0 ? healthy : acceptsAnyPort, groups };
}

/** Returns where a call to the port goes. The call is refused if the list is empty. */
export const routeOf = <T>({ byPort, anyPort }: PortRoutes<T>, port: number): readonly T[] =>
  byPort.get(port) ?? anyPort;

const tcpPortOf = ({ containerPort, protocol }: ReturnType<typeof readServiceMeta>): number =>
  protocol === 'tcp' ? containerPort : 0;
