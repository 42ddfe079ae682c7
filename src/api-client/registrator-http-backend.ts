/**
 * A registrator backend that registers services with an external Consul-compatible agent over HTTP. All requests are
 * idempotent, so a request whose connection is reset is retried once immediately. This covers keep-alive connections
 * that the agent has closed. The reconciler handles all other retries.
 */
import { encodeGoJson } from '../base/codec/index.ts';
import {
  type HealthCheck,
  type NodeService,
  type ServiceDefinition,
  serviceMaintenanceCheckPrefix,
} from '../base/model/index.ts';
import { catalogInstanceOf, type RegisteredService, type RegistrationBackend } from '../host/registrator/index.ts';
import { type AgentClient, AgentConnectionError, type ClientRequest, UnexpectedResponseError } from './agent-client.ts';
import { checkRegistrationBody, serviceRegistrationBody } from './service-registration-body.ts';

/** The timeout of one request, in ms. The agent serves these requests from memory. */
const registrationTimeoutMs = 10_000;
/**
 * The statuses that a proxy returns when the agent is unreachable. They do not mean that the agent rejected the
 * request.
 */
const gatewayStatuses: ReadonlySet<number> = new Set([502, 503, 504]);

/** The maximum number of terms in a `filter` expression. With more terms, the request is sent without a filter. */
const filterTermsMax = 8;

/** The agent rejected the request. The message is the agent's response body. */
export class RegistrationRejectedError extends Error {
  readonly statusCode: number;

  constructor(statusCode: number, text: string, options?: { cause?: unknown }) {
    super(text.trim() === '' ? `the agent responded with status ${statusCode}` : text.trim(), options);
    this.name = 'RegistrationRejectedError';
    this.statusCode = statusCode;
  }
}

/**
 * Converts an error response from the agent to a `RegistrationRejectedError`, whose status code tells the registrator
 * that the agent is reachable. A response with a status in `gatewayStatuses` and all other errors are returned
 * unchanged. See {@link RegistrationBackend}.
 */
export function asBackendError(error: unknown): unknown {
  if (!(error instanceof UnexpectedResponseError) || gatewayStatuses.has(error.status)) return error;
  return new RegistrationRejectedError(error.status, error.text, { cause: error });
}

/** Creates a backend that uses `client`. The caller must close the client. */
export function createHttpBackend(client: AgentClient): RegistrationBackend {
  const call = async <T>(signal: AbortSignal | undefined, send: (options: ClientRequest) => Promise<T>): Promise<T> => {
    const options: ClientRequest = { signal, timeoutMs: registrationTimeoutMs };
    try {
      try {
        return await send(options);
      } catch (error) {
        if (!(error instanceof AgentConnectionError) || !isConnectionReset(error) || signal?.aborted) throw error;
        return await send(options);
      }
    } catch (error) {
      throw asBackendError(error);
    }
  };
  const put = async (
    path: string,
    signal: AbortSignal | undefined,
    extraOptions: ClientRequest = {},
  ): Promise<void> => {
    await call(signal, (options) => client.ok('PUT', path, { ...options, ...extraOptions }));
  };
  const read = async <T>(
    path: string,
    signal: AbortSignal | undefined,
    extraOptions: ClientRequest = {},
  ): Promise<Record<string, T>> =>
    (await call(signal, (options) =>
      client.json<Record<string, T> | null>('GET', path, { ...options, ...extraOptions }),
    )) ?? {};
  const checksOf = (serviceId: string, signal?: AbortSignal): Promise<Record<string, HealthCheck>> =>
    read<HealthCheck>('/v1/agent/checks', signal, filterFor([['ServiceID', serviceId]]));
  const maintenanceOf = async (serviceId: string, signal?: AbortSignal): Promise<HealthCheck | undefined> =>
    (await checksOf(serviceId, signal))[`${serviceMaintenanceCheckPrefix}${serviceId}`];
  /**
   * Deregisters checks, because an agent keeps the status of a check that is registered again. A critical check stays,
   * because the service would be discoverable without it until the registration.
   */
  const removeResults = async (serviceId: string, checkIds: readonly string[], signal?: AbortSignal): Promise<void> => {
    if (checkIds.length === 0) return;
    const checks = await checksOf(serviceId, signal);
    for (const id of checkIds) {
      if ((checks[id]?.Status ?? 'critical') !== 'critical') await put(`/v1/agent/check/deregister/${id}`, signal);
    }
  };
  return {
    name: client.endpoint,

    async list(signal) {
      const [services, checks] = await Promise.all([
        read<NodeService>('/v1/agent/services', signal),
        read<HealthCheck>('/v1/agent/checks', signal),
      ]);
      return registeredServices(services, Object.values(checks));
    },

    async holders(serviceId, checkIds, signal) {
      const checkTerms = checkIds.map((id) => ['CheckID', id] as const);
      const [services, checksById] = await Promise.all([
        read<NodeService>('/v1/agent/services', signal, filterFor([['ID', serviceId]])),
        read<HealthCheck>('/v1/agent/checks', signal, filterFor([['ServiceID', serviceId], ...checkTerms])),
      ]);
      const checks = Object.values(checksById);
      const registered = registeredServices(services, checks);
      const checkOwners = checkIds.flatMap((id) => {
        const check = checksById[id] ?? checks.find(({ CheckID }) => differsOnlyInCase(CheckID, id));
        return check === undefined ? [] : [[id, check.ServiceID] as const];
      });
      return {
        service: registered.get(serviceId),
        caseVariants: [...registered.values()].filter(({ id }) => differsOnlyInCase(id, serviceId)),
        checks: new Map(checkOwners),
      };
    },

    async register(definition: ServiceDefinition, signal, others) {
      const maintenance = others?.previousId === undefined ? undefined : await maintenanceOf(others.previousId, signal);
      await removeResults(definition.id ?? '', others?.restart ?? [], signal);
      // `replace-existing-checks` deletes every check that the registration does not contain. If some of those checks
      // must be kept, the option is omitted and the unwanted checks are removed individually.
      const replacesAll = others === undefined || others.keep.length === 0;
      await put('/v1/agent/service/register', signal, {
        query: replacesAll ? { 'replace-existing-checks': 'true' } : {},
        headers: { 'Content-Type': 'application/json' },
        body: serviceRegistrationBody(definition),
      });
      for (const id of replacesAll ? [] : others.remove) await put(`/v1/agent/check/deregister/${id}`, signal);
      if (maintenance !== undefined) {
        const query = { enable: 'true', reason: maintenance.Notes };
        await put(`/v1/agent/service/maintenance/${definition.id}`, signal, { query });
      }
    },

    async addCheck(check, signal) {
      await put('/v1/agent/check/register', signal, {
        headers: { 'Content-Type': 'application/json' },
        body: checkRegistrationBody(check),
      });
    },

    async instancesOf({ name }, signal) {
      type Entries = readonly Parameters<typeof catalogInstanceOf>[0][];
      const entries = await call(signal, (options) =>
        client.json<Entries>('GET', `/v1/health/service/${name}`, { ...options, query: { stale: true } }),
      );
      return entries.map(catalogInstanceOf);
    },

    async deregister(serviceId, signal) {
      await put(`/v1/agent/service/deregister/${serviceId}`, signal);
    },

    async endDrain({ id }, reason, signal) {
      await put(`/v1/agent/service/maintenance/${id}`, signal, { query: { enable: 'false', reason } });
    },

    async setCheckStatus(checkId, status, output, signal) {
      // The output is sent in the body, because in the query it could exceed the server's header size limit.
      await put(`/v1/agent/check/update/${checkId}`, signal, {
        body: encodeGoJson({ Status: status, Output: output }),
      });
    },
  };
}

