/** Finds the containers that would start on data to which another one writes, as with a second replica or after a rename. */
import { recover } from '../../decisions/actions/leftovers.ts';
import { predecessorsOf } from '../../decisions/actions/removal.ts';
import { leavingFrom, type Placement, placementOf, targetsOn } from '../../decisions/placement/placement.ts';
import { isStartedOrCreated, locateOnHost, type ServiceOnHost } from '../../decisions/placement/service-on-host.ts';
import { hasUnknownCommand, runningStoreOf, type StoreEvidence } from '../../decisions/stores/recognition.ts';
import type { Container } from '../../input/hosts.ts';
import { containersMounting } from '../../input/lookups.ts';
import { type Mount, restartPolicyOf } from '../../input/project.ts';
import type { Situation } from '../../input/situation.ts';
import { removalCommand } from '../commands.ts';
import { certainRisk, newRisk, type Risk, riskOf } from './risk.ts';
import { taskRisksOf } from './task-checks.ts';
import {
  describeGuess,
  describeRisk,
  isRunningOn,
  ownWritersOf,
  runsSameStore,
  storeDataOf,
  type Writer,
  writersOf,
} from './writers.ts';

const adviceFor = (serviceOnHost: ServiceOnHost, store: StoreEvidence): string =>
  store.isGuess
    ? describeGuess(serviceOnHost, store)
    : 'Two servers corrupt the data of a store, so give each its own volume.';

export function* writerRisksOf(
  situation: Situation,
  { service, targets }: Placement,
  all: readonly Placement[],
): Iterable<Risk> {
  const isTask = situation.request.isTask === true;
  for (const serviceOnHost of service.isJob ? [] : targets) {
    const store = runningStoreOf(situation.project, serviceOnHost);
    const renamed = isStartedOrCreated(serviceOnHost)
      ? []
      : [...formerWritersOf(situation, serviceOnHost, all, isTask ? undefined : store)];
    yield* renamed;
    if (store === undefined) continue;
    if (isTask) {
      yield* taskRisksOf(situation, serviceOnHost, store);
      continue;
    }
    yield* declaredWritersOf(situation, serviceOnHost, all, store);
    yield* oneOffWritersOf(serviceOnHost);
    if (renamed.length === 0) yield* unplannedWritersOf(situation, serviceOnHost, store);
  }
}

/** The containers of a renamed service or project keep running under their former names. */
function* formerWritersOf(
  situation: Situation,
  serviceOnHost: ServiceOnHost,
  all: readonly Placement[],
  store: StoreEvidence | undefined,
): Iterable<Risk> {
  const { project } = situation;
  const stoppedFirst = predecessorsOf(serviceOnHost, leavingFrom(all, serviceOnHost.host)).map(
    (each) => each.service.name,
  );
  const writers = writersOf(serviceOnHost);
  const own = writers.filter(
    ({ container }) => container.project === project.name && !stoppedFirst.includes(container.service),
  );
  const isSameStore = (writer: Writer): boolean =>
    store !== undefined && isFormerStore(situation, serviceOnHost, writer);

  const ownStores = own.filter(isSameStore);
  const renamed = own.filter((each) => mayBeRenamed(situation, each));
  if (ownStores.length > 0 && !store!.isGuess) yield certainRisk(describeRename(situation, serviceOnHost, ownStores));
  else if (renamed.length > 0) yield newRisk(describeRename(situation, serviceOnHost, renamed));
  else if (ownStores.length > 0)
    yield newRisk(`${describeRisk(serviceOnHost, ownStores[0]!)} ${describeGuess(serviceOnHost, store!)}`);

  const other = writers.find((each) => each.container.project !== project.name && isSameStore(each));
  if (other === undefined) return;
  // The other project may be live, so no command is printed.
  yield newRisk(
    `${describeRisk(serviceOnHost, other)} ${adviceFor(serviceOnHost, store!)}\nIf you have renamed the project, ${serviceOnHost.service.name} can start once that container no longer exists.`,
  );
}

/** Returns the service's containers that can already write to a source. */
const presentWritersOf = ({ containers }: ServiceOnHost, { source }: Mount): readonly Container[] =>
  containers.filter(({ mounts }) => mounts.some((each) => each.holdsData && each.source === source));

/** Docker starts a stopped container with `restart: always` at the next reboot, when no command can prevent it. */
function* unplannedWritersOf(
  { project, request }: Situation,
  serviceOnHost: ServiceOnHost,
  store: StoreEvidence,
): Iterable<Risk> {
  const { service, host } = serviceOnHost;
  const mayWrite = (_: ServiceOnHost, container: Container): boolean => {
    // The project also lists the services that this command removes. A rollout removes none.
    const owner = container.project === project.name ? project.services.get(container.service) : undefined;
    const isPlanned = owner !== undefined && (owner.replicas > 0 || request.service === undefined);
    if (isPlanned || container.isOneOff) return false;
    return isRunningOn(serviceOnHost, container) || container.restartPolicy === 'always';
  };
  for (const writer of writersOf(serviceOnHost, mayWrite)) {
    const { container, old, next } = writer;
    if (old.source !== next.source || !runsSameStore(serviceOnHost, writer)) continue;
    const isRunning = isRunningOn(serviceOnHost, container);
    const state = isRunning ? 'which is running' : 'which Docker starts again after a reboot';
    const isNew = !presentWritersOf(serviceOnHost, next).some((each) => !isRunning || isRunningOn(serviceOnHost, each));
    yield riskOf(
      isNew,
      `${service.name} on ${host.name} ${isNew ? 'would share' : 'shares'} ${old.source} with ${container.name}, ${state}. ${adviceFor(serviceOnHost, store)}`,
    );
  }
}

