/**
 * `/v1/agent/registrator`: which settings registration of containers follows here, what became of each container and
 * why, and what changes it. Reading it takes `agent:read`, because labels and addresses can tell much.
 */
import { EngineError } from '../../interfaces/index.ts';
import type { ContainerExplanation, HostAddress, Registrator, RegistratorStatus } from '../../registrator/index.ts';
import type { RegistratorDoor } from '../agent-api.ts';
import type { Api } from '../endpoint-context.ts';
import type { Endpoint } from '../endpoint.ts';
import { newIndex } from '../local-index.ts';
import type { ApiRequest } from '../request.ts';
import { type Answer, HttpError, json } from '../response.ts';

/** The answer's body. */
export interface RegistratorView extends Pick<RegistratorDoor, 'settings'> {
  /** Where others reach what this host publishes. */
  readonly hostAddress: { readonly [K in keyof HostAddress]: HostAddress[K] | undefined };
  /** One for each engine that is watched; none when this agent registers no containers. */
  readonly engines: readonly EngineView[];
}

export interface EngineView {
  readonly status: RegistratorStatus;
  readonly containers: readonly ContainerExplanation[];
  /** Why the containers cannot be told. */
  readonly error?: string;
}

export function agentRegistratorEndpoints(api: Api): readonly Endpoint[] {
  const methods = { GET: (request: ApiRequest) => readRegistrator(api, request) };
  return [
    { pattern: '/v1/agent/registrator', methods },
    { pattern: '/v1/agent/registrator/', methods },
  ];
}

async function readRegistrator(api: Api, request: ApiRequest): Promise<Answer> {
  const { registrator } = api.agent;
  if (registrator === undefined) throw new HttpError(404, 'This agent cannot register containers');
  const { settings, engines } = registrator;
  // Before the containers are looked at: what changes meanwhile is told by the next answer.
  const index = await newIndex(api, request, engines);
  const name = request.name;
  const views = await Promise.all(engines.map((engine) => viewOf(engine, name === '' ? undefined : name)));
  const found = views.filter((view) => view !== undefined);
  if (found.length === 0 && name !== '') throw new HttpError(404, `No such container: ${name}`);
  const { ipv4, ipv6, source, reach, missing } = registrator.hostAddress();
  const view: RegistratorView = { settings, hostAddress: { ipv4, ipv6, source, reach, missing }, engines: found };
  return json(request, view, [index]);
}

/** Undefined when this engine knows no such container. */
async function viewOf(engine: Registrator, container: string | undefined): Promise<EngineView | undefined> {
  try {
    const { containers } = await engine.explain(container);
    return { status: engine.status(), containers };
  } catch (error) {
    if (!(error instanceof EngineError)) throw error;
    if (error.statusCode === 404) return undefined;
    return { status: engine.status(), containers: [], error: error.message };
  }
}
