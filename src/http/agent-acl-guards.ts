/**
 * ACL guards for the endpoints of the agent and of its local services and checks, one table entry per endpoint. No
 * guard is installed while ACLs are disabled.
 */
import { runSliced } from '../base/lib/index.ts';
import { type HealthCheck, isAnonymousToken, permissionDeniedText } from '../base/model/index.ts';
import { type Authorizer, UnresolvedAuthorizer } from '../cluster/server/index.ts';
import type { EndpointContext } from './endpoint-context.ts';
import type { Endpoint } from './endpoint.ts';
import { filteredByAclsHeader } from './read-options.ts';
import type { ApiRequest } from './request.ts';
import { type Header, HttpError } from './response.ts';

/**
 * Resolves the caller's permissions. Null means that everything is allowed.
 * @throws CallError `ACL not found`.
 */
export async function authorize(api: EndpointContext, request: ApiRequest): Promise<Authorizer | null> {
  const { acl } = api.agent;
  return acl?.enabled === true ? await acl.resolve(request.token, request.method === 'GET') : null;
}

/**
 * Like {@link authorize}, for a list that the permissions filter.
 * @throws HttpError if the token cannot be checked, because an empty list would look complete.
 */
export async function authorizeList(api: EndpointContext, request: ApiRequest): Promise<Authorizer | null> {
  const authorizer = await authorize(api, request);
  if (!(authorizer instanceof UnresolvedAuthorizer)) return authorizer;
  throw new HttpError(403, authorizer.refusal);
}

export function permissionDenied(missing?: string): HttpError {
  return new HttpError(403, missing === undefined ? permissionDeniedText : `Permission denied: Missing ${missing}`);
}

type Guard = (api: EndpointContext, authorizer: Authorizer, request: ApiRequest) => void;

const agentRead: Guard = (api, authorizer) => {
  if (!authorizer.may('agent:read', api.agent.nodeName)) throw permissionDenied();
};
const readsNamedAgent: Guard = (_, authorizer, { query }) => {
  if (!authorizer.may('agent:read', query.get('node'))) throw permissionDenied();
};
const agentWrite: Guard = (api, authorizer) => {
  if (!authorizer.may('agent:write', api.agent.nodeName)) throw permissionDenied();
};
const changesService: Guard = (api, authorizer, { name }) => {
  if (name === '') return;
  const service = api.agent.services().get(name);
  // The error text matches Consul's, which prints the service ID and its namespace as a Go struct.
  if (service === undefined) throw new HttpError(500, `Unknown service {${JSON.stringify(name)} {}}`);
  requireService(authorizer, service.Service);
};
const changesCheck: Guard = (api, authorizer, { name }) => {
  if (name === '') return;
  const check = api.agent.checks().get(name);
  if (check === undefined) throw new HttpError(500, `Unknown check ${JSON.stringify(name)}`);
  // The permission is checked against the service's current name. The name stored in the check is outdated if the
  // service was re-registered under a new name.
  requireCheck(api, authorizer, api.agent.services().get(check.ServiceID)?.Service ?? '');
};
const readsService: Guard = (_, authorizer, { name }) => {
  if (!authorizer.may('service:read', name)) throw permissionDenied();
};
const readsServiceById: Guard = (api, authorizer, { name }) => {
  const service = api.agent.services().get(name);
  if (service !== undefined && !authorizer.may('service:read', service.Service)) throw permissionDenied();
};

/**
 * The guards by path pattern. List endpoints have no guard, because their handlers filter the results. For a change to
 * a service or check, the agent runs the complete authorization later, when it applies the change.
 */
