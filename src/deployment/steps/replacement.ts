/** Plans how the containers of one service on one host are replaced. */
import { derivedPortsOf, isServer } from '../derivation/port-labels.ts';
import { type Container, isFixedPort } from '../input/hosts.ts';
import { type Project, restartPolicyOf } from '../input/project.ts';
import { isStateful, settingsOf, type Site } from '../placement.ts';
import { namesOf, trialNameOf } from './leftovers.ts';
import type { Condition, Step } from './step.ts';

/** How long a container without a health check must run before it counts as working, in seconds. It detects a crash at the start. */
const uncheckedSeconds = 5;

export type Method = 'overlap' | 'swap' | 'trial' | 'recreate';

/** The connections that test a replacement while the old containers can still return, and after they have returned. */
export interface Probes {
  readonly beforeCommit: readonly Step[];
  readonly afterReturn: readonly Step[];
  /** These test containers that have no predecessor to return to, before their callers start. */
  readonly afterStart: readonly Step[];
}

/** The description of each method in the plan. */
export const methodDescriptions: Readonly<Record<Method, string>> = {
  overlap: 'replace without downtime',
  swap: 'stop, then replace',
  trial: 'stop, try, then replace',
  recreate: 'recreate in place',
};

/**
 * - `overlap` starts the new containers beside the old ones.
 * - `swap` stops the old ones first, and keeps them until the new ones work. Compose would start the old ones again, so
 *   Docker starts the new ones.
 * - `trial` is for what only Compose can start. A one-off container shows that the new version works, before Compose
 *   removes the old one.
 * - `recreate` is plain `docker compose up`, which cannot return to the old containers.
 */
export function methodOf(project: Project, site: Site): Method {
  const { service } = site;
  const { container_name: containerName, post_start: hooks } = service.definition;
  const isAttached = [...project.services.values()].some((each) =>
    each.dependencies.some((other) => other.isAttached && (each === service || other.name === service.name)),
  );
  if (isStateful(site) || isAttached || hasLostNetwork(site) || previousOf(site).length === 0) return 'recreate';
  if (canOverlap(site) && !mayBeWorker(site)) return 'overlap';
  // `docker compose run` does not run hooks reliably.
  if (hooks !== undefined) return 'recreate';
  return containerName === undefined && service.copiedFiles.length === 0 ? 'swap' : 'trial';
}

/** Whether two versions can run at once, and a drain can move the calls from one to the other. */
function canOverlap(site: Site): boolean {
  const { container_name: containerName, network_mode: mode, ports = [], networks = {} } = site.service.definition;
  const isExclusive =
    containerName !== undefined ||
    mode === 'host' ||
    ports.some(({ published }) => isFixedPort(published)) ||
    Object.values(networks).some((each) => each?.ipv4_address ?? each?.ipv6_address);
  const isRegistered =
    site.containers.some((each) => each.isRegistered && each.status === 'running') && !settingsOf(site).has('ignore');
  return isRegistered && !isExclusive;
}

/** A scheduler must not run twice, and a derived port registers it like a server. */
function mayBeWorker(site: Site): boolean {
  return !isServer(site) && (site.service.block !== undefined || site.containers.some((each) => each.mayBeWorker));
}

/** Whether a service that looks like a server is stopped first only because no setting shows that it is one. */
export function hasAvoidableDowntime({ services }: Project, site: Site, method: Method): boolean {
  const { name, definition } = site.service;
  const looksLikeServer =
    definition.expose !== undefined ||
    [...services.values()].some(({ dependencies }) => dependencies.some((each) => each.name === name));
  return (method === 'swap' || method === 'trial') && canOverlap(site) && looksLikeServer;
}

/** A stopped container cannot start again after its network was removed, and Compose does not notice that. */
export function hasLostNetwork({ service, host, containers }: Site): boolean {
  return (
    service.networks.some(({ name }) => host.dryRun.missingNetworks.has(name)) &&
    containers.every(({ status }) => status !== 'running')
  );
}

/** Returns the containers to which a failed replacement returns. A program that has completed is not started again. */
function previousOf(site: Site): readonly Container[] {
  const running = site.containers.filter(({ status }) => status === 'running');
  return running.length > 0 || mayComplete(site)
    ? running
    : site.containers.filter(({ status }) => status === 'exited');
}

/** Whether the service may be a task, for which the exit code 0 is a success. */
export function mayComplete(site: Site): boolean {
  const { service } = site;
  const isCalled = service.definition.ports !== undefined || settingsOf(site).has('cluster_ports');
  return service.isJob || (!isCalled && /^(?:no|on-failure)/.test(restartPolicyOf(service)));
}

