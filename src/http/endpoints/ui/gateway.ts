/**
 * Serves the services of a gateway (`/v1/catalog/gateway-services/`) and the service summaries for the UI
 * (`/v1/internal/ui/`).
 */
import type { GatewayService, QueryMeta, ServiceInfo } from '../../../base/model/index.ts';
import type { EndpointContext } from '../../endpoint-context.ts';
import type { Endpoint, Handler } from '../../endpoint.ts';
import { jsonList } from '../../json/cached-list-encoders.ts';
import { ServiceRowEncoder } from '../../json/nested-lists.ts';
import { metaHeaders, parseReadOptions, readSignal, readWithMeta } from '../../read-options.ts';
import type { ApiRequest } from '../../request.ts';
import { type HttpResponse, HttpError, json, jsonBody } from '../../response.ts';
import type { RouteWith } from '../../routes/route-table.ts';
import { summarizeServices } from './service-summary.ts';
import { readWithStaleFallback } from './nodes.ts';

export function gatewayEndpoints(api: EndpointContext): readonly Endpoint[] {
  const get = (pattern: RouteWith<'GET'>, handler: Handler): Endpoint => ({ pattern, methods: { GET: handler } });
  return [
    get('/v1/catalog/gateway-services/', (request) => gatewayServices(api, request)),
    get('/v1/internal/ui/services', (request) => serviceSummaries(api, request)),
    get('/v1/internal/ui/gateway-services-nodes/', (request) => gatewaySummaries(api, request)),
  ];
}

function gatewayName(request: ApiRequest): string {
  if (request.name === '') throw new HttpError(400, 'Missing gateway name');
  return request.name;
}

async function gatewayServices(api: EndpointContext, request: ApiRequest): Promise<HttpResponse> {
  const options = parseReadOptions(request, api.options());
  const ServiceName = gatewayName(request);
  const signal = readSignal(request, options);
  const { reply, consistency } = await readWithMeta(options, (query) =>
    api.caller.call('Catalog.GatewayServices', { ...query, ServiceName }, signal),
  );
  const headers = metaHeaders(reply, consistency);
  if (reply.Services.length === 0) return json(request, null, headers);
  return jsonList(request, reply.Services, gatewayServiceView, headers);
}

function gatewayServiceView(link: GatewayService): object {
  return {
    Gateway: link.Gateway,
    Service: link.Service,
    GatewayKind: link.GatewayKind,
    Port: link.Port || undefined,
    Protocol: link.Protocol || undefined,
    Hosts: link.Hosts?.length ? link.Hosts : undefined,
    CAFile: link.CAFile || undefined,
    CertFile: link.CertFile || undefined,
    KeyFile: link.KeyFile || undefined,
    SNI: link.SNI || undefined,
    FromWildcard: link.FromWildcard || undefined,
    CreateIndex: link.CreateIndex,
    ModifyIndex: link.ModifyIndex,
  };
}

async function serviceSummaries(api: EndpointContext, request: ApiRequest): Promise<HttpResponse> {
  const options = parseReadOptions(request, api.options());
  const signal = readSignal(request, options);
  const reply = await readWithStaleFallback(options, (query) => api.caller.call('Internal.ServiceDump', query, signal));
  return summariesOf(api, request, reply.Nodes, reply);
}

async function gatewaySummaries(api: EndpointContext, request: ApiRequest): Promise<HttpResponse> {
  const options = parseReadOptions(request, api.options());
  const ServiceName = gatewayName(request);
  const signal = readSignal(request, options);
  const reply = await readWithStaleFallback(options, (query) =>
    api.caller.call('Internal.GatewayServiceDump', { ...query, ServiceName }, signal),
  );
  return summariesOf(api, request, reply.Dump, reply);
}

const summaries = new ServiceRowEncoder();

async function summariesOf(
  api: EndpointContext,
  request: ApiRequest,
  dump: readonly ServiceInfo[],
  meta: QueryMeta,
): Promise<HttpResponse> {
  return jsonBody(
    summaries.body(await summarizeServices(api.clock, dump, ingressName(api)), request),
    metaHeaders(meta, null),
  );
}

/** Returns a function that builds the ingress DNS name of a service. */
function ingressName(api: EndpointContext): (service: string) => string {
  const { datacenter, dnsDomain } = api.options();
  const domain = dnsDomain.endsWith('.') ? dnsDomain : `${dnsDomain}.`;
  return (service) => `${service}.ingress.${datacenter}.${domain}`;
}
