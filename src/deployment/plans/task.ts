/** Plans `run`. */
import { warnOfUndeliveredContent } from '../checks/data/role-checks.ts';
import { checkChangedNetworks } from '../checks/host-checks.ts';
import { checkChoices, describeSkippedBuilds } from '../checks/image-checks.ts';
import { choicesOf } from '../decisions/images/choice.ts';
import { readCopies } from '../decisions/paths/copies.ts';
import type { Request } from '../input/situation.ts';
import { copyingOf, mountPointSteps } from '../steps/copies.ts';
import { dataSteps } from '../steps/data.ts';
import { check, examine } from './examination.ts';
import { type Plan, planOf } from './plan.ts';

/** Plans what a one-off container needs on its host. Its own command shows whether its calls work. */
export function planTask(report: string, request: Request): Plan {
  const examination = examine(report, request, 'deployment');
  const { situation, placements } = examination;
  check(examination);
  checkChangedNetworks(situation);
  const choices = choicesOf(situation, placements);
  checkChoices(situation, choices);
  situation.warnings.push(...describeSkippedBuilds(choices));
  warnOfUndeliveredContent(situation, placements);
  const site = placements[0]?.targets[0];
  if (site === undefined || situation.refusals.length > 0) return planOf(examination, []);
  const copies = readCopies(examination.report, situation, placements);
  const copying = copyingOf(situation.project, placements, copies);
  // Docker also resolves a container's host name, so the service's own would lead calls to the task.
  const hostname = site.service.definition.hostname === undefined ? [] : [`${site.service.name}-run`];
  return planOf(examination, [
    ...copying.steps,
    ...mountPointSteps([site], copies),
    ...dataSteps(placements),
    ['select_task', site.host.name, site.host.images.get(site.service.image)!.id, ...hostname],
  ]);
}
