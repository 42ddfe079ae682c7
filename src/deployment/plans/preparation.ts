/** Plans the rounds that complete the report. They change no container. */
import { groupBy } from '../../views/index.ts';
import { checkDerivable } from '../checks/derivation-checks.ts';
import { additionsOf } from '../decisions/additions.ts';
import { choicesOf } from '../decisions/images/choice.ts';
import { readCopies } from '../decisions/paths/copies.ts';
import type { Request } from '../input/situation.ts';
import type { PreparationStep, Round } from '../script/step.ts';
import { capabilitySteps, comparisonSteps, preparationSteps } from '../steps/preparation/comparison.ts';
import { contentsSteps, describingSteps, pathSurveySteps, volumeSurveySteps } from '../steps/preparation/files.ts';
import {
  acquisitionSteps,
  auxiliaryImageSteps,
  imageCopySteps,
  imageSurveySteps,
  needsSecondRound,
} from '../steps/preparation/images.ts';
import { check, type Examination, examine } from './examination.ts';
import { type Plan, planOf } from './plan.ts';

/** Checks the deployment, and plans the steps that complete the report for {@link planDeployment}. */
export function planPreparation(report: string, request: Request): Plan {
  const examination = examine(report, request, 'preparation');
  return { ...planOf(examination, nextRound(examination)), warnings: [] };
}

/** A round is skipped if no decision depends on it. The checks precede the pulls and builds, which can take long. */
function nextRound(examination: Examination): readonly PreparationStep[] {
  const { report, situation, placements, calls } = examination;
  const isDue = (round: Round): boolean => report.find('completed', round) === undefined;
  const survey =
    situation.workstation.hasCurrentScript && isDue('survey')
      ? [
          ...pathSurveySteps(situation),
          ...volumeSurveySteps(situation, placements),
          ...imageSurveySteps(situation, placements),
        ]
      : [];
  if (survey.length > 0) return [...survey, ['complete_round', '-', 'survey']];
  check(examination);
  const choices = choicesOf(situation, placements);
  const acquisitions = isDue('images') ? [...describingSteps(placements), ...acquisitionSteps(situation, choices)] : [];
  if (isDue('images') && choices.some(needsSecondRound)) return [...acquisitions, ['complete_round', '-', 'images']];
  return [
    ...acquisitions,
    ...imageCopySteps(choices),
    ...auxiliaryImageSteps(situation, placements),
    ...preparationSteps(situation, placements, calls),
    ...contentsSteps(situation, placements),
  ];
}

/**
 * Plans the rest of the preparation, which needs the images. It gives each host its additions, and compares the containers
 * with the result.
 */
export function planDerivation(report: string, request: Request): Plan {
  const examination = examine(report, request, 'deployment');
  const { situation, placements } = examination;
  const { project, refusals } = situation;
  checkDerivable(situation, placements);
  const copies = readCopies(examination.report, situation, placements);
  const targets = project.block === undefined || refusals.length > 0 ? [] : placements.flatMap((each) => each.targets);
  const steps = [...groupBy(targets, ({ host }) => host.name)].flatMap(([host, sites]): PreparationStep[] => [
    ['set_additions', host, additionsOf(sites[0]!.host, sites, copies), ...sites.map(({ service }) => service.name)],
    ...comparisonSteps(project, host, sites),
  ]);
  return { ...planOf(examination, [...steps, ...capabilitySteps(situation, placements)]), warnings: [] };
}
