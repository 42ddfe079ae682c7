/** Decides which containers of a host are failing. The metrics and every command and page take them from here. */
import { groupBy } from '../lib/index.ts';
import { areDifferentWorkloads, isSameComposeService } from './containers/workloads.ts';
import { type DeployedFault, deployedNameOf, isBroken } from './containers/deployed-container.ts';
import { type ContainerExit, hasForeignCheckFault, type HostReport, type ReportedContainer } from './host-report.ts';
import { isFailedExit } from './timeline.ts';

/** The number of crashes within an hour from which they are reported, even if the container runs again. */
const repeatedCrashesMin = 3;
/** How long after the last crash they are reported, in ms. */
const repeatedCrashesMs = 3_600_000;

export interface ContainerFailure {
  /** The short ID. */
  readonly id: string;
  readonly name: string;
  readonly condition: DeployedFault | 'not-registered' | 'crashes-repeatedly';
  /** The names of its services in the catalog. */
  readonly registeredAs: readonly string[];
  /** The same, or else the names that it had or asks for. It is empty for a worker that was not deployed. */
  readonly services: readonly string[];
  /** Set for a task of ECS or Swarm. Unlike its name, it is the same for its replacement. */
  readonly taskTemplate?: string;
  /** Set after a single crash of an ECS or Swarm task, which another host may have replaced. */
  readonly isEndedTask?: true;
}

export const hasCrashedRepeatedly = ({ crashes = 0, at }: ContainerExit, nowMs: number): boolean =>
  crashes >= repeatedCrashesMin && nowMs - at < repeatedCrashesMs;

/**
 * A container is failing if its agent has found a fault that no user has caused, if it has crashed and was neither
 * restarted nor replaced, or if it runs without the service that its definition asks for.
 * @param hasSuccessor The default looks for replacements only on the same host.
 */
export function failuresIn(
  report: Pick<HostReport, 'containers' | 'exits' | 'deployed'>,
  nowMs: number,
  hasSuccessor = successorsIn([report]),
): readonly ContainerFailure[] {
  const { containers, exits, deployed = [] } = report;
  const deployedOf = new Map(deployed.map((record) => [record.id, record]));
  const exitOf = new Map(exits.map((exit) => [exit.id, exit]));
  const failures = new Map<string, ContainerFailure>();
  const add = (
    container: Pick<ReportedContainer, 'id' | 'name' | 'requestedNames' | 'taskTemplate'>,
    condition: ContainerFailure['condition'],
    names: readonly string[] = [],
  ): void => {
    const { id, name, requestedNames = [] } = container;
    const [record, exit, registeredAs] = [deployedOf.get(id), exitOf.get(id), [...new Set(names)]];
    const former = exit?.services ?? (record ? [deployedNameOf(record)] : requestedNames);
    const isEndedTask = exit?.taskTemplate !== undefined && !exit.hasRestarted && !hasCrashedRepeatedly(exit, nowMs);
    const services = registeredAs.length > 0 ? registeredAs : former;
    const taskTemplate = container.taskTemplate ?? exit?.taskTemplate;
    const task = { ...(taskTemplate !== undefined && { taskTemplate }), ...(isEndedTask && { isEndedTask }) };
    failures.set(id, { id, name, condition, registeredAs, services, ...task });
  };

  for (const container of containers) {
    const { id, state, services, skipped, verdict, startError } = container;
    // Only the record in `deployed` takes a release in progress into account.
    const [record, exit] = [deployedOf.get(id), exitOf.get(id)];
    const isReplaced = record === undefined && state !== 'restarting' && exit !== undefined && hasSuccessor(exit);
    if (record?.isReleasing === true || isReplaced || hasForeignCheckFault(container)) continue;
    const { fault } = record ?? verdict ?? {};
    const names = services.map(({ name }) => name);
    if (isBroken({ ...(fault && { fault }) })) add(container, fault!, names);
    else if (startError !== undefined && names.length > 0) add(container, 'start-failed', names);
    else if (state === 'running' && names.length === 0 && skipped.some(({ meant }) => !meant))
      add(container, 'not-registered');
  }
  // A report can have a container only in `deployed`, and a container that has removed itself only in `exits`.
  const listedIds = new Set(containers.map(({ id }) => id));
  for (const record of deployed)
    if (!listedIds.has(record.id) && isBroken(record)) add(record, record.fault!, record.registeredAs);
  const failingNames = new Set([...failures.values()].map(({ name }) => name));
  for (const exit of exits) {
    const { id, container: name, cause, hasRestarted } = exit;
    if (!isFailedExit(cause) || hasRestarted || deployedOf.has(id) || failingNames.has(name)) continue;
    // A newer container is likely to crash too, so it ends only a single failure.
    if (hasCrashedRepeatedly(exit, nowMs)) add({ id, name }, 'crashes-repeatedly');
    else if (!hasSuccessor(exit)) add({ id, name }, cause);
  }
  return [...failures.values()];
}

/**
 * Returns whether each service of an exited container has got a new container since, perhaps on another host. A
 * container of another workload does not count.
 */
export type HasSuccessor = (exit: ContainerExit) => boolean;

/** ECS and Swarm replace a crashed container, and keep the old one for hours. */
export function successorsIn(reports: readonly Pick<HostReport, 'containers'>[]): HasSuccessor {
  const all = reports.flatMap(({ containers }) => containers);
  const byId = new Map(all.map((container) => [container.id, container]));
  const offers = all.flatMap((container) => container.services.map(({ name }) => ({ name, container })));
  const providers = groupBy(offers, ({ name }) => name);
  return (exit) => {
    const { id, services, at, hasRestarted } = exit;
    const listed = byId.get(id);
    // Compose starts a crashed container again, so another replica does not replace it, even if it has started later.
    const isSuccessor = ({ container: other }: (typeof offers)[number]): boolean =>
      Date.parse(other.startedAt) > at &&
      !areDifferentWorkloads(exit, other) &&
      !(listed !== undefined && isSameComposeService(listed, other));
    return !hasRestarted && services.length > 0 && services.every((name) => providers.get(name)?.some(isSuccessor));
  };
}
