/**
 * Defines the metadata that marks a service as owned by a Portolan registrator. Service Meta is used because every
 * Consul agent persists it. It records the engine, container and port, and a digest of the whole definition.
 * Reconciliation compares digests, so it detects a changed check interval although agents do not report intervals.
 *
 * | key                  | value                                                               |
 * | -------------------- | ------------------------------------------------------------------- |
 * | `external-source`    | `portolan`                                                          |
 * | `portolan-engine`    | id of the engine                                                    |
 * | `portolan-container` | full container id                                                   |
 * | `portolan-port`      | `80/tcp`, with `@9002` for an extra binding; "0" without ports      |
 * | `portolan-digest`    | digest of the definition                                            |
 * | `portolan-network`   | full id of the container whose network it uses; otherwise omitted   |
 */
import { createHash } from 'node:crypto';
import { ownershipMetaKeys, type ServiceDefinition } from '../../../base/model/index.ts';
import type { RegisteredService } from '../backend-interface.ts';

const sourceName = 'portolan';
/** The number of hex digits in the digest. 64 bits are ample for the few definitions that one container has. */
const digestLength = 16;

export interface Ownership {
  readonly engine: string;
  readonly container: string;
  readonly port: string;
  readonly digest: string;
  /** The container whose network the service's container uses. */
  readonly networkOwner?: string | undefined;
}

/** Returns the ownership metadata. {@link withDigest} fills in the digest. */
export function ownershipMeta(ownership: Omit<Ownership, 'digest'>): Record<string, string> {
  return {
    [ownershipMetaKeys.source]: sourceName,
    [ownershipMetaKeys.engine]: ownership.engine,
    [ownershipMetaKeys.container]: ownership.container,
    [ownershipMetaKeys.port]: ownership.port,
    [ownershipMetaKeys.digest]: '',
    ...(ownership.networkOwner === undefined ? {} : { [ownershipMetaKeys.networkOwner]: ownership.networkOwner }),
  };
}

/**
 * Returns the definition with its digest. The digest excludes the statuses of the checks in `managedCheckIds`, because
 * the registrator sets those statuses itself and they change often.
 */
export function withDigest<T extends ServiceDefinition>(definition: T, managedCheckIds: ReadonlySet<string>): T {
  const checks = (definition.checks ?? []).map((check) =>
    check.id !== undefined && managedCheckIds.has(check.id) ? { ...check, status: '' } : check,
  );
  const text = JSON.stringify({ ...definition, checks }, sortedKeys);
  const digest = createHash('sha256').update(text).digest('hex').slice(0, digestLength);
  return { ...definition, meta: { ...definition.meta, [ownershipMetaKeys.digest]: digest } };
}

/** Returns the ownership metadata of a registered service, or undefined if no Portolan registrator owns it. */
export function ownershipOf(service: Pick<RegisteredService, 'meta' | 'isFromFile'>): Ownership | undefined {
  if (service.isFromFile === true) return undefined;
  const {
    [ownershipMetaKeys.engine]: engine,
    [ownershipMetaKeys.container]: container,
    [ownershipMetaKeys.port]: port,
  } = service.meta;
  if (engine === undefined || container === undefined || port === undefined || container === '') return undefined;
  const { [ownershipMetaKeys.digest]: digest = '', [ownershipMetaKeys.networkOwner]: networkOwner } = service.meta;
  return { engine, container, port, digest, networkOwner };
}

/** Parses a gliderlabs/registrator service ID: `<host name>:<container>:<port>[:udp]`. */
export function parseDefaultId(id: string): { host: string; container: string; port: string } | undefined {
  const [, host, container, port, udp] = /^(.+?):([A-Za-z0-9][A-Za-z0-9_.-]+):([0-9]+)(:udp)?$/.exec(id) ?? [];
  if (host === undefined || container === undefined || port === undefined) return undefined;
  return { host, container, port: `${port}/${udp === undefined ? 'tcp' : 'udp'}` };
}

/**
 * Returns the container name from a gliderlabs/registrator service ID that starts with `hostname`, or undefined for any
 * other ID.
 */
export function leftoverContainer(id: string, hostname: string): string | undefined {
  const parsed = parseDefaultId(id);
  return parsed?.host === hostname ? parsed.container : undefined;
}

function sortedKeys(_key: string, value: unknown): unknown {
  if (value === null || typeof value !== 'object' || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
}
