/**
 * Maps gateways to their services. The mapping is not stored, so there is no table to keep in sync. Each read derives
 * it from the gateway config entries, and expands the `*` wildcard from the catalog.
 */
import {
  CallError,
  type CheckServiceNode,
  type ConfigEntryOf,
  type GatewayService,
  type ServiceNode,
  wildcard,
} from '../../../base/model/index.ts';
import type { IndexedResult } from '../indexed-result.ts';
import type { StateStore } from '../store.ts';

type WatchList = string[] | undefined;
type GatewayKind = GatewayService['GatewayKind'];
type Gateway = ConfigEntryOf<GatewayKind>;
type Link = Omit<GatewayService, 'Service' | 'FromWildcard'>;

/** The service under which the servers register themselves. A gateway's `*` wildcard never includes it. */
const serverService = 'consul';

/**
 * The maximum number of results that repeat a service or an instance for a further listener. The results are built in
 * one step, and their number is that of the listeners times that of the services.
 */
const repeatedResultsMax = 50_000;

/** @throws CallError if the listeners of a gateway repeat too many services or instances. */
export function requireGatewayWithinLimit(gateway: string, repeatedResults: number): void {
  if (repeatedResults <= repeatedResultsMax) return;
  throw new CallError(
    `the listeners of gateway "${gateway}" repeat more than ${repeatedResultsMax} services or instances; use fewer listeners`,
  );
}

/**
 * Returns a gateway's services ordered by name and port. The list is empty if the gateway has no config entry.
 * @throws CallError if its wildcards expand to too many results.
 */
export function gatewayServices(
  store: StateStore,
  name: string,
  watch?: WatchList,
): IndexedResult<readonly GatewayService[]> {
  const { configEntries } = store;
  const ingress = configEntries.get('ingress-gateway', name, watch);
  const terminating = configEntries.get('terminating-gateway', name, watch);
  const gateway = (ingress.result ?? terminating.result) as Gateway | undefined;
  const byName = gateway === undefined ? [] : links(gateway);
  const named = new Set(byName.map(([service]) => service));
  let index = ingress.index;
  let matched: readonly string[] = [];
  if (named.has(wildcard)) {
    const everything = store.services(watch);
    index = Math.max(index, everything.index);
    matched = [...everything.result]
      .map(([one]) => one)
      .filter((one) => one !== serverService && !named.has(one) && isOrdinary(store, one));
    const wildcards = byName.filter(([service]) => service === wildcard).length;
    requireGatewayWithinLimit(name, (wildcards - 1) * matched.length);
  }
  const expanded = byName.flatMap(([service, link]): GatewayService[] => {
    if (service !== wildcard) return [{ ...link, Service: { Name: service } }];
    return matched.map((one) => ({ ...link, Service: { Name: one }, FromWildcard: true }));
  });
  return { index, result: expanded.sort(compareLinks) };
}

function compareLinks(a: GatewayService, b: GatewayService): number {
  if (a.Service.Name !== b.Service.Name) return a.Service.Name < b.Service.Name ? -1 : 1;
  return (a.Port ?? 0) - (b.Port ?? 0);
}

function links(gateway: Gateway): readonly (readonly [service: string, link: Link])[] {
  const base = {
    Gateway: { Name: gateway.Name },
    GatewayKind: gateway.Kind,
    CreateIndex: gateway.CreateIndex,
    ModifyIndex: gateway.ModifyIndex,
  };
  if (gateway.Kind === 'terminating-gateway') {
    return (gateway.Services ?? []).map(({ Name = '', ...tls }) => [Name, { ...base, ...tls }]);
  }
  return (gateway.Listeners ?? []).flatMap(({ Port = 0, Protocol = 'tcp', Services = [] }) => {
    // If a service is listed twice, the last entry wins.
    const byName = Services.map(
      ({ Name = '', Hosts }) => [Name, { ...base, Port, Protocol, ...(Hosts === undefined ? {} : { Hosts }) }] as const,
    );
    return [...new Map(byName)];
  });
}

/** Returns true if the service has an instance that is neither a proxy nor a gateway. */
function isOrdinary(store: StateStore, service: string): boolean {
  return store.serviceNodes(service).result.some(({ ServiceKind }) => ServiceKind === '');
}

/** Returns the names of the gateways of one kind that serve a service. */
function gatewaysOf(
  store: StateStore,
  kind: GatewayKind,
  service: string,
  watch: WatchList,
): IndexedResult<readonly string[]> {
  let index = store.configEntries.index(watch);
  const gateways = store.configEntries.ofKind(kind).filter((gateway) => {
    const names = links(gateway).map(([name]) => name);
    if (names.includes(service)) return true;
    if (!names.includes(wildcard) || service === serverService) return false;
    // A wildcard covers only registered services, so the result also depends on the service's instances.
    index = Math.max(index, store.serviceNodes(service, watch).index);
    return isOrdinary(store, service);
  });
  return { index, result: gateways.map(({ Name }) => Name) };
}

/** Returns the instances of the ingress gateways that expose the service. */
export function ingressHealth(
  store: StateStore,
  service: string,
  watch?: WatchList,
): IndexedResult<readonly CheckServiceNode[]> {
  return withInstances({ index: 1, result: [] }, gatewaysOf(store, 'ingress-gateway', service, watch), (name) => {
    const { index: of, result } = store.serviceHealth(name, watch);
    return { index: of, result: result.filter(({ Service }) => Service.Kind === 'ingress-gateway') };
  });
}

/** Returns the mesh endpoints of a service: its proxies, Connect-native instances and terminating gateways. */
export function meshHealth(
  store: StateStore,
  service: string,
  watch?: WatchList,
): IndexedResult<readonly CheckServiceNode[]> {
  const own = store.connectHealth(service, watch);
  return withInstances(own, gatewaysOf(store, 'terminating-gateway', service, watch), (name) => {
    const { index, result } = store.serviceHealth(name, watch);
    return { index, result: result.filter(({ Service }) => Service.Kind === 'terminating-gateway') };
  });
}

/**
 * Returns the instances that accept mesh traffic for a service, including its terminating gateways, as catalog rows.
 */
export function meshNodes(
  store: StateStore,
  service: string,
  watch?: WatchList,
): IndexedResult<readonly ServiceNode[]> {
  const own = store.connectNodes(service, watch);
  return withInstances(own, gatewaysOf(store, 'terminating-gateway', service, watch), (name) => {
    const { index, result } = store.serviceNodes(name, watch);
    return { index, result: result.filter(({ ServiceKind }) => ServiceKind === 'terminating-gateway') };
  });
}

function withInstances<T>(
  own: IndexedResult<readonly T[]>,
  gateways: IndexedResult<readonly string[]>,
  instancesOf: (gateway: string) => IndexedResult<readonly T[]>,
): IndexedResult<readonly T[]> {
  const baseIndex = Math.max(own.index, gateways.index);
  if (gateways.result.length === 0) return { index: baseIndex, result: own.result };
  const results = gateways.result.map(instancesOf);
  return {
    index: results.reduce((highest, { index }) => Math.max(highest, index), baseIndex),
    result: [...own.result, ...results.flatMap(({ result }) => result)],
  };
}
