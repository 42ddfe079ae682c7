/** Puts the steps of the preparation into rounds. Each round needs the results of the previous one. */
import { additionsOf } from '../../decisions/additions.ts';
import { choicesOf } from '../../decisions/images/choice.ts';
import type { Layout } from '../../decisions/layout.ts';
import type { Copies } from '../../decisions/paths/copies.ts';
import type { PreparationStep } from '../../script/step.ts';
import { capabilitySteps, comparisonSteps, preparationSteps } from './comparison.ts';
import { contentsSteps, describingSteps, pathSurveySteps, volumeSurveySteps } from './files.ts';
import { acquisitionSteps, auxiliaryImageSteps, imageCopySteps, imageSurveySteps, needsSecondRound } from './images.ts';

export function surveyRound({ situation, placements }: Layout): readonly PreparationStep[] {
  const steps = [
    ...pathSurveySteps(situation),
    ...volumeSurveySteps(situation, placements),
    ...imageSurveySteps(situation, placements),
  ];
  return steps.length > 0 ? [...steps, ['complete_round', '-', 'survey']] : [];
}

/** @param acquires Whether the images have yet to be pulled and built. */
export function imageRound({ situation, placements, calls }: Layout, acquires: boolean): readonly PreparationStep[] {
  const choices = choicesOf(situation, placements);
  const acquisitions = acquires ? [...describingSteps(placements), ...acquisitionSteps(situation, choices)] : [];
  if (acquires && choices.some(needsSecondRound)) return [...acquisitions, ['complete_round', '-', 'images']];
  return [
    ...acquisitions,
    ...imageCopySteps(choices),
    ...auxiliaryImageSteps(situation, placements),
    ...preparationSteps(situation, placements, calls),
    ...contentsSteps(situation, placements),
  ];
}

export function derivationRound({ situation, placements }: Layout, copies: Copies): readonly PreparationStep[] {
  const { project } = situation;
  const targets = project.block === undefined ? [] : placements.flatMap((each) => each.targets);
  const steps = [...Map.groupBy(targets, ({ host }) => host.name)].flatMap(([host, onHosts]): PreparationStep[] => [
    [
      'set_additions',
      host,
      additionsOf(onHosts[0]!.host, onHosts, copies),
      ...onHosts.map(({ service }) => service.name),
    ],
    ...comparisonSteps(project, host, onHosts),
  ]);
  return [...steps, ...capabilitySteps(situation, placements)];
}
