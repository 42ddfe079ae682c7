/** Checks that no container starts on data to which another one still writes, as after a rename. */
import { namesOf } from '../../decisions/actions/leftovers.ts';
import { predecessorsOf } from '../../decisions/actions/removal.ts';
import { leavingFrom, type Placement, targetsOn } from '../../decisions/placement/placement.ts';
import { isActive, type Site } from '../../decisions/placement/sites.ts';
import { isStoreImage, runsStoreServer } from '../../decisions/stores/known-stores.ts';
import { isBackupName, runsStore } from '../../decisions/stores/recognition.ts';
import { overlap } from '../../input/data-names.ts';
import type { Container, ContainerMount } from '../../input/hosts.ts';
import { repositoryOf } from '../../input/images.ts';
import type { Mount } from '../../input/project.ts';
import type { Situation } from '../../input/situation.ts';
import { type Findings, refusal, warning } from '../finding.ts';

/** Stores often share the directories of their sockets, settings, logs and backups. */
const auxiliaryTarget = /^\/(?:etc|run|tmp|var\/(?:log|run))(?:\/|$)|initdb|archive|backup|dump|cert|ssl|script/;
/** With these options, a server prints a text and exits. */
const informationOptions = ['--version', '-V', '--help', '--print-defaults'];

/** A running container, and one of its mounts that a service would share. */
interface Writer {
  readonly container: Container;
  readonly old: ContainerMount;
  readonly next: Mount;
}

/** Returns the mounts with a store's data that another container could have too. */
function storeDataOf({ service: { mounts, image }, host }: Site): readonly Mount[] {
  const writable = mounts.filter(({ holdsData }) => holdsData);
  const volumes = host.images.get(image)?.volumes ?? [];
  const isLikely = (target: string): boolean => volumes.includes(target) || !auxiliaryTarget.test(target);
  const hasLikely = volumes.length > 0 || writable.some(({ target }) => isLikely(target));
  return writable.filter(({ source, target }) => source !== '' && (isLikely(target) || !hasLikely));
}

function writersOf(site: Site): readonly Writer[] {
  const writable = site.service.mounts.filter(({ holdsData, source }) => holdsData && source !== '');
  return writable.flatMap((next) =>
    site.host.containers
      .filter((container) => isActive({ ...site, containers: [container] }))
      .flatMap((container) =>
        container.mounts
          .filter((old) => old.holdsData && overlap(old.source, next.source))
          .map((old) => ({ container, old, next })),
      ),
  );
}

export function* checkWriters(
  situation: Situation,
  { service, targets }: Placement,
  all: readonly Placement[],
): Findings {
  for (const site of service.isJob ? [] : targets) {
    const isStore = runsStore(situation.project, site);
    if (isStore && situation.request.isTask === true) yield* checkTask(situation, site);
    else if (isStore) yield* warnOfDeclaredWriters(situation, site, all);
    if (!isActive(site)) yield* checkFormerServices(situation, site, all, isStore && situation.request.isTask !== true);
  }
}

/** The containers of a renamed service or project keep running under their former names. */
function* checkFormerServices(situation: Situation, site: Site, all: readonly Placement[], isStore: boolean): Findings {
  const { request, project } = situation;
  const { service, host } = site;
  const stoppedFirst = predecessorsOf(site, leavingFrom(all, host)).map((each) => each.service.name);
  const isOwn = ({ container }: Writer): boolean => container.project === project.name;
  const writers = writersOf(site).filter((each) => !isOwn(each) || !stoppedFirst.includes(each.container.service));
  const stores = isStore ? writers.filter((each) => isFormerStore(situation, site, each)) : [];
  const former = stores.length > 0 ? stores : writers.filter((each) => isOwn(each) && mayBeRenamed(situation, each));
  if (former[0] === undefined) return;

  const { container, old } = former[0];
  const other = isOwn(former[0]) ? container.service : `${container.service} of the project ${container.project}`;
  const risk = `${service.name} on ${host.name} would write to ${old.source} while ${other} still does.`;
  const docker = `docker -H ssh://${host.name}`;
  const names = [...new Set(namesOf(former.map((each) => each.container)))].join(' ');
  const isOrphan = isOwn(former[0]) && !project.services.has(container.service);
  const remedy =
    isOrphan && request.service === undefined && request.removal === undefined
      ? 'add --remove-orphans'
      : `remove its former containers first:\n  ${docker} stop ${names} && ${docker} rm ${names}`;
  // The stores of two projects may use different parts of one directory.
  if (request.confirmedVolumes.includes(service.name) && !stores.some(isOwn)) yield warning(risk);
  else yield refusal(`${risk} If you have renamed the ${isOwn(former[0]) ? 'service' : 'project'}, ${remedy}`);
}

