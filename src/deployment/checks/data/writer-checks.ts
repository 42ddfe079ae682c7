/** Checks that no container starts on data to which another one still writes, as after a rename. */
import { predecessorsOf } from '../../decisions/actions/removal.ts';
import { leavingFrom, type Placement, targetsOn } from '../../decisions/placement/placement.ts';
import { isStartedOrCreated, type Site } from '../../decisions/placement/sites.ts';
import { runningStoreOf, type StoreEvidence } from '../../decisions/stores/recognition.ts';
import type { Container } from '../../input/hosts.ts';
import type { Situation } from '../../input/situation.ts';
import { removalCommand } from '../commands.ts';
import { type Findings, refusal, warning } from '../finding.ts';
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
import { checkTask } from './task-checks.ts';

const separationAdvice = 'Two servers corrupt the data of a store, so give each its own volume.';

export function* checkWriters(
  situation: Situation,
  { service, targets }: Placement,
  all: readonly Placement[],
): Findings {
  const isTask = situation.request.isTask === true;
  for (const site of service.isJob ? [] : targets) {
    const store = runningStoreOf(situation.project, site);
    if (store !== undefined)
      yield* isTask ? checkTask(situation, site, store) : warnOfDeclaredWriters(situation, site, all, store);
    if (!isStartedOrCreated(site)) yield* checkFormerServices(situation, site, all, isTask ? undefined : store);
    if (store !== undefined && !isTask) yield* warnOfFormerServers(situation, site, store);
  }
}

/** The containers of a renamed service or project keep running under their former names. */
function* checkFormerServices(
  situation: Situation,
  site: Site,
  all: readonly Placement[],
  store: StoreEvidence | undefined,
): Findings {
  const { request, project } = situation;
  const stoppedFirst = predecessorsOf(site, leavingFrom(all, site.host)).map((each) => each.service.name);
  const writers = writersOf(site);
  const own = writers.filter(
    ({ container }) => container.project === project.name && !stoppedFirst.includes(container.service),
  );
  const isSameStore = (writer: Writer): boolean => store !== undefined && isFormerStore(situation, site, writer);
  const isConfirmed = request.confirmedVolumes.includes(site.service.name);

  const ownStores = own.filter(isSameStore);
  const renamed = own.filter((each) => mayBeRenamed(situation, each));
  if (ownStores.length > 0 && !store!.isGuess) {
    yield refusal(describeRename(situation, site, ownStores));
  } else if (renamed.length > 0) {
    yield isConfirmed ? warning(describeRisk(site, renamed[0]!)) : refusal(describeRename(situation, site, renamed));
  } else if (ownStores.length > 0) {
    yield warning(`${describeRisk(site, ownStores[0]!)} ${describeGuess(site, store!)}`);
  }

  const other = writers.find((each) => each.container.project !== project.name && isSameStore(each));
  if (other === undefined) return;
  const risk = describeRisk(site, other);
  if (store!.isGuess) yield warning(`${risk} ${describeGuess(site, store!)}`);
  else if (isConfirmed) yield warning(risk);
  else {
    // The other project may be live, so no command is printed.
    yield refusal(
      `${risk} ${separationAdvice} If you have renamed the project, ${site.service.name} can start once that container no longer exists. If the two use different files there, add --confirm-volumes=${site.service.name}`,
    );
  }
}

/** Docker starts a stopped container with `restart: always` at the next reboot, when no command can prevent it. */
function* warnOfFormerServers({ project }: Situation, site: Site, store: StoreEvidence): Findings {
  const { service, host } = site;
  const mayWrite = (_: Site, container: Container): boolean => {
    // The project also lists the services that this command removes.
    const isPlanned = container.project === project.name && project.services.has(container.service);
    if (isPlanned || container.isOneOff) return false;
    return isRunningOn(site, container) ? isStartedOrCreated(site) : container.restartPolicy === 'always';
  };
  for (const writer of writersOf(site, mayWrite)) {
    const { container, old, next } = writer;
    if (old.source !== next.source || !runsSameStore(site, writer)) continue;
    const state = isRunningOn(site, container) ? 'which is running' : 'which Docker starts again after a reboot';
    const advice = store.isGuess ? describeGuess(site, store) : separationAdvice;
    yield warning(`${service.name} on ${host.name} shares ${old.source} with ${container.name}, ${state}. ${advice}`);
  }
}

/** @param former The writers of the same project that may be the service under its former name. */
function describeRename({ request, project }: Situation, site: Site, former: readonly Writer[]): string {
  const { service: formerName } = former[0]!.container;
  const text = `${describeRisk(site, former[0]!)} If you have renamed the service,`;
  if (!project.services.has(formerName) && request.service === undefined && request.removal === undefined)
    return `${text} add --remove-orphans`;
  const containers = new Set(former.map(({ container }) => container).filter((each) => each.service === formerName));
  return `${text} remove its former containers first:${removalCommand(site.host, [...containers])}`;
}

function mayBeRenamed({ request, project }: Situation, { container, old, next }: Writer): boolean {
  const owner = project.services.get(container.service);
  // `deploy` removes a service without replicas before it starts one that has the same volume.
  const remains = owner === undefined || (owner.replicas === 0 && request.service !== undefined);
  return remains && old.source === next.source && old.target === next.target;
}

/** Whether a container is the same store under another name. */
function isFormerStore({ project }: Situation, site: Site, writer: Writer): boolean {
  const { container, old } = writer;
  if (!runsSameStore(site, writer)) return false;
  if (container.project !== project.name) return site.containers.length === 0;
  const owner = project.services.get(container.service);
  if (owner === undefined || owner.replicas === 0) return true;
  const keepsMount = owner.mounts.some(({ source }) => source === old.source);
  return !keepsMount && !project.isExcerpt && owner.definition.volumes_from === undefined;
}

/** Plain Compose runs these containers together too, and the planner cannot see what a one-off container does. */
function* warnOfDeclaredWriters(
  { project }: Situation,
  site: Site,
  all: readonly Placement[],
  store: StoreEvidence,
): Findings {
  const { service, host } = site;
  for (const mount of storeDataOf(site)) {
    const isTwin = (other: Site): boolean =>
      other.service.name > service.name &&
      other.service.mounts.some(
        (each) => each.holdsData && each.source === mount.source && each.target === mount.target,
      ) &&
      runningStoreOf(project, other) !== undefined;
    const twin = targetsOn(all, host).find(isTwin);
    if (twin === undefined && service.replicas === 1) continue;
    const subject = twin ? `${service.name} and ${twin.service.name}` : `The replicas of ${service.name}`;
    const advice = store.isGuess ? describeGuess(site, store) : separationAdvice;
    yield warning(`${subject} share ${mount.relativePath ?? mount.source} on ${host.name}. ${advice}`);
  }
  const task = isStartedOrCreated(site)
    ? undefined
    : ownWritersOf(site).find(({ container }) => container.name.includes('-run-'));
  if (task === undefined) return;
  yield warning(
    `${service.name} starts while the one-off container ${task.container.name} on ${host.name} can write to ${task.old.source}.`,
  );
}
