/**
 * Compares the registered services with those that this registrator would register. For each difference that is visible
 * to clients, it reports the cause and the setting that removes it. The comparison has no side effects, so users of
 * another registrator can run it before they migrate.
 *
 * Differences that do not affect discovery are ignored: the order of tags, Portolan's ownership metadata, and the check
 * variables that gliderlabs/registrator copies into the metadata.
 */
import type { HeldService } from '../backend.ts';
import { containerName } from '../engine/container-facts.ts';
import { byFlag, byLabel } from '../mapping/decisions.ts';
import type { DesiredService } from '../mapping/service-builder.ts';
import { ownershipOf } from '../reconcile/ownership.ts';
import type { Settings } from '../settings.ts';
import type { Survey, Surveyed } from './dry-run.ts';
import {
  at,
  decisionOf,
  differencesOf,
  type Finding,
  labelsWith,
  type Pair,
  prefixOf,
  publishedTwice,
  type Wanted,
} from './service-diff.ts';

export interface Difference extends Finding {
  /** The service ID, as currently registered if the service exists. It is "" if the difference affects all services. */
  readonly service: string;
  /** The name of the service's container, or "" if no container is running. */
  readonly container: string;
}

export interface Comparison {
  /** The number of services that would be registered. */
  readonly wanted: number;
  /** The number of those services that look the same to clients. */
  readonly same: number;
  readonly differences: readonly Difference[];
  /** Services that no registrator on this host created. They are not affected. */
  readonly others: readonly HeldService[];
}

export function compare({ settings, containers }: Survey, registered: ReadonlyMap<string, HeldService>): Comparison {
  const wanted = firstOfEach(containers, registered);
  const host = hostNameOf(wanted, registered, settings);
  const asThere = (id: string): string =>
    id.startsWith(`${settings.hostname}:`) ? `${host}${id.slice(settings.hostname.length)}` : id;

  const left = new Map(registered);
  const pairs: Pair[] = [];
  const missing: Wanted[] = [];
  for (const each of wanted) {
    const held = left.get(asThere(each.service.id));
    if (held === undefined) missing.push(each);
    else if (left.delete(held.id)) pairs.push({ ...each, held });
  }
  const differences: Difference[] = [];
  const found = (service: string, container: string, findings: readonly Finding[]): void => {
    for (const finding of findings) differences.push({ service, container, ...finding });
  };
  if (host !== settings.hostname) {
    found('', '', [
      {
        what: 'host name',
        registered: host,
        portolan: settings.hostname,
        because: 'the IDs of services begin with it; a registrator in a container has the host name of that container',
        set: [byFlag('hostname', host)],
      },
    ]);
  }
  for (const { surveyed, service } of missing) {
    const { id, definition } = service;
    const container = containerName(surveyed.inspect);
    const twin = [...left.values()].find((held) => isSamePlace(held, definition) && ownershipOf(held) === undefined);
    if (twin === undefined) {
      found(asThere(id), container, [unregistered(surveyed, service, pairs)]);
      continue;
    }
    left.delete(twin.id);
    pairs.push({ surveyed, service, held: twin });
    const because = decisionOf(service, 'id').because;
    const set = labelsWith(decisionOf(service, 'id'), twin.id);
    found(twin.id, container, [{ what: 'id', registered: twin.id, portolan: id, because, set }]);
  }
  const different = new Set(differences.map(({ service }) => service));
  for (const pair of pairs) {
    const findings = differencesOf(pair, pairs, settings);
    if (findings.length > 0) different.add(pair.held.id);
    found(pair.held.id, containerName(pair.surveyed.inspect), findings);
  }
  const others: HeldService[] = [];
  for (const held of left.values()) {
    const made = leftOver(held, { settings, containers }, host, pairs);
    if (made === undefined) others.push(held);
    else found(held.id, made.container, [made.finding]);
  }
  const same = pairs.filter(({ held }) => !different.has(held.id)).length;
  return { wanted: wanted.length, same, differences, others };
}

/** One cause of differences and the services that it affects. */
export interface Cause extends Finding {
  readonly services: readonly { readonly id: string; readonly container: string }[];
}

/**
 * Returns a grouping key for the cause of a difference. Differences that one flag fixes share a key, while those that
 * need a label have one key per service.
 */
export function causeOf({ service, what, registered, portolan, because, set }: Difference): string {
  return JSON.stringify([set[0]?.what === 'flag' ? '' : service, what, registered, portolan, because, set]);
}

/** Groups differences by cause. */
export function byCause(differences: readonly Difference[]): readonly Cause[] {
  const causes = new Map<string, Cause & { readonly services: { id: string; container: string }[] }>();
  for (const difference of differences) {
    const { service: id, container, ...finding } = difference;
    const key = causeOf(difference);
    const cause = causes.get(key) ?? { ...finding, services: [] };
    if (id !== '') cause.services.push({ id, container });
    causes.set(key, cause);
  }
  return [...causes.values()];
}

/**
 * Returns every service that would be registered. If several containers request the same ID, both registrators pick an
 * arbitrary one, so the container that currently owns the ID is used.
 */