/**
 * Builds a filter for the entries that match at least one of the field-value pairs, ignoring case. The filter only
 * shortens the response, so it is omitted if a value would need quoting.
 */
function filterFor(terms: readonly (readonly [field: string, value: string])[]): ClientRequest {
  if (terms.length > filterTermsMax || terms.some(([, value]) => !/^\w[\w.:-]*$/.test(value))) return {};
  const matches = terms.map(([field, value]) => `${field} matches "(?i)^${value.replaceAll('.', '[.]')}$"`);
  return { query: { filter: matches.join(' or ') } };
}

/** The agent treats such IDs as different, but the catalog stores them as one ID. */
function differsOnlyInCase(a: string, b: string): boolean {
  return a !== b && a.toLowerCase() === b.toLowerCase();
}

function registeredServices(
  services: Readonly<Record<string, NodeService>>,
  checks: readonly HealthCheck[],
): ReadonlyMap<string, RegisteredService> {
  const byService = new Map<string, HealthCheck[]>();
  for (const check of checks) {
    const list = byService.get(check.ServiceID);
    if (list === undefined) byService.set(check.ServiceID, [check]);
    else list.push(check);
  }
  const registered = new Map<string, RegisteredService>();
  for (const [id, service] of Object.entries(services)) {
    const serviceChecks = byService.get(id) ?? [];
    const isMaintenance = (check: HealthCheck): boolean => check.CheckID.startsWith(serviceMaintenanceCheckPrefix);
    registered.set(id, {
      id,
      name: service.Service,
      address: service.Address,
      port: service.Port,
      ...secondaryAddress(service),
      tags: service.Tags ?? [],
      // Decoded objects have no prototype. The copy is a plain object, so that deep comparisons work as expected.
      meta: { ...service.Meta },
      maintenanceReason: serviceChecks.find(isMaintenance)?.Notes,
      checks: new Map(
        serviceChecks
          .filter((check) => !isMaintenance(check))
          .map((check) => [check.CheckID, { status: check.Status, output: check.Output, type: check.Type ?? '' }]),
      ),
    });
  }
  return registered;
}

/**
 * Returns the IPv6 address that a service has in addition to its main address. If the main address is IPv6, Consul
 * copies it into `lan_ipv6`, and that copy is ignored.
 */
function secondaryAddress({
  Address: address,
  TaggedAddresses: tagged,
}: NodeService): Pick<RegisteredService, 'ipv6Address'> {
  const ipv6 = tagged?.lan_ipv6?.Address;
  return ipv6 === undefined || ipv6 === address ? {} : { ipv6Address: ipv6 };
}

function isConnectionReset(error: AgentConnectionError): boolean {
  const { cause } = error;
  return cause instanceof Error && 'code' in cause && (cause.code === 'ECONNRESET' || cause.code === 'EPIPE');
}
