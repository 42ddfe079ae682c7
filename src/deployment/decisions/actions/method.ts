/** Chooses how the containers of one service on one host are replaced. */
import { mayBeJob } from '../../../host/registrator/index.ts';
import { formatFullList } from '../../../views/index.ts';
import { type Container, type ContainerMount, isFixedPort } from '../../input/hosts.ts';
import { type Project, restartPolicyOf } from '../../input/project.ts';
import type { Situation } from '../../input/situation.ts';
import { isStateful, type Site } from '../placement/sites.ts';
import { settingsOf } from '../placement/variables.ts';
import { isServer } from '../ports/port-labels.ts';
import { followsStatedLimits } from '../severity.ts';
import { storeEvidenceOf } from '../stores/recognition.ts';

/**
 * - `overlap` starts the new containers beside the old ones.
 * - `swap` stops the old ones first, and keeps them until the new ones work. Compose would start the old ones again, so
 *   Docker starts the new ones.
 * - `trial` is for what only Compose can start. A one-off container shows that the new version works, before Compose
 *   removes the old one.
 * - `recreate` is plain `docker compose up`, which cannot return to the old containers.
 */
export type Method = 'overlap' | 'swap' | 'trial' | 'recreate';

/** The description of each method in the plan. */
export const methodDescriptions: Readonly<Record<Method, string>> = {
  overlap: 'replace without downtime',
  swap: 'stop, then replace',
  trial: 'stop, try, then replace',
  recreate: 'recreate in place',
};

const updateConfigOf = ({ service }: Site): { readonly order?: string; readonly failure_action?: string } =>
  service.definition.deploy?.update_config ?? {};

export function methodOf(situation: Situation, site: Site): Method {
  const { service } = site;
  const { container_name: containerName, post_start: hooks } = service.definition;
  const { order } = updateConfigOf(site);
  if (reasonForCompose(situation.project, site) !== undefined || hasLostNetwork(site) || previousOf(site).length === 0)
    return 'recreate';
  if (isStateful(site) && !situation.workstation.hasCurrentScript) return 'recreate';
  if (startsFirst(site) && storeEvidenceOf(situation.project, site) === undefined) return 'overlap';
  if (isStateful(site) && !mayReturnWithData(site)) return 'recreate';
  const stopsFirst = isStateful(site) || (order === 'stop-first' && followsStatedLimits(situation));
  if (!stopsFirst && canOverlap(site) && !mayBeWorker(site)) return 'overlap';
  // `docker compose run` does not run hooks reliably.
  if (hooks !== undefined) return 'recreate';
  return containerName === undefined && service.copiedFiles.length === 0 && !hasAnonymousVolume(site)
    ? 'swap'
    : 'trial';
}

export const startsFirst = (site: Site): boolean =>
  updateConfigOf(site).order === 'start-first' && exclusiveResourceOf(site) === undefined;

/** Returns the setting for which only Compose itself can replace the containers. */
function reasonForCompose({ services }: Project, { service }: Site): string | undefined {
  const isAttached = [...services.values()].some((each) =>
    each.dependencies.some((other) => other.isAttached && (each === service || other.name === service.name)),
  );
  if (isAttached) return "a network, processes or volumes that it shares with another service's container";
  // Compose runs that hook only while no container of the service runs.
  return service.definition.pre_start && 'a pre_start hook';
}

/** Another image may have migrated the data. A return is useless if the old containers have the same settings. */
function mayReturnWithData(site: Site): boolean {
  const { service, host, containers } = site;
  // With fewer replicas, Compose removes some containers and leaves the others running.
  if (containers.length > service.replicas) return false;
  const hasSameImage = containers.every(({ imageId }) => imageId === host.images.get(service.image)?.id);
  return (
    containers.some(({ isOutdated, isSurplus }) => isOutdated || isSurplus) &&
    (hasSameImage || updateConfigOf(site).failure_action === 'rollback')
  );
}

/** Compose passes these volumes on only to a container that it creates in the place of the old one. */
export function anonymousVolumesOf({ service, containers }: Site): readonly ContainerMount[] {
  const isReplaced = ({ target }: ContainerMount): boolean =>
    service.mounts.some((each) => each.target === target && (each.source !== '' || !each.holdsData));
  return (containers[0]?.mounts ?? []).filter((each) => each.isAnonymous && each.holdsData && !isReplaced(each));
}

const hasAnonymousVolume = (site: Site): boolean => anonymousVolumesOf(site).length > 0;

