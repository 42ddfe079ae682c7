/**
 * Rejects a request that uses a Consul query parameter which its route does not implement. Ignoring the parameter could
 * return or change the wrong data. `restrictions` lists the parameters that are checked, and `routeParameters` lists
 * the routes that implement them. Unknown parameters are ignored, as in Consul.
 */
import type { ApiRequest } from '../request.ts';
import { badRequest } from '../response.ts';
import type { HttpMethod, RoutePattern, RouteWith } from './route-table.ts';

interface Restriction {
  readonly reason: string;
  /** The values that change nothing, in lower case. They are accepted on every route. */
  readonly neutralValues: readonly string[];
  /** The request header that has the same meaning as the parameter. */
  readonly header?: string;
  /** Limits the restriction to some routes. The other routes ignore the parameter. */
  readonly appliesTo?: (method: string, pattern: string) => boolean;
}

/** The objects below these paths belong to no namespace, so `ns` does not change their responses. */
const withoutNamespaces = [
  '/v1/agent/connect/ca/roots',
  '/v1/agent/members',
  '/v1/catalog/datacenters',
  '/v1/catalog/nodes',
  '/v1/connect/ca/',
  '/v1/coordinate/',
  '/v1/event/',
  '/v1/internal/federation-state',
  '/v1/operator/',
  '/v1/query',
  '/v1/snapshot',
  '/v1/status/',
];

const namespaces: Restriction = {
  reason: 'Namespaces are a Consul Enterprise feature',
  neutralValues: ['', 'default'],
};
const samenessGroups: Restriction = { reason: 'Sameness groups are a Consul Enterprise feature', neutralValues: [''] };
const eventFilter: Restriction = {
  reason: 'Events are listed only by name; pass this filter when you fire the event',
  neutralValues: [''],
  appliesTo: (_, pattern) => pattern === '/v1/event/list',
};

const restrictions = {
  ns: {
    ...namespaces,
    header: 'X-Consul-Namespace',
    appliesTo: (_, pattern) => !withoutNamespaces.some((prefix) => pattern.startsWith(prefix)),
  },
  'authmethod-ns': namespaces,
  partition: {
    reason: 'Partitions are a Consul Enterprise feature',
    neutralValues: ['', 'default'],
    header: 'X-Consul-Partition',
  },
  peer: { reason: 'Cluster peering is not supported; use "dc" to query another datacenter', neutralValues: [''] },
  'sameness-group': samenessGroups,
  sg: samenessGroups,
  // This parameter is a flag, so an empty value turns it on. Only `false` is therefore accepted.
  'merge-central-config': {
    reason: 'Central service configuration is not supported; read the defaults from /v1/config',
    neutralValues: ['false'],
  },
  filter: { reason: 'This endpoint does not support filter expressions', neutralValues: [''] },
  'node-meta': { reason: 'This endpoint cannot filter by node metadata', neutralValues: [''] },
  cas: {
    reason: 'This endpoint does not support check-and-set',
    neutralValues: [''],
    appliesTo: (method) => method !== 'GET',
  },
  node: eventFilter,
  service: eventFilter,
  tag: eventFilter,
} as const satisfies Readonly<Record<string, Restriction>>;

type Parameter = keyof typeof restrictions;
type Route = { [M in HttpMethod]: `${M} ${RouteWith<M> & RoutePattern}` }[HttpMethod];

/** The restricted parameters that each route implements. */
export const routeParameters: { readonly [R in Route]?: readonly Parameter[] } = {
  'GET /v1/agent/checks': ['filter'],
  'GET /v1/agent/members': ['filter'],
  'GET /v1/agent/services': ['filter'],
  'GET /v1/catalog/connect/': ['filter', 'node-meta'],
  'GET /v1/catalog/node-services/': ['filter', 'node-meta'],
  'GET /v1/catalog/node/': ['filter', 'node-meta'],
  'GET /v1/catalog/nodes': ['filter', 'node-meta'],
  'GET /v1/catalog/service/': ['filter', 'node-meta'],
  'GET /v1/catalog/services': ['filter', 'node-meta'],
  'GET /v1/connect/intentions': ['filter'],
  'GET /v1/health/checks/': ['filter', 'node-meta'],
  'GET /v1/health/connect/': ['filter', 'node-meta'],
  'GET /v1/health/ingress/': ['filter', 'node-meta'],
  'GET /v1/health/node/': ['filter'],
  'GET /v1/health/service/': ['filter', 'node-meta'],
  'GET /v1/health/state/': ['filter', 'node-meta'],
  'GET /v1/internal/ui/nodes': ['filter'],
  'GET /v1/internal/ui/services': ['filter'],
  'PUT /v1/config': ['cas'],
  'PUT /v1/kv/': ['cas'],
  'DELETE /v1/kv/': ['cas'],
  'PUT /v1/operator/autopilot/configuration': ['cas'],
};

const byName: ReadonlyMap<string, Restriction> = new Map(Object.entries(restrictions));
const headers = [...byName].flatMap(([name, { header }]) =>
  header === undefined ? [] : [{ name, header, key: header.toLowerCase() as Lowercase<string> }],
);

/** @throws HttpError 400 that names the first header or parameter that the route does not support. */
export function rejectUnsupportedParameters(pattern: string, request: ApiRequest): void {
  // Only API routes are checked, because the web UI uses query parameters such as `filter` for its own state.
  if (!pattern.startsWith('/v1/')) return;
  const { method, query } = request;
  for (const { name, header, key } of headers) {
    const value = request.header(key);
    const reason = value === '' ? undefined : rejectionReason(method, pattern, name, [value]);
    if (reason !== undefined) throw badRequest(`Invalid header: "${header}" - ${reason}`);
  }
  if (query.isEmpty) return;
  for (const name of query.names) {
    const reason = byName.has(name) ? rejectionReason(method, pattern, name, query.all(name)) : undefined;
    if (reason !== undefined) throw badRequest(`Invalid query parameter: "${name}" - ${reason}`);
  }
}

function rejectionReason(method: string, pattern: string, name: string, values: readonly string[]): string | undefined {
  const { reason, neutralValues, appliesTo } = byName.get(name)!;
  const table: Readonly<Record<string, readonly string[]>> = routeParameters;
  const isAccepted =
    appliesTo?.(method, pattern) === false ||
    table[`${method} ${pattern}`]?.includes(name) === true ||
    values.every((value) => neutralValues.includes(value.toLowerCase()));
  return isAccepted ? undefined : reason;
}