function mayBeRenamed({ request, project }: Situation, { container, old, next }: Writer): boolean {
  const owner = project.services.get(container.service);
  // `deploy` removes a service without replicas before it starts one that has the same volume.
  const remains = owner === undefined || (owner.replicas === 0 && request.service !== undefined);
  return remains && old.source === next.source && old.target === next.target;
}

/** Whether a container is the same store under another name, and not a sidecar with which the store shares its data. */
function isFormerStore({ project }: Situation, site: Site, { container, old, next }: Writer): boolean {
  const { service, containers } = site;
  if (!storeDataOf(site).includes(next) || !overlap(old.target, next.target)) return false;
  if (isBackupName(`${container.service} ${container.image}`)) return false;
  const isSameProgram =
    isStoreImage(container.image) ||
    [repositoryOf(service.image), `${container.project}-${container.service}`].includes(repositoryOf(container.image));
  if (container.project !== project.name) return isSameProgram && containers.length === 0;
  const owner = project.services.get(container.service);
  if (owner === undefined || owner.replicas === 0) return isSameProgram;
  const keepsMount = owner.mounts.some(({ source }) => source === old.source);
  return isSameProgram && !keepsMount && !project.isExcerpt && owner.definition.volumes_from === undefined;
}

/** Plain Compose runs these containers together too, and the planner cannot see what a one-off container does. */
function* warnOfDeclaredWriters({ project }: Situation, site: Site, all: readonly Placement[]): Findings {
  const { service, host } = site;
  for (const mount of storeDataOf(site)) {
    const isTwin = (other: Site): boolean =>
      other.service.name > service.name &&
      other.service.mounts.some(
        (each) => each.holdsData && each.source === mount.source && each.target === mount.target,
      ) &&
      runsStore(project, other);
    const twin = targetsOn(all, host).find(isTwin);
    if (twin === undefined && service.replicas === 1) continue;
    const subject = twin ? `${service.name} and ${twin.service.name}` : `The replicas of ${service.name}`;
    yield warning(
      `${subject} share ${mount.relativePath ?? mount.source} on ${host.name}. Two servers corrupt the data of a store, so give each its own volume.`,
    );
  }
  const task = isActive(site)
    ? undefined
    : ownWritersOf(site).find(({ container }) => container.name.includes('-run-'));
  if (task === undefined) return;
  yield warning(
    `${service.name} starts while the one-off container ${task.container.name} on ${host.name} can write to ${task.old.source}.`,
  );
}

const ownWritersOf = (site: Site): readonly Writer[] =>
  writersOf(site).filter(
    ({ container, next }) =>
      container.project === site.service.project &&
      container.service === site.service.name &&
      storeDataOf(site).includes(next),
  );

/** Without a command, a one-off container of a store starts a second server. */
function* checkTask({ workstation }: Situation, site: Site): Findings {
  const { name } = site.service;
  const { taskCommand: words, appCommand } = workstation;
  const [writer] = ownWritersOf(site);
  if (writer === undefined) return;
  const risk = `a second server on ${writer.next.relativePath ?? writer.next.source} beside ${writer.container.name}, which corrupts the data`;
  if (words === undefined) yield warning(`Without a command of your own, ${name} starts ${risk}.`);
  else if (startsServer(words)) {
    yield refusal(
      `This command would start ${risk}. Give ${name} another command, or run one in its container:\n  ${appCommand} exec ${name} COMMAND`,
    );
  }
}

function startsServer(words: readonly string[]): boolean {
  if (words.some((word) => informationOptions.includes(word))) return false;
  return words[0] === undefined || words[0].startsWith('-') || runsStoreServer(words.join(' '));
}
