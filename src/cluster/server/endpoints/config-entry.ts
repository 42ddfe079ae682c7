/** Handles `ConfigEntry.*`. Config entries hold datacenter-wide settings. */
import { ConcurrencyLimiter } from '../../../base/lib/index.ts';
import {
  CallError,
  configEntryModified,
  configEntryProblem,
  type ConfigEntryRequest,
  type ConfigEntryKind,
  type ConfigEntryOf,
  isConfigEntryKind,
  normalizeConfigEntry,
  type QueryMeta,
  type ServiceConfigRequest,
  type ServiceConfigResponse,
} from '../../../base/model/index.ts';
import type { StateStore } from '../../state/index.ts';
import { type EndpointDependencies, type Handlers, queryMeta, timed } from '../endpoint-context.ts';

/** The only valid name of a `proxy-defaults` entry. */
const proxyDefaultsName = 'global';
const applySample: readonly string[] = ['config_entry', 'apply'];
const deleteSample: readonly string[] = ['config_entry', 'delete'];

type Calls =
  | 'ConfigEntry.Apply'
  | 'ConfigEntry.Delete'
  | 'ConfigEntry.Get'
  | 'ConfigEntry.List'
  | 'ConfigEntry.ListAll'
  | 'ConfigEntry.ResolveServiceConfig';

export function configEntryHandlers(endpoint: EndpointDependencies): Handlers<Calls> {
  const { store, queries, log } = endpoint;
  // Writes run one at a time, because two entries can each pass the check and together exceed the limit on targets.
  const writes = new ConcurrencyLimiter(1);
  const write = (request: ConfigEntryRequest, expectedIndex?: number): Promise<boolean | null> =>
    writes.run(() => {
      const { Kind, Name } = request.Entry;
      if (expectedIndex !== undefined && store.configEntries.get(Kind, Name).result?.ModifyIndex !== expectedIndex) {
        throw new CallError(configEntryModified);
      }
      store.configEntries.requireChainsWithinLimit(request);
      return log.propose({ type: 'ConfigEntry', request });
    });
  return {
    'ConfigEntry.Apply': async (request) => {
      const Entry = normalizeConfigEntry(request.Entry);
      const problem = configEntryProblem(Entry);
      if (problem !== null) throw new CallError(problem);
      // An unknown operation is treated as `upsert`.
      const Op = request.Op === 'upsert-cas' ? 'upsert-cas' : 'upsert';
      return await timed(endpoint, applySample, async () => (await write({ ...request, Op, Entry })) ?? false);
    },
    'ConfigEntry.Delete': async (request) => {
      const Entry = normalizeConfigEntry(request.Entry);
      return await timed(endpoint, deleteSample, async () => {
        const expectedIndex = request.Op === 'delete-cas' ? (request.Entry.ModifyIndex ?? 0) : undefined;
        await write({ ...request, Op: 'delete', Entry }, expectedIndex);
        return null;
      });
    },
    'ConfigEntry.Get': (request, signal) => {
      requireKind(request.Kind);
      return queries.run(
        request,
        (watch) => {
          const { index, result } = store.configEntries.get(request.Kind, request.Name ?? '', watch);
          return { ...queryMeta(endpoint, index), Entry: result ?? null };
        },
        signal,
      );
    },
    'ConfigEntry.List': (request, signal) => {
      if (request.Kind !== '') requireKind(request.Kind);
      return queries.run(
        request,
        (watch) => {
          const { index, result } = store.configEntries.list(request.Kind, watch);
          return { ...queryMeta(endpoint, index), Kind: request.Kind, Entries: result };
        },
        signal,
      );
    },
    'ConfigEntry.ListAll': (request, signal) =>
      queries.run(
        request,
        (watch) => {
          const { index, result } = store.configEntries.list('', watch);
          return { ...queryMeta(endpoint, index), Entries: result };
        },
        signal,
      ),
    'ConfigEntry.ResolveServiceConfig': (request, signal) =>
      queries.run(
        request,
        (watch) => {
          const { index, config } = resolveServiceConfig(store, request, watch);
          return { ...queryMeta(endpoint, Math.max(1, index)), ...config };
        },
        signal,
      ),
  };
}

type ServiceConfig = Omit<ServiceConfigResponse, keyof QueryMeta>;

/**
 * Resolves the configuration of a service's proxy. The service defaults override the proxy defaults. The result also
 * contains the protocol of each upstream.
 */
function resolveServiceConfig(
  store: StateStore,
  { Name, Upstreams, UpstreamIDs }: ServiceConfigRequest,
  watch: string[] | undefined,
): { readonly index: number; readonly config: ServiceConfig } {
  let index = 0;
  const entry = <K extends ConfigEntryKind>(kind: K, name: string): ConfigEntryOf<K> | undefined => {
    const found = store.configEntries.get(kind, name, watch);
    index = Math.max(index, found.index);
    // The cast is safe because the store looks entries up by kind, so the result has the requested kind.
    return found.result as ConfigEntryOf<K> | undefined;
  };
  const proxy = entry('proxy-defaults', proxyDefaultsName);
  const service = entry('service-defaults', Name);
  const upstreamConfig = (name: string): Readonly<Record<string, unknown>> | undefined => {
    const protocol = entry('service-defaults', name)?.Protocol || proxy?.Config?.['protocol'];
    return protocol ? { protocol } : undefined;
  };
  const named = (Upstreams ?? []).flatMap((name) => {
    const config = upstreamConfig(name);
    return config === undefined ? [] : [[name, config] as const];
  });
  const identified = (UpstreamIDs ?? []).flatMap((Upstream) => {
    const Config = upstreamConfig(Upstream.ID);
    return Config === undefined ? [] : [{ Upstream, Config }];
  });
  const ProxyConfig = { ...proxy?.Config, ...(service?.Protocol ? { protocol: service.Protocol } : {}) };
  return {
    index,
    config: {
      ProxyConfig: Object.keys(ProxyConfig).length === 0 ? null : ProxyConfig,
      UpstreamConfigs: named.length === 0 ? null : Object.fromEntries(named),
      UpstreamIDConfigs: identified.length === 0 ? null : identified,
      MeshGateway: service?.MeshGateway?.Mode ? service.MeshGateway : (proxy?.MeshGateway ?? {}),
      Expose: service?.Expose?.Checks || service?.Expose?.Paths?.length ? service.Expose : (proxy?.Expose ?? {}),
    },
  };
}

function requireKind(kind: string): void {
  if (!isConfigEntryKind(kind)) throw new CallError(`invalid config entry kind: ${kind}`);
}
