/**
 * Converts the services, checks and watches of config files (snake_case, Go durations) to the agent's definitions.
 * Defaults that depend on the agent are applied at registration.
 */
import {
  type CheckDefinition,
  checkDefinitionFrom,
  type ConnectProxyConfig,
  metaProblem,
  type ServiceDefinition,
  serviceDefinitionProblem,
  type SidecarDefinition,
  weightsProblem,
} from '../model/index.ts';
import type { Conversions } from './conversions.ts';
import type { RawCheck, RawProxy, RawService, RawSidecar, RawWatch } from './keys/definitions.ts';
import { timeoutMax } from './keys/key-types.ts';
import { resolveSpecialValue } from './keys/special-values.ts';
import { ConfigError, type Warn } from './schema/types-and-merging.ts';
import { isSupportedUpstream, supportedMetaOf } from './unsupported-service-keys.ts';

/** The service kinds that Consul supports. Any other value means an ordinary service that is not a proxy or gateway. */
const serviceKinds = new Set(['connect-proxy', 'mesh-gateway', 'terminating-gateway', 'ingress-gateway']);
const watchTypes = ['key', 'keyprefix', 'services', 'nodes', 'service', 'checks', 'event'] as const;
type WatchType = (typeof watchTypes)[number];
const missingWatchTypes = new Set(['connect_roots', 'connect_leaf', 'agent_service']);
const watchHttpTimeout = { default: '10s', zero: 'ignored', negative: 'ignored', max: timeoutMax } as const;
/** The value of the missing weight if a service sets only one of `weights.passing` and `weights.warning`. */
const weightDefault = 1;

export type WatchHandler =
  | { readonly kind: 'script'; readonly args: readonly string[] }
  /** The deprecated `handler` key, which is a shell command line. */
  | { readonly kind: 'shell'; readonly command: string }
  | {
      readonly kind: 'http';
      readonly url: string;
      readonly method: string;
      readonly timeoutMs: number;
      readonly header: Readonly<Record<string, readonly string[]>>;
      readonly tlsSkipVerify: boolean;
    };

export interface WatchDefinition {
  readonly type: WatchType;
  readonly datacenter: string;
  readonly token: string;
  readonly key: string;
  readonly prefix: string;
  readonly service: string;
  readonly tags: readonly string[];
  readonly passingOnly: boolean;
  readonly state: string;
  readonly name: string;
  readonly filter: string;
  readonly stale: boolean;
  readonly handler: WatchHandler;
}

/** Copies an object without its undefined fields. */
function compact<T extends object>(fields: { readonly [K in keyof T]: T[K] | undefined }): T {
  const given: Partial<T> = {};
  for (const key in fields) if (fields[key] !== undefined) given[key] = fields[key];
  return given as T;
}

export function checkDefinition(raw: RawCheck, problems: Conversions): CheckDefinition {
  const name = (raw['id'] || raw['name'] || '') as string;
  return checkDefinitionFrom(({ key, type }) => {
    const value = key && raw[key];
    if (key === undefined || type !== 'duration' || typeof value !== 'string') return value;
    return problems.durationMs(`check[${name}].${key}`, value, { container: raw, key });
  });
}

/** Warns about unknown service kinds. Consul treats such a service as an ordinary one, which is rarely intended. */
export function* warnAboutKindsSliced(services: readonly RawService[], warn: Warn): Generator<void, void> {
  for (const [index, { kind = '', name = '' }] of services.entries()) {
    yield;
    if (kind === '' || serviceKinds.has(kind)) continue;
    const known = [...serviceKinds].join(', ');
    warn(
      `service ${JSON.stringify(name)}: kind ${JSON.stringify(kind)} must be one of ${known}`,
      `services[${index}].kind`,
    );
  }
}

