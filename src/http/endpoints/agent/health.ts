/**
 * `/v1/agent/health/service/`: reports the health of a local service as an HTTP status code for load balancers. Node
 * checks apply to every service on the node.
 */
import {
  type HealthCheck,
  nodeMaintenanceCheckId,
  type NodeService,
  serviceMaintenanceCheckPrefix,
} from '../../../base/model/index.ts';
import type { EndpointContext } from '../../endpoint-context.ts';
import type { Endpoint } from '../../endpoint.ts';
import { agentHealthCheckView, agentServiceView } from '../../json/record-view.ts';
import type { ApiRequest } from '../../request.ts';
import { type HttpResponse, Body, type Header, headerValue, HttpError, json } from '../../response.ts';

type Aggregate = 'passing' | 'warning' | 'critical' | 'maintenance';

const statusCodes: Readonly<Record<Aggregate, number>> = {
  passing: 200,
  warning: 429,
  critical: 503,
  maintenance: 503,
};

interface ServiceHealth {
  readonly status: Aggregate;
  readonly view: unknown;
}

export function agentHealthEndpoints(api: EndpointContext): readonly Endpoint[] {
  return [
    { pattern: '/v1/agent/health/service/id/', methods: { GET: (request) => byId(api, request) } },
    { pattern: '/v1/agent/health/service/name/', methods: { GET: (request) => byName(api, request) } },
  ];
}

function byId(api: EndpointContext, request: ApiRequest): HttpResponse {
  const id = request.name;
  // Matches Consul, which reports this client error with status 500.
  if (id === '') throw new HttpError(500, 'Bad request: Missing serviceID');
  const service = api.agent.services().get(id);
  if (service === undefined) {
    const reason = `ServiceId ${id} not found`;
    const body = wantsText(request) ? reason : { AggregatedStatus: 'critical', Service: null, Checks: null };
    return json(request, body, [reasonHeader(reason)], 404);
  }
  const { status, view } = healthOf(api, service);
  return healthResponse(request, statusCodes[status], status, view);
}

function byName(api: EndpointContext, request: ApiRequest): HttpResponse {
  const name = request.name;
  if (name === '') throw new HttpError(500, 'Bad request: Missing service Name');
  const found = [...api.agent.services().values()]
    .filter(({ Service }) => Service === name)
    .map((service) => healthOf(api, service));
  let code = 404;
  let reason = `ServiceName ${name} Not Found`;
  for (const { status } of found) {
    if (code !== 404 && statusCodes[status] <= code) continue;
    code = statusCodes[status];
    reason = status;
  }
  const views = found.map(({ view }) => view);
  return healthResponse(request, code, reason, views);
}

function healthOf(api: EndpointContext, service: NodeService): ServiceHealth {
  const checks = [...api.agent.checksOf(''), ...api.agent.checksOf(service.ID)];
  const status = aggregate(checks);
  const formatted = checks.map((check) => agentHealthCheckView({ ...check, CreateIndex: 0, ModifyIndex: 0 }));
  return { status, view: { AggregatedStatus: status, Service: agentServiceView(service), Checks: formatted } };
}

/**
 * Returns the worst status of the checks. Maintenance mode is reported as `maintenance` rather than `critical`, because
 * it is intentional.
 */
function aggregate(checks: readonly HealthCheck[]): Aggregate {
  let worst: Aggregate = 'passing';
  for (const { CheckID, Status } of checks) {
    if (CheckID === nodeMaintenanceCheckId || CheckID.startsWith(serviceMaintenanceCheckPrefix)) return 'maintenance';
    if (Status === 'critical') worst = 'critical';
    else if (Status === 'warning' && worst === 'passing') worst = 'warning';
  }
  return worst;
}

function wantsText(request: ApiRequest): boolean {
  const format = request.query.get('format');
  return format === '' ? request.header('accept').startsWith('text/plain') : format === 'text';
}

function reasonHeader(reason: string): Header {
  return ['X-Consul-Reason', headerValue(reason)];
}

function healthResponse(request: ApiRequest, status: number, reason: string, view: unknown): HttpResponse {
  if (!wantsText(request)) return json(request, view, [reasonHeader(reason)], status);
  return { status, headers: [['Content-Type', 'text/plain'], reasonHeader(reason)], body: new Body(reason) };
}
