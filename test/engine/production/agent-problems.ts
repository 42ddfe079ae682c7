import { problemKindOf } from '../../../src/base/interfaces/index.ts';
import type { AgentProblem } from '../../../src/base/model/index.ts';
import type { Machine } from './machine.ts';

/**
 * Returns why `doctor` would fail on a host, or "" if the agent reports no such problem. Tests poll this before they run
 * `doctor`, because the request needs a small part of the command's CPU time.
 */
export async function failingProblems(host: Machine, token: string): Promise<string> {
  const request = 'curl -sSf --noproxy "*" -H "X-Consul-Token: $1" http://127.0.0.1:8500/v1/agent/problems';
  try {
    const { problems } = JSON.parse(await host.sh(request, token)) as { problems: AgentProblem[] };
    const failing = problems.filter(({ code }) => problemKindOf(code)?.isAdvisory !== true);
    return failing.map(({ title, cause }) => `${title}. ${cause}`).join('\n');
  } catch (error) {
    return String(error);
  }
}