/** @param former The writers of the same project that may be the service under its former name. */
function describeRename(
  { request, project }: Situation,
  serviceOnHost: ServiceOnHost,
  former: readonly Writer[],
): string {
  const { service: formerName } = former[0]!.container;
  const text = `${describeRisk(serviceOnHost, former[0]!)} If you have renamed the service,`;
  if (!project.services.has(formerName) && request.service === undefined && request.removal === undefined)
    return `${text} add --remove-orphans`;
  const containers = new Set(former.map(({ container }) => container).filter((each) => each.service === formerName));
  return `${text} remove its former containers first:${removalCommand(serviceOnHost.host, [...containers])}`;
}

function mayBeRenamed({ request, project }: Situation, { container, old, next }: Writer): boolean {
  const owner = project.services.get(container.service);
  // `deploy` removes a service without replicas before it starts one that has the same volume.
  const remains = owner === undefined || (owner.replicas === 0 && request.service !== undefined);
  return remains && old.source === next.source && old.target === next.target;
}

/** Whether a container is the same store under another name. */
function isFormerStore({ project }: Situation, serviceOnHost: ServiceOnHost, writer: Writer): boolean {
  const { container, old } = writer;
  if (!runsSameStore(serviceOnHost, writer)) return false;
  if (container.project !== project.name) return true;
  const owner = project.services.get(container.service);
  if (owner === undefined || owner.replicas === 0) return true;
  const keepsMount = owner.mounts.some(({ source }) => source === old.source);
  return !keepsMount && !project.isExcerpt && owner.definition.volumes_from === undefined;
}

/** The file gives one volume to several replicas of a store, or to two stores. */
function* declaredWritersOf(
  situation: Situation,
  serviceOnHost: ServiceOnHost,
  all: readonly Placement[],
  store: StoreEvidence,
): Iterable<Risk> {
  const { service, host } = serviceOnHost;
  const advice = adviceFor(serviceOnHost, store);
  // Stopped containers show that the file has been deployed. If one server still runs alone, the others would join it.
  const addsWriter = (present: readonly Container[], count: number): boolean =>
    present.length < count ||
    (!store.isGuess && present.filter((each) => isRunningOn(serviceOnHost, each)).length === 1);
  for (const mount of storeDataOf(serviceOnHost)) {
    const data = `${mount.relativePath ?? mount.source} on ${host.name}`;
    const present = presentWritersOf({ ...serviceOnHost, containers: recover(serviceOnHost).containers }, mount);
    if (service.replicas > 1) {
      const isNew = addsWriter(present, service.replicas);
      yield riskOf(isNew, `The replicas of ${service.name} ${isNew ? 'would share' : 'share'} ${data}. ${advice}`);
    }
    for (const twin of twinsOf(situation, serviceOnHost, all, mount)) {
      const [own, other] = [present.slice(0, 1), presentWritersOf(twin, mount).slice(0, 1)];
      const rankOf = ([container]: readonly Container[]): number =>
        container === undefined ? 0 : 1 + Number(isRunningOn(serviceOnHost, container));
      // Only the service that joins the other one needs a confirmation.
      const order = rankOf(own) - rankOf(other) || (service.name < twin.service.name ? -1 : 1);
      if (order > 0 && (placementOf(all, twin.service) !== undefined || rankOf(own) > rankOf(other))) continue;
      const hasTask = own.length > 0 && other.length > 0 && [serviceOnHost, twin].some(isCompletedTask);
      const isNew = !hasTask && addsWriter([...own, ...other], 2);
      const names = [service.name, twin.service.name].sort().join(' and ');
      yield riskOf(isNew, `${names} ${isNew ? 'would share' : 'share'} ${data}. ${advice}`);
    }
  }
}

/** Such a service uses a store's image for a tool, such as `chown`, and each deployment runs it again. */
const isCompletedTask = ({ service, containers }: ServiceOnHost): boolean =>
  hasUnknownCommand(service) &&
  !['always', 'unless-stopped'].includes(restartPolicyOf(service)) &&
  containers.every(({ status, exitCode }) => status === 'exited' && exitCode === 0);

/** Returns the other stores of the file that have the same mount. A rollout leaves them as they are. */
function twinsOf(
  { project }: Situation,
  { service, host }: ServiceOnHost,
  all: readonly Placement[],
  { source, target }: Mount,
): readonly ServiceOnHost[] {
  const isSame = (each: Pick<Mount, 'holdsData' | 'source' | 'target'>): boolean =>
    each.holdsData && each.source === source && each.target === target;
  const planned = targetsOn(all, host).filter((each) => each.service.mounts.some(isSame));
  const unplanned = containersMounting(host.containers, source)
    .filter((each) => each.project === project.name && !each.isOneOff && each.mounts.some(isSame))
    .flatMap((each) => project.services.get(each.service) ?? [])
    .filter((each) => each.replicas > 0 && placementOf(all, each) === undefined)
    .map((each) => locateOnHost(each, host))
    .filter(isStartedOrCreated);
  return [...planned, ...unplanned].filter(
    (each) => each.service.name !== service.name && runningStoreOf(project, each) !== undefined,
  );
}

/** The planner cannot see what a one-off container does. */
function* oneOffWritersOf(serviceOnHost: ServiceOnHost): Iterable<Risk> {
  const { service, host } = serviceOnHost;
  if (isStartedOrCreated(serviceOnHost)) return;
  const task = ownWritersOf(serviceOnHost).find(({ container }) => container.name.includes('-run-'));
  if (task === undefined) return;
  yield newRisk(
    `${service.name} would start while the one-off container ${task.container.name} on ${host.name} can write to ${task.old.source}. If that runs a server, the two corrupt the data, so wait until it has ended.`,
  );
}
