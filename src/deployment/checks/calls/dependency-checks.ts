/** Reports, before any change, the calls between hosts that the Compose file shows to be impossible. */
import type { Call } from '../../decisions/calls/calls.ts';
import { certaintyOfCall } from '../../decisions/calls/certainty.ts';
import { obstaclesOf } from '../../decisions/calls/obstacles.ts';
import { hostNames } from '../../decisions/placement/service-on-host.ts';
import { isError } from '../../decisions/severity.ts';
import type { Situation } from '../../input/situation.ts';
import { type PlanFindings, refusalOrWarning } from '../finding.ts';

export function* checkDependencies(situation: Situation, calls: readonly Call[]): PlanFindings {
  const [refused, warned] = [new Set<string>(), new Set<string>()];
  for (const pair of Map.groupBy(calls, ({ from, to }) => `${from.service.name} ${to[0]!.service.name}`).values()) {
    const findings = pair.flatMap((call) => obstaclesOf(situation, call).map((obstacle) => ({ call, obstacle })));
    for (const [obstacle, found] of Map.groupBy(findings, (each) => each.obstacle)) {
      const { from, to } = found[0]!.call;
      const callers = hostNames(found.map(({ call }) => call.from));
      const isRefused = found.some(({ call }) => isError(situation, certaintyOfCall(situation, call)));
      const reported = isRefused ? refused : warned;
      // One added line often repairs several dependencies, and is then reported once.
      if (reported.has(obstacle)) continue;
      reported.add(obstacle);
      const text = `${from.service.name} on ${callers} cannot reach ${to[0]!.service.name} on ${hostNames(to)}, because ${obstacle}`;
      yield { ...refusalOrWarning(isRefused, text), obstacle };
    }
  }
}
