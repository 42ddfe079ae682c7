/** Reports, before any change, the calls between hosts that the Compose file shows to be impossible. */
import { groupBy } from '../../../views/index.ts';
import type { Call } from '../../decisions/calls/calls.ts';
import { groundOfCall } from '../../decisions/calls/grounds.ts';
import { obstaclesOf } from '../../decisions/calls/obstacles.ts';
import { hostNames } from '../../decisions/placement/sites.ts';
import { isError } from '../../decisions/severity.ts';
import type { Situation } from '../../input/situation.ts';

export function checkDependencies(situation: Situation, calls: readonly Call[]): void {
  for (const pair of groupBy(calls, ({ from, to }) => `${from.service.name} ${to[0]!.service.name}`).values()) {
    const findings = pair.flatMap((call) => obstaclesOf(situation, call).map((obstacle) => ({ call, obstacle })));
    for (const [obstacle, found] of groupBy(findings, (each) => each.obstacle)) {
      const { from, to } = found[0]!.call;
      const callers = hostNames(found.map(({ call }) => call.from));
      const isRefused = found.some(({ call }) => isError(situation, groundOfCall(situation, call)));
      const texts = isRefused ? situation.refusals : situation.warnings;
      // One added line often repairs several dependencies, and is then reported once.
      if (texts.some((each) => each.endsWith(obstacle))) continue;
      texts.push(
        `${from.service.name} on ${callers} cannot reach ${to[0]!.service.name} on ${hostNames(to)}, because ${obstacle}`,
      );
    }
  }
}