const guards: Readonly<Record<string, Guard>> = {
  '/v1/agent/self': agentRead,
  '/v1/agent/host': (_, authorizer) => {
    if (!authorizer.maySingle('operator:read')) throw permissionDenied();
  },
  '/v1/operator/usage': (_, authorizer) => {
    if (!authorizer.maySingle('operator:read')) throw permissionDenied('operator:read');
    // The token must be able to read all nodes and services, because counts of only the readable ones would be wrong.
    for (const right of ['node:read', 'service:read'] as const) {
      if (!authorizer.mayAll(right)) throw permissionDenied(`${right} on all names`);
    }
  },
  '/v1/agent/metrics': agentRead,
  '/v1/agent/metrics/stream': agentRead,
  '/v1/agent/monitor': agentRead,
  '/v1/agent/problems': agentRead,
  '/v1/agent/registrator': agentRead,
  '/v1/agent/registrator/': agentRead,
  '/v1/agent/timeline': agentRead,
  '/v1/agent/container-logs/': agentWrite,
  '/v1/internal/ui/listeners': readsNamedAgent,
  '/v1/internal/ui/probe-record': readsNamedAgent,
  '/v1/agent/join/': agentWrite,
  '/v1/agent/leave': agentWrite,
  '/v1/agent/force-leave/': (_, authorizer) => {
    if (!authorizer.maySingle('operator:write')) throw permissionDenied();
  },
  '/v1/agent/reload': agentWrite,
  '/v1/agent/maintenance': (api, authorizer) => {
    if (!authorizer.may('node:write', api.agent.nodeName)) throw permissionDenied();
  },
  '/v1/agent/token/': agentWrite,
  '/v1/agent/service/': readsServiceById,
  '/v1/agent/service/deregister/': changesService,
  '/v1/agent/service/maintenance/': changesService,
  '/v1/agent/check/deregister/': changesCheck,
  '/v1/agent/check/pass/': changesCheck,
  '/v1/agent/check/warn/': changesCheck,
  '/v1/agent/check/fail/': changesCheck,
  '/v1/agent/check/update/': changesCheck,
  '/v1/agent/health/service/id/': readsServiceById,
  '/v1/agent/health/service/name/': readsService,
};

/**
 * Returns the guard of an endpoint, or undefined if it has none or ACLs are disabled. The guard throws HttpError or
 * CallError.
 */
export function guardOf(
  api: EndpointContext,
  { pattern }: Endpoint,
): ((request: ApiRequest) => Promise<void>) | undefined {
  const guard = Object.hasOwn(guards, pattern) ? guards[pattern] : undefined;
  if (guard === undefined || api.agent.acl?.enabled !== true) return undefined;
  return async (request) => {
    const authorizer = await authorize(api, request);
    if (authorizer !== null) guard(api, authorizer, request);
  };
}

/**
 * Returns the response header that tells the client that ACLs removed records from a list that the agent filters
 * itself. Anonymous requests never get this header.
 */
export async function aclFilterHeaders<T>(
  request: ApiRequest,
  records: Iterable<T>,
  isReadable: (record: T) => boolean,
): Promise<readonly Header[]> {
  if (isAnonymousToken(request.token)) return [];
  return (await runSliced(request.clock, everySliced(records, isReadable))) ? [] : [filteredByAclsHeader];
}

function* everySliced<T>(items: Iterable<T>, test: (item: T) => boolean): Generator<void, boolean> {
  for (const item of items) {
    if (!test(item)) return false;
    yield;
  }
  return true;
}

export function mayReadLocalCheck(authorizer: Authorizer, check: HealthCheck): boolean {
  return check.ServiceName === ''
    ? authorizer.may('node:read', check.Node)
    : authorizer.may('service:read', check.ServiceName);
}

function requireService(authorizer: Authorizer, service: string): void {
  if (!authorizer.may('service:write', service)) throw permissionDenied(`service:write on ${service}`);
}

function requireCheck(api: EndpointContext, authorizer: Authorizer, service: string): void {
  if (service !== '') requireService(authorizer, service);
  else if (!authorizer.may('node:write', api.agent.nodeName))
    throw permissionDenied(`node:write on ${api.agent.nodeName}`);
}