export function awaitStep(site: Site): Step {
  if (site.service.isJob) return ['await', 'completed', 0];
  const settings = settingsOf(site);
  const hasCheck = [...settings.keys()].some((key) => key.startsWith('check_'));
  const staysRegistered = site.containers.some((each) => each.isRegistered) && (hasCheck || settings.has('name'));
  const { test = ['NONE'], disable = false } = site.service.definition.healthcheck ?? {};
  const hasHealthcheck = test[0] !== 'NONE' && !disable;
  // A task may have a derived port, and end before it is registered.
  const hasDerivedPort = derivedPortsOf(site).listed.length > 0 && (hasCheck || hasHealthcheck || !mayComplete(site));
  const mustRegister = !settings.has('ignore') && (settings.has('cluster_ports') || hasDerivedPort || staysRegistered);
  // The successor of a running container must keep running too.
  const isTask = mayComplete(site) && !site.containers.some(({ status }) => status === 'running');
  const condition: Condition = mustRegister ? 'registered' : isTask ? 'running-or-completed' : 'running';
  // The time also lets the agent register a container whose labels do not show that it has a service.
  const isChecked = mustRegister && (hasCheck || hasHealthcheck);
  return ['await', condition, isChecked ? 0 : uncheckedSeconds];
}

export function drainSteps({ host }: Site, containers: readonly Container[], minimum: 0 | 1): Step[] {
  const called = containers.filter(({ isRegistered, isServing }) => isRegistered && isServing);
  return called.length > 0 ? [['drain', host.name, minimum, ...namesOf(called)]] : [];
}

/** After a return, the old containers must be as healthy as they were before. */
export function healthAfterReturn({ host }: Site, containers: readonly Container[]): Step[] {
  const serving = containers.filter(({ isServing }) => isServing);
  const condition = serving.every(({ isRegistered }) => isRegistered) ? 'registered' : 'running';
  return serving.length > 0 ? [['on_return', 'await_previous', host.name, condition, ...namesOf(serving)]] : [];
}

/** Proxies on the same host look up the short names again. This follows each start or stop that changes an address. */
export function reloadSteps({ service }: Site): Step[] {
  return service.networks.length > 0 && !service.isJob ? [['reload_proxies']] : [];
}

/**
 * @param isForced Whether the containers are replaced although Compose finds no change.
 */
export function replacementSteps(site: Site, method: Method, isForced: boolean, probes: Probes): Step[] {
  const { service, containers } = site;
  const host = site.host.name;
  const reload = reloadSteps(site);
  const gate = [awaitStep(site), ...probes.beforeCommit];
  const up: Step = isForced ? ['up', '--force-recreate'] : ['up'];
  const recreate: Step[] = [['advise', returnAdvice(site)], up, ...reload, awaitStep(site)];
  // A container that Compose leaves running would stay drained.
  const replaced = containers.filter(({ isOutdated, isSurplus }) => isForced || isOutdated || isSurplus);
  if (method === 'recreate') return [...drainSteps(site, replaced, 1), ...recreate, ...probes.afterStart];

  const previous = previousOf(site);
  const names = namesOf(previous);
  const unused = namesOf(containers.filter((each) => !previous.includes(each)));
  const keep: Step[] = [
    ...(unused.length > 0 ? [['remove', host, ...unused] as const] : []),
    ['keep', host, ...names],
    ...healthAfterReturn(site, previous),
    ...probes.afterReturn,
  ];
  const beside = ['--no-recreate', `--scale=${service.name}=${previous.length + service.replicas}`];
  const stop: Step[] = [...drainSteps(site, previous, 1), ['stop', host, ...names]];
  const remove: Step = ['remove', host, ...names];
  if (method === 'overlap') {
    // The old containers are removed after the last reload, so that a repeated command finds an interruption before it.
    const withdraw: Step[] = reload.length > 0 ? [['stop', host, ...names], ...reload] : [];
    const retire = [...reload, ...drainSteps(site, previous, 0), ...withdraw, remove];
    return [...keep, ['up', ...beside], ...gate, ['commit'], ...retire];
  }
  if (method === 'swap')
    return [...keep, ['up', '--no-start', ...beside], ...stop, ['start_new'], ...reload, ...gate, ['commit'], remove];
  const trial = trialNameOf(site);
  const endTrial: Step[] = previous.some((each) => each.isRegistered) ? [['drain', host, 1, trial]] : [];
  return [
    ...keep,
    ...stop,
    ['trial', trial],
    ...reload,
    ...gate,
    ...endTrial,
    ['remove', host, trial],
    ['commit'],
    ...recreate,
  ];
}

function returnAdvice(site: Site): string {
  const { image, imageId } = site.containers[0]!;
  const warning = isStateful(site)
    ? ', because the new version may have changed the data. Restore that if necessary'
    : '';
  return `The previous version of ${site.service.name} is not started automatically${warning}. To return, deploy the previous Compose file. Its image was ${image}. If that tag has moved, write:\n  image: ${imageId}\n  pull_policy: never`;
}
