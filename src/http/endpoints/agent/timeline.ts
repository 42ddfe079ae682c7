/**
 * `/v1/agent/timeline`: lists the events of this host, oldest first, for the UI and for scripts. `container` and
 * `since` (ms since the Unix epoch) filter the list. Requires `agent:read`. An event about a service or check is
 * included only if the token may read that service or check.
 */
import type { TimelineEvent } from '../../../base/model/index.ts';
import type { Authorizer } from '../../../cluster/server/index.ts';
import { authorize } from '../../agent-acl-guards.ts';
import type { EndpointContext } from '../../endpoint-context.ts';
import type { Endpoint } from '../../endpoint.ts';
import { waitForLocalIndex } from '../local-blocking-queries.ts';
import type { ApiRequest } from '../../request.ts';
import { type HttpResponse, HttpError, json } from '../../response.ts';

/** The response body. */
export interface TimelineView {
  readonly events: readonly TimelineEvent[];
}

export function agentTimelineEndpoints(api: EndpointContext): readonly Endpoint[] {
  return [{ pattern: '/v1/agent/timeline', methods: { GET: (request) => readTimeline(api, request) } }];
}

function mayRead(authorizer: Authorizer, event: TimelineEvent, nodeName: string): boolean {
  if (event.service !== '') return authorizer.may('service:read', event.service);
  return event.check === undefined || authorizer.may('node:read', nodeName);
}

async function readTimeline(api: EndpointContext, request: ApiRequest): Promise<HttpResponse> {
  const { timeline } = api.agent;
  if (timeline === undefined) throw new HttpError(404, 'This agent does not record a timeline');
  const since = request.query.get('since');
  if (!/^\d{0,15}$/.test(since)) throw new HttpError(400, 'Invalid since: expected a Unix timestamp in milliseconds');
  const index = await waitForLocalIndex(api, request, [timeline]);
  const authorizer = await authorize(api, request);
  const events = timeline
    .read({
      since: Number(since),
      container: request.query.get('container'),
      withChecks: request.query.has('checks'),
      withPauses: request.query.has('pauses'),
    })
    .filter((event) => authorizer === null || mayRead(authorizer, event, api.agent.nodeName));
  const view: TimelineView = { events };
  return json(request, view, [index]);
}