export function serviceDefinition(raw: RawService, problems: Conversions): ServiceDefinition {
  const sidecar = raw.connect?.sidecar_service;
  const definition: ServiceDefinition = {
    ...plainService(raw, problems),
    name: raw.name ?? '',
    ...(raw.connect === undefined
      ? {}
      : {
          connect: compact<NonNullable<ServiceDefinition['connect']>>({
            native: raw.connect.native,
            sidecarService: sidecar === undefined ? undefined : plainService(sidecar, problems),
          }),
        }),
  };
  const weights = definition.weights === undefined ? null : weightsProblem(definition.weights);
  if (weights !== null)
    problems.add(`Invalid weight definition for service ${definition.name}: ${weights}`, {
      container: raw,
      key: 'weights',
    });
  const meta = metaProblem(definition.meta ?? {});
  if (meta !== null)
    problems.add(`invalid meta for service ${definition.name}: ${meta}`, { container: raw, key: 'meta' });
  return definition;
}

function plainService(raw: RawService | RawSidecar, problems: Conversions): SidecarDefinition {
  const checks = [...(raw.checks ?? []), ...(raw.check ?? [])];
  return compact<SidecarDefinition>({
    id: raw.id,
    name: raw.name,
    kind: raw.kind !== undefined && serviceKinds.has(raw.kind) ? raw.kind : undefined,
    tags: raw.tags,
    address: raw.address,
    port: raw.port,
    ports: raw.ports?.map((port) => ({ Name: port.name ?? '', Port: port.port ?? 0, Default: port.default ?? false })),
    socketPath: raw.socket_path,
    locality:
      raw.locality === undefined ? undefined : { Region: raw.locality.region ?? '', Zone: raw.locality.zone ?? '' },
    meta: supportedMetaOf(raw),
    taggedAddresses:
      raw.tagged_addresses === undefined
        ? undefined
        : Object.fromEntries(
            Object.entries(raw.tagged_addresses).map(([tag, { address, port }]) => [
              tag,
              { Address: address ?? '', Port: port ?? 0 },
            ]),
          ),
    enableTagOverride: raw.enable_tag_override,
    weights:
      raw.weights === undefined
        ? undefined
        : { Passing: raw.weights.passing ?? weightDefault, Warning: raw.weights.warning ?? weightDefault },
    token: raw.token,
    checks: checks.length === 0 ? undefined : checks.map((check) => checkDefinition(check, problems)),
    proxy: raw.proxy === undefined ? undefined : proxyDefinition(raw.proxy),
  });
}

type Upstream = NonNullable<ConnectProxyConfig['Upstreams']>[number];
type Expose = ConnectProxyConfig['Expose'];
type MeshGateway = ConnectProxyConfig['MeshGateway'];

function proxyDefinition(raw: RawProxy): ConnectProxyConfig {
  const mesh = (block: { readonly mode?: string } | undefined): MeshGateway =>
    compact<MeshGateway>({ Mode: block?.mode });
  return compact<ConnectProxyConfig>({
    DestinationServiceName: raw.destination_service_name,
    DestinationServiceID: raw.destination_service_id,
    LocalServiceAddress: raw.local_service_address,
    LocalServicePort: raw.local_service_port,
    Config: raw.config,
    Upstreams: raw.upstreams?.filter(isSupportedUpstream).map((upstream) =>
      compact<Upstream>({
        DestinationType: upstream.destination_type || 'service',
        DestinationNamespace: upstream.destination_namespace,
        DestinationName: upstream.destination_name ?? '',
        Datacenter: upstream.datacenter ?? '',
        LocalBindAddress: upstream.local_bind_address,
        LocalBindPort: upstream.local_bind_port ?? 0,
        Config: upstream.config ?? null,
        MeshGateway: mesh(upstream.mesh_gateway),
      }),
    ),
    MeshGateway: mesh(raw.mesh_gateway),
    Expose: compact<Expose>({
      Checks: raw.expose?.checks,
      Paths: raw.expose?.paths?.map((path) => ({
        ListenerPort: path.listener_port ?? 0,
        Path: path.path ?? '',
        LocalPathPort: path.local_path_port ?? 0,
        Protocol: path.protocol ?? '',
        ParsedFromCheck: false,
      })),
    }),
  });
}