/** Returns what two containers of the service cannot have at once. */
function exclusiveResourceOf(site: Site): string | undefined {
  const { container_name: containerName, network_mode: mode, ports = [], networks = {} } = site.service.definition;
  if (containerName !== undefined) return 'a container_name';
  if (mode === 'host') return "the host's network";
  if (ports.some(({ published }) => isFixedPort(published))) return 'a fixed host port';
  if (Object.values(networks).some((each) => each?.ipv4_address ?? each?.ipv6_address)) return 'a fixed address';
  return hasAnonymousVolume(site) ? 'an anonymous volume' : undefined;
}

/** Whether two versions can run at once, and a drain can move the calls from one to the other. */
function canOverlap(site: Site): boolean {
  const isRegistered =
    site.containers.some((each) => each.isRegistered && each.status === 'running') && !settingsOf(site).has('ignore');
  return isRegistered && exclusiveResourceOf(site) === undefined;
}

/** A scheduler must not run twice, and a derived port registers it like a server. */
function mayBeWorker(site: Site): boolean {
  return !isServer(site) && (site.service.block !== undefined || site.containers.some((each) => each.mayBeWorker));
}

/** Whether a service that looks like a server is stopped first only because no setting shows that it is one. */
export function hasAvoidableDowntime({ services }: Project, site: Site): boolean {
  const { name, definition } = site.service;
  const looksLikeServer =
    definition.expose !== undefined ||
    [...services.values()].some(({ dependencies }) => dependencies.some((each) => each.name === name));
  const isUndecided = !isStateful(site) && updateConfigOf(site).order === undefined;
  return isUndecided && canOverlap(site) && looksLikeServer;
}

/** Says so if a replacement cannot do what `deploy.update_config` asks for, or if that is a risk. */
export function checkUpdateConfig(situation: Situation, site: Site, method: Method): void {
  const { name, definition } = site.service;
  const { order, failure_action: onFailure } = updateConfigOf(site);
  const reason = reasonForCompose(situation.project, site);
  const [againstOverlap, againstReturn] = [
    reason ?? exclusiveResourceOf(site),
    reason ?? (definition.post_start && 'a post_start hook'),
  ];
  const evidence = order === 'start-first' ? storeEvidenceOf(situation.project, site) : undefined;
  if (evidence !== undefined) {
    situation.warnings.push(
      `${name} stops before its new version starts, despite "order: start-first", because two containers would corrupt the data of a store. It counts as a store because ${evidence}.`,
    );
  } else if (method === 'overlap') warnOfSharedData(situation, site);
  else if (order === 'start-first' && againstOverlap !== undefined) {
    situation.warnings.push(
      `${name} stops before its new version starts, despite "order: start-first", because it has ${againstOverlap}.`,
    );
  }
  if (onFailure === 'rollback' && method === 'recreate' && againstReturn !== undefined) {
    situation.warnings.push(
      `${name} cannot return to its previous containers, despite "failure_action: rollback", because it has ${againstReturn}.`,
    );
  }
}

function warnOfSharedData({ warnings }: Situation, { service: { name, mounts } }: Site): void {
  const shared = mounts.filter(({ holdsData, source }) => holdsData && source !== '');
  if (shared.length === 0) return;
  warnings.push(
    `The old and the new containers of ${name} write to ${formatFullList(shared.map((each) => each.relativePath ?? each.source))} at the same time, because of "order: start-first". Remove that setting if the data must have a single writer.`,
  );
}

/** A stopped container cannot start again after its network was removed, and Compose does not notice that. */
export function hasLostNetwork({ service, host, containers }: Site): boolean {
  return (
    service.networks.some(({ name }) => host.dryRun.missingNetworks.has(name)) &&
    containers.every(({ status }) => status !== 'running')
  );
}

/** Returns the containers to which a failed replacement returns. A program that has completed is not started again. */
export function previousOf(site: Site): readonly Container[] {
  const running = site.containers.filter(({ status }) => status === 'running');
  return running.length > 0 || mayComplete(site)
    ? running
    : site.containers.filter(({ status }) => status === 'exited');
}

/** Whether the service may be a task, for which the exit code 0 is a success. */
export function mayComplete(site: Site): boolean {
  const { service } = site;
  const isCalled = service.definition.ports !== undefined || settingsOf(site).has('cluster_ports');
  return service.isJob || mayBeJob(restartPolicyOf(service), isCalled);
}
