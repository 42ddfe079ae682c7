/**
 * `/v1/agent/registrator`: reports the container registration settings. For each container it also reports whether the
 * container is registered, why, and how to change that. Requires `agent:read`, because labels and addresses can be
 * sensitive.
 */
import { EngineError } from '../../../base/interfaces/index.ts';
import { redactUrl } from '../../../base/lib/index.ts';
import type { ContainerExit, DeployedContainer, ReportedCheck } from '../../../base/model/index.ts';
import type {
  ContainerExplanation,
  HostAddress,
  OpenConnections,
  Registrator,
  RegistratorStatus,
} from '../../../host/registrator/index.ts';
import { authorize } from '../../agent-acl-guards.ts';
import type { RegistratorApi, SharedContainerList } from '../../agent-api.ts';
import type { EndpointContext } from '../../endpoint-context.ts';
import type { Endpoint } from '../../endpoint.ts';
import { waitForLocalIndex } from '../local-blocking-queries.ts';
import type { ApiRequest } from '../../request.ts';
import { type HttpResponse, HttpError, json } from '../../response.ts';

/** The response body. */
export interface RegistratorView extends Pick<RegistratorApi, 'settings'> {
  /** The address at which other hosts reach this host's published ports. */
  readonly hostAddress: { readonly [K in keyof HostAddress]: HostAddress[K] | undefined };
  /** One entry per watched engine. Empty if this agent does not register containers. */
  readonly engines: readonly EngineView[];
  /** The recent exits of containers that were deployed or had services. */
  readonly exits?: readonly ContainerExit[];
  /** The state of the containers that `portolan deploy` has created. Omitted if there are none. */
  readonly deployed?: readonly DeployedContainer[];
  /** The details of the agent's checks, or of those that apply to the one container. Omitted if there are none. */
  readonly checks?: readonly ReportedCheck[];
}

interface EngineView {
  readonly status: RegistratorStatus;
  readonly containers: readonly ContainerExplanation[];
  /** The open TCP connections of one container, with `?connections`. */
  readonly connections?: OpenConnections;
  /** The reason why the containers could not be listed. */
  readonly error?: string;
}

export function agentRegistratorEndpoints(api: EndpointContext): readonly Endpoint[] {
  const methods = { GET: (request: ApiRequest) => readRegistrator(api, request) };
  return [
    { pattern: '/v1/agent/registrator', methods },
    { pattern: '/v1/agent/registrator/', methods },
  ];
}

async function readRegistrator(api: EndpointContext, request: ApiRequest): Promise<HttpResponse> {
  const { registrator } = api.agent;
  if (registrator === undefined) throw new HttpError(404, 'This agent cannot register containers');
  const { engines, lists, exits, deployed } = registrator;
  const settings = { ...registrator.settings, dockerHosts: registrator.settings.dockerHosts.map(redactUrl) };
  // Read the index first, so that the next response reports any change made while the containers are inspected.
  const index = await waitForLocalIndex(
    api,
    request,
    [...engines, exits, deployed, registrator.checks?.detailChanges].filter((each) => each !== undefined),
  );
  const name = request.name;
  const options = { countsConnections: request.query.has('connections'), isFresh: request.query.has('fresh') };
  const views = await Promise.all(
    engines.map((engine, at) => viewOf(engine, lists?.[at], name === '' ? undefined : name, options)),
  );
  const found = views.filter((view) => view !== undefined);
  if (found.length === 0 && name !== '') {
    const limit = settings.scope === 'own-networks' ? " on the agent's networks (registrator.scope)" : '';
    throw new HttpError(404, `No such container: ${name}${limit}`);
  }
  const isComplete = name === '' && found.every(({ error }) => error === undefined);
  const assessed = deployed && isComplete ? await deployed.update(found.flatMap(({ containers }) => containers)) : [];
  const { ipv4, ipv6, source, reach, missing } = registrator.hostAddress();
  const checks = await readableChecks(api, request, name === '' ? undefined : found);
  const view: RegistratorView = {
    settings,
    hostAddress: { ipv4, ipv6, source, reach, missing },
    engines: found.map((each) => ({ ...each, containers: deployed?.withVerdicts(each.containers) ?? each.containers })),
    ...(name === '' && exits && { exits: exits.current }),
    ...(assessed.length > 0 && { deployed: assessed }),
    ...(checks.length > 0 && { checks }),
  };
  return json(request, view, [index]);
}

/** @param selected Limits the checks to those of the node, and of the services with the names that these containers have. */
async function readableChecks(
  api: EndpointContext,
  request: ApiRequest,
  selected: readonly EngineView[] | undefined,
): Promise<readonly ReportedCheck[]> {
  const source = api.agent.registrator?.checks;
  if (source === undefined) return [];
  const authorizer = await authorize(api, request);
  const services = selected?.flatMap(({ containers }) => containers).flatMap((container) => container.services);
  const names = services && new Set(services.map(({ name }) => name));
  return source
    .reportedChecks()
    .filter(({ service }) =>
      service === ''
        ? authorizer?.may('node:read', api.agent.nodeName) !== false
        : names?.has(service) !== false && authorizer?.may('service:read', service) !== false,
    );
}

/** Returns undefined if this engine has no such container. */
async function viewOf(
  engine: Registrator,
  list: SharedContainerList | undefined,
  container: string | undefined,
  { countsConnections, isFresh }: { readonly countsConnections: boolean; readonly isFresh: boolean },
): Promise<EngineView | undefined> {
  try {
    const containers =
      list && container === undefined ? await list.renew() : (await engine.explain(container, { isFresh })).containers;
    if (container === undefined || !countsConnections) return { status: engine.status(), containers };
    return { status: engine.status(), containers, connections: await engine.countConnections(container) };
  } catch (error) {
    if (!(error instanceof EngineError)) throw error;
    if (error.statusCode === 404) return undefined;
    return { status: engine.status(), containers: [], error: error.message };
  }
}