/**
 * Validates each service. The check definitions are not validated here. As in Consul, an invalid one is reported when it
 * is registered. This function runs after the conversion errors have been reported.
 * @throws ConfigError
 */
export function* validateServicesSliced(services: readonly ServiceDefinition[]): Generator<void, void> {
  for (const [index, service] of services.entries()) {
    const problem = serviceDefinitionProblem({ ...service, checks: [] });
    if (problem !== null) {
      throw new ConfigError(`service ${JSON.stringify(service.name)}: ${problem}`, `services[${index}]`);
    }
    yield;
  }
}

/** Converts the watches. One of a type that is not implemented is skipped with a warning. @throws ConfigError */
export function watchDefinitions(watches: readonly RawWatch[], problems: Conversions, warn: Warn): WatchDefinition[] {
  const definitions: WatchDefinition[] = [];
  for (const [index, watch] of watches.entries()) {
    const path = `watches[${index}]`;
    if (missingWatchTypes.has(watch.type ?? '')) {
      warn(`no effect in this version: ${path}: watches of the type ${watch.type} are not supported`, path);
      continue;
    }
    if (watch.service_id) warn(`no effect in this version: ${path}.service_id`, `${path}.service_id`);
    definitions.push(watchDefinition(watch, path, problems, warn));
  }
  return definitions;
}

/**
 * @param path the watch's position, such as `watches[0]`.
 * @throws ConfigError for an unknown type or a missing handler.
 */
function watchDefinition(raw: RawWatch, path: string, problems: Conversions, warn: Warn): WatchDefinition {
  const type = watchTypes.find((known) => known === raw.type);
  if (type === undefined) {
    if (raw.type === undefined) throw new ConfigError('watches: "type" is missing');
    throw new ConfigError(`watches: unsupported watch type: ${raw.type}. Use one of ${watchTypes.join(', ')}`);
  }
  const { tag } = raw;
  return {
    type,
    datacenter: raw.datacenter ?? '',
    token: raw.token ?? '',
    key: raw.key ?? '',
    prefix: raw.prefix ?? '',
    service: raw.service ?? '',
    tags: Array.isArray(tag)
      ? tag.map(String)
      : typeof tag === 'string' || typeof tag === 'number'
        ? [String(tag)]
        : [],
    passingOnly: raw.passingonly ?? false,
    state: raw.state ?? '',
    name: raw.name ?? '',
    filter: raw.filter ?? '',
    stale: raw.stale ?? false,
    handler: watchHandler(raw, path, problems, warn),
  };
}

function watchHandler(raw: RawWatch, path: string, problems: Conversions, warn: Warn): WatchHandler {
  const http = raw.http_handler_config;
  const kind = raw.handler_type || 'script';
  if (kind === 'http') {
    if (http?.path === undefined)
      throw new ConfigError("Requires 'path' to be set: watches[].http_handler_config.path");
    const timeout = resolveSpecialValue(`${path}.http_handler_config.timeout`, http.timeout, watchHttpTimeout, warn);
    return {
      kind: 'http',
      url: http.path,
      method: http.method || 'POST',
      timeoutMs: problems.durationMs('watches.http_handler_config.timeout', timeout || watchHttpTimeout.default, {
        container: http,
        key: 'timeout',
      }),
      header: http.header ?? {},
      tlsSkipVerify: http.tls_skip_verify ?? false,
    };
  }
  if (kind !== 'script') throw new ConfigError(`Handler type '${kind}' not recognized. Use script or http`);
  if (raw.args !== undefined && raw.handler) throw new ConfigError('Only one watch handler allowed');
  if (raw.args !== undefined && raw.args.length > 0) return { kind: 'script', args: raw.args };
  if (raw.handler) return { kind: 'shell', command: raw.handler };
  throw new ConfigError(
    'Must define a watch handler: set "args", or "handler_type": "http" with "http_handler_config"',
  );
}
