/** Plans the test of the result, from a new report of the hosts. */
import { warnOfPublishedBatchWorker } from '../checks/batches.ts';
import { checkProxyRoutes } from '../checks/calls/proxy-checks.ts';
import { checkAgents } from '../checks/project-checks.ts';
import type { Request } from '../input/situation.ts';
import { preparationSteps, servesVerification } from '../steps/preparation/comparison.ts';
import { schedule } from '../steps/schedule.ts';
import { finalSteps } from './deployment.ts';
import { examine } from './examination.ts';
import { type Plan, planOf } from './plan.ts';

/** Plans the steps that complete a new report for {@link planVerification}. */
export function planVerificationPreparation(report: string, request: Request): Plan {
  const examination = examine(report, request, 'verification');
  const { situation, placements, calls } = examination;
  const steps = preparationSteps(situation, placements, calls).filter(servesVerification);
  return { ...planOf(examination, steps), warnings: [] };
}

/**
 * Defines success: a new plan changes nothing. The steps wait for the services that are not known to be healthy, and
 * make the final connections.
 */
export function planVerification(report: string, request: Request): Plan {
  const examination = examine(report, request, 'verification');
  const { situation, placements, calls } = examination;
  checkAgents(situation, placements);
  const actions = situation.refusals.length > 0 ? [] : schedule(situation, placements, calls);
  for (const { site, description, effect } of actions) {
    if (effect !== 'update' && effect !== 'repair') continue;
    situation.refusals.push(
      `${site.service.name} on ${site.host.name} is not as the file describes it. A new plan would have this action: ${description}`,
    );
  }
  const waits = actions.filter(({ effect }) => effect === 'wait' || effect === 'confirm').flatMap(({ steps }) => steps);
  // The plan has already printed all other warnings.
  situation.warnings.length = 0;
  for (const { site } of actions) warnOfPublishedBatchWorker(situation, site);
  for (const placement of placements) checkProxyRoutes(situation, placement);
  return planOf(examination, [...waits, ...finalSteps(examination)]);
}
