/** `/v1/internal/ui/hosts`: returns the reports in which the agents describe their containers and problems. */
import { failedWith, type HostReportsView, methodNotFound, type ReceivedHostReport } from '../../base/model/index.ts';
import { withDecisions } from '../../host/registrator/index.ts';
import type { EndpointContext } from '../endpoint-context.ts';
import type { Endpoint } from '../endpoint.ts';
import { uncachedList } from '../json/chunk-encoders.ts';
import { fieldsBody } from '../json/nested-lists.ts';
import { filteredByAclsHeader, parseTarget } from '../read-options.ts';
import type { ApiRequest } from '../request.ts';
import { type HttpResponse, json, jsonBody } from '../response.ts';

export function hostReportEndpoints(api: EndpointContext): readonly Endpoint[] {
  return [{ pattern: '/v1/internal/ui/hosts', methods: { GET: (request) => readReports(api, request) } }];
}

async function readReports(api: EndpointContext, request: ApiRequest): Promise<HttpResponse> {
  const query = {
    ...parseTarget(request, api.options()),
    Node: request.query.get('node'),
    Name: request.query.get('name'),
    OnlyProblems: request.query.has('problems'),
  };
  const hosts: ReceivedHostReport[] = [];
  let isFiltered = false;
  try {
    for (let Offset = 0; ;) {
      const page = await api.caller.call('Internal.HostReports', { ...query, Offset });
      for (const { Node, Status, AgeMs, Report, Decisions } of page.Reports) {
        hosts.push({
          node: Node,
          status: Status,
          ageMs: AgeMs,
          ...Report,
          containers: withDecisions(Report.containers, Decisions),
        });
      }
      isFiltered ||= page.ResultsFilteredByACLs === true;
      if (page.NextOffset <= Offset) break;
      Offset = page.NextOffset;
    }
  } catch (error) {
    if (!failedWith(error, methodNotFound)) throw error;
    return json(request, { isSupported: false, hosts: [] } satisfies HostReportsView);
  }
  hosts.sort((a, b) => (a.node < b.node ? -1 : 1));
  const body = fieldsBody({ isSupported: true, hosts: uncachedList(hosts, (host) => host) }, request);
  return await jsonBody(body, isFiltered ? [filteredByAclsHeader] : []);
}
