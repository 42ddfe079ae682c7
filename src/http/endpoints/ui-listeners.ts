/** `/v1/internal/ui/listeners`: returns what the container of a service listens on, on any node of the datacenter. */
import type { EndpointContext } from '../endpoint-context.ts';
import type { Endpoint } from '../endpoint.ts';
import type { ApiRequest } from '../request.ts';
import { type HttpResponse, HttpError, json } from '../response.ts';

export function listenerEndpoints(api: EndpointContext): readonly Endpoint[] {
  return [{ pattern: '/v1/internal/ui/listeners', methods: { GET: (request) => readListeners(api, request) } }];
}

async function readListeners(api: EndpointContext, request: ApiRequest): Promise<HttpResponse> {
  const [node, serviceId] = [request.query.get('node'), request.query.get('service-id')];
  if (node === '' || serviceId === '') throw new HttpError(400, 'Missing node or service-id');
  if (api.agent.listeners === undefined) throw new HttpError(404, 'This agent cannot read sockets');
  return json(request, await api.agent.listeners.ask(node, serviceId));
}
