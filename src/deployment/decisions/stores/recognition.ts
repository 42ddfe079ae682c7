/** Tells a store, such as a database, from an application that has a volume for its uploads. */
import { declaresSharedData, type Project, type Service } from '../../input/project.ts';
import { mentionsOf, settingsTextOf } from '../calls/mentions.ts';
import { referencesOf, referrersOf } from '../calls/references.ts';
import { isStateful, type ServiceOnHost } from '../placement/service-on-host.ts';
import { calledPortsOf } from '../ports/cluster-ports.ts';
import { declaredPortsOf } from '../ports/declared-ports.ts';
import { isStoreImage, runsStoreServer, storePorts } from './known-stores.ts';

const proxyName = /nginx|openresty|caddy|traefik|envoy|varnish|cloudflared|proxy|ingress/i;

function isProxy({ name, definition: { image, command, entrypoint }, mounts }: Service): boolean {
  const words = [name, image?.split('/').at(-1)?.split(':')[0], ...mounts.map(({ target }) => target)];
  return proxyName.test(JSON.stringify([words, [entrypoint ?? [], command ?? []].flat()[0]]));
}

const needs = (caller: Service, { name }: Service): boolean =>
  caller.dependencies.some((each) => each.name === name) || mentionsOf(settingsTextOf(caller), name).length > 0;

const isOtherThan = ({ image }: Service, other: Service): boolean => other.image !== image && !other.isJob;

/** Others also need an application: its proxy and its workers. Unlike a store, it usually needs a service itself. */
function clientOf(project: Project, service: Service): Service | undefined {
  const needsOther = referencesOf(project, service).some((each) => isOtherThan(service, each) && needs(service, each));
  if (isProxy(service) || needsOther) return undefined;
  return referrersOf(project, service).find(
    (each) => isOtherThan(service, each) && needs(each, service) && !isProxy(each),
  );
}

/** A decision about an image must be the same before and after the pulls. */
export function withInitialImage(serviceOnHost: ServiceOnHost): ServiceOnHost {
  const { service, host, containers } = serviceOnHost;
  const image = host.initialImages.get(containers[0]?.imageId ?? '') ?? host.initialImages.get(service.image);
  return { ...serviceOnHost, host: { ...host, images: image ? new Map([[service.image, image]]) : host.images } };
}

const commandLineOf = ({ definition: { entrypoint, command } }: Service): string =>
  [entrypoint ?? [], command ?? []].flat().map(String).join(' ');

export interface StoreEvidence {
  /** It completes "because", as in `it has the port 5432`. */
  readonly reason: string;
  /** Whether only the service's role in the project suggests a store. An application with uploads can have that role too. */
  readonly isGuess: boolean;
}

/** Returns what shows that a service is a store. */
export function storeEvidenceOf(project: Project, serviceOnHost: ServiceOnHost): StoreEvidence | undefined {
  const { service } = serviceOnHost;
  if (!isStateful(serviceOnHost) || service.isJob) return undefined;
  const reason = recognizeStore(serviceOnHost);
  if (reason !== undefined) return { reason, isGuess: false };
  const client = clientOf(project, service);
  return client && { reason: `${client.name} needs it, and it needs no other service`, isGuess: true };
}

/**
 * Returns why only one container may use a service's data. `x-shared-data` cancels only a guess, because a database may
 * get that key from an anchor that it shares with applications.
 */
export function singleWriterEvidenceOf(project: Project, serviceOnHost: ServiceOnHost): StoreEvidence | undefined {
  const evidence = storeEvidenceOf(project, serviceOnHost);
  return evidence?.isGuess && declaresSharedData(serviceOnHost.service) ? undefined : evidence;
}

function recognizeStore(serviceOnHost: ServiceOnHost): string | undefined {
  const { service, containers } = serviceOnHost;
  const image = [service, ...containers].find((each) => isStoreImage(each.image))?.image;
  if (image !== undefined) return `its image is ${image}`;
  const ports = [...declaredPortsOf(serviceOnHost, 'tcp'), ...calledPortsOf(serviceOnHost)];
  const port = ports.find((each) => storePorts.has(each));
  // A service such as `proxy-db` is named after its client.
  if (port !== undefined && !isProxy({ ...service, name: '' })) return `it has the port ${port}`;
  return runsStoreServer(commandLineOf(service)) ? 'its command starts a database or a broker' : undefined;
}

/**
 * Whether a store keeps its image by default. That needs stronger evidence than {@link storeEvidenceOf}, because a wrong
 * guess would withhold a release.
 */
export function keepsItsImage(project: Project, found: ServiceOnHost): boolean {
  const { service } = found;
  const serviceOnHost = withInitialImage(found);
  if (!isStateful(serviceOnHost) || service.isJob || isProxy(service)) return false;
  const hasStorePort = declaredPortsOf(serviceOnHost, 'tcp').some((port) => storePorts.has(port));
  return hasStorePort
    ? [...project.services.values()].some((each) => isOtherThan(service, each))
    : clientOf(project, service) !== undefined;
}

/** Returns the evidence if the service's own command starts a store. A backup sidecar has a store's image and port too. */
export function runningStoreOf(project: Project, serviceOnHost: ServiceOnHost): StoreEvidence | undefined {
  const evidence = singleWriterEvidenceOf(project, serviceOnHost);
  return evidence !== undefined && mayRunServer(project, serviceOnHost.service) ? evidence : undefined;
}

/** Whether a service has its own command, which is no known server. The entry points of stores pass options on to theirs. */
export function hasUnknownCommand(service: Service): boolean {
  const commandLine = commandLineOf(service);
  return commandLine !== '' && !commandLine.startsWith('-') && !runsStoreServer(commandLine);
}

function mayRunServer(project: Project, service: Service): boolean {
  const commandLine = commandLineOf(service);
  if (runsStoreServer(commandLine)) return true;
  if (isBackupName(`${service.name} ${service.image}`)) return false;
  if (!hasUnknownCommand(service)) return true;
  const isClient = referencesOf(project, service).some(
    (each) => each !== service && !each.isJob && needs(service, each),
  );
  return !isClient && !isBackupName(commandLine);
}

export const isBackupName = (text: string): boolean => /backup|backrest|dump|restore/i.test(text);