function firstOfEach(containers: readonly Surveyed[], registered: ReadonlyMap<string, HeldService>): Wanted[] {
  const byId = new Map<string, Wanted>();
  for (const surveyed of containers) {
    for (const service of surveyed.mapping.services) {
      const held = registered.get(service.id);
      const isHolder = held !== undefined && isSamePlace(held, service.definition);
      if (!byId.has(service.id) || isHolder) byId.set(service.id, { surveyed, service });
    }
  }
  return [...byId.values()];
}

/** Parses a gliderlabs/registrator service ID: `<host name>:<container>:<port>[:udp]`. */
function parseId(id: string): { host: string; container: string; port: string } | undefined {
  const [, host, container, port, udp] = /^(.+?):([A-Za-z0-9][A-Za-z0-9_.-]+):([0-9]+)(:udp)?$/.exec(id) ?? [];
  if (host === undefined || container === undefined || port === undefined) return undefined;
  return { host, container, port: `${port}/${udp === undefined ? 'tcp' : 'udp'}` };
}

/**
 * Returns the host name under which most of these containers are registered. Returns the configured host name if any
 * container uses it or none is registered.
 */
function hostNameOf(
  wanted: readonly Wanted[],
  registered: ReadonlyMap<string, HeldService>,
  settings: Settings,
): string {
  const ids = new Set(wanted.map(({ service }) => service.id));
  const counts = new Map<string, number>();
  for (const id of registered.keys()) {
    const host = parseId(id)?.host;
    if (host === undefined || !ids.has(`${settings.hostname}${id.slice(host.length)}`)) continue;
    counts.set(host, (counts.get(host) ?? 0) + 1);
  }
  if (counts.size === 0 || counts.has(settings.hostname)) return settings.hostname;
  return [...counts].reduce((most, each) => (each[1] > most[1] ? each : most))[0];
}

function isSamePlace(
  held: HeldService,
  other: Pick<DesiredService['definition'], 'name' | 'address' | 'port'>,
): boolean {
  return held.name === other.name && held.address === other.address && held.port === other.port;
}

function unregistered(surveyed: Surveyed, service: DesiredService, pairs: readonly Pair[]): Finding {
  const { name, address = '', port = 0 } = service.definition;
  const isNamed = (each: DesiredService): boolean => /\bSERVICE_\w*NAME\b/i.test(decisionOf(each, 'name').because);
  const finding = { what: 'service', registered: '', portolan: `${name} at ${at(address, port)}` };
  const ignore = byLabel(`${prefixOf(surveyed, service)}IGNORE`, 'true');
  if (!isNamed(service) && pairs.length > 0 && pairs.every((pair) => isNamed(pair.service))) {
    const because = 'only containers with a name of their own are registered, as registrator does with -explicit';
    return { ...finding, because, set: [byFlag('explicit', 'true'), ignore] };
  }
  const isFurther = service.port.includes('@');
  const because = isFurther
    ? publishedTwice
    : 'registrator has missed it, or was refused; its log says why, and a start of registrator tries again';
  return { ...finding, because, set: [ignore] };
}

/**
 * Describes a service that a registrator created but that no longer matches a container. Returns undefined if no
 * registrator created it.
 */
function leftOver(
  held: HeldService,
  { settings, containers }: Survey,
  host: string,
  pairs: readonly Pair[],
): { readonly container: string; readonly finding: Finding } | undefined {
  const owner = ownershipOf(held);
  const id = parseId(held.id);
  const isOurs = owner?.engine === settings.engine.id;
  // A duplicate remains when a registrator's container is recreated with a different host name.
  const isDouble =
    id !== undefined &&
    pairs.some((pair) => containerName(pair.surveyed.inspect) === id.container && isSamePlace(held, pair.held));
  const isTheirs = owner === undefined && id !== undefined && (id.host === host || id.host === settings.hostname);
  if (!isOurs && !isTheirs && !(owner === undefined && isDouble)) return undefined;

  const running = containers.find(({ inspect }) =>
    isOurs ? inspect.Id === owner.container : containerName(inspect) === id?.container,
  );
  const finding = { what: 'service', registered: `${held.name} at ${at(held.address, held.port)}`, portolan: '' };
  const container = running === undefined ? '' : containerName(running.inspect);
  const port = owner?.port ?? id?.port ?? '';
  const skipped = running?.mapping.skipped.find((each) => each.port === port || each.port === '');
  if (skipped !== undefined) return { container, finding: { ...finding, because: skipped.reason, set: skipped.set } };
  const why = isDouble
    ? 'registered twice: an earlier registrator had another host name'
    : running === undefined
      ? `left behind: no container ${id?.container ?? ''} runs here`.replace('  ', ' ')
      : 'left behind: its container is registered otherwise now';
  // A service with Portolan's ownership metadata is removed automatically. -cleanup recognizes other services by the
  // host name in their ID.
  const isCleaned = isTheirs && id.host === settings.hostname;
  if (isOurs || (isCleaned && settings.importLeftovers)) {
    return { container, finding: { ...finding, because: `${why}; Portolan removes it when it starts`, set: [] } };
  }
  const because = isCleaned ? why : `${why}; remove it with "portolan services deregister"`;
  const set = isCleaned ? [byFlag('cleanup', 'true', 'removes it when Portolan starts')] : [];
  return { container, finding: { ...finding, because, set } };
}
