/**
 * `/v1/agent/problems`: lists the agent's current problems. A problem is listed before any problems that it causes.
 * Requires `agent:read`.
 */
import type { AgentProblem } from '../../model/index.ts';
import type { EndpointContext } from '../endpoint-context.ts';
import type { Endpoint } from '../endpoint.ts';
import { json } from '../response.ts';

/** The response body. */
export interface ProblemsView {
  readonly problems: readonly AgentProblem[];
}

export function agentProblemEndpoints({ agent }: EndpointContext): readonly Endpoint[] {
  const view = (): ProblemsView => ({ problems: agent.problems() });
  return [{ pattern: '/v1/agent/problems', methods: { GET: (request) => json(request, view()) } }];
}
