/** Turns the report of deploy/application.sh into its next steps. */
import { groupBy } from '../views/index.ts';
import { warnOfPublishedBatchWorker } from './checks/batches.ts';
import { checkDependencies } from './checks/dependency-checks.ts';
import { checkDerivable, checkSeparations, warnOfCheckedPort } from './checks/derivation-checks.ts';
import { checkChangedNetworks, warnOfChangedVolumes, warnOfOtherProjects } from './checks/host-checks.ts';
import { checkChoices, checkImages, describeSkippedBuilds, warnOfUpgradingTakeover } from './checks/image-checks.ts';
import { checkOrphans, warnOfRemovedNames } from './checks/orphan-checks.ts';
import {
  checkDataListings,
  checkRelativePaths,
  checkUnknownContents,
  warnOfHomeDirectory,
} from './checks/path-checks.ts';
import { checkCapabilities, checkKernels, checkPrivatePorts } from './checks/private-port-checks.ts';
import {
  checkAgents,
  checkAppendedHosts,
  checkDuplicateHosts,
  checkJob,
  checkProjectName,
  checkUnknownHosts,
  warnOfEmptyRemoval,
} from './checks/project-checks.ts';
import { checkProxyRoutes } from './checks/proxy-checks.ts';
import { warnOfReadOnlyDirectories, warnOfUndeliveredContent, warnOfUnwritableData } from './checks/role-checks.ts';
import { warnOfUnknownKeys } from './checks/service-keys.ts';
import { checkSocketProxies } from './checks/socket-proxy-checks.ts';
import { checkHostsKey, warnOfMisspelledLabels } from './checks/spelling-checks.ts';
import { checkWriters } from './checks/writer-checks.ts';
import { guardData } from './data/guard.ts';
import { mountRows } from './data/rows.ts';
import { contentsSteps, volumeSurveySteps } from './data/survey.ts';
import { warnOfRemainingPaths, warnOfUnmountedData } from './data/unmounted.ts';
import { additionsOf } from './derivation/additions.ts';
import { cleaningSteps, copyingOf, describingSteps, mountPointSteps, readCopies } from './derivation/copies.ts';
import { type Examination, examine, type Plan, planOf } from './examination.ts';
import { choicesOf } from './images/choice.ts';
import {
  acquisitionSteps,
  auxiliaryImageSteps,
  imageCopySteps,
  imageSurveySteps,
  needsSecondRound,
} from './images/steps.ts';
import { shortIdOf } from './input/images.ts';
import { pathSurveySteps } from './paths/relative-paths.ts';
import { dataSteps, linkSteps } from './paths/steps.ts';
import type { Request, Site, Situation } from './placement.ts';
import type { Action } from './steps/action.ts';
import { finalConnections, portChecks, requirementSteps } from './steps/connections.ts';
import { warnOfAvoidableDowntime } from './steps/convergence.ts';
import { capabilitySteps, comparisonSteps, preparationSteps, servesVerification } from './steps/preparation.ts';
import { pathChecks } from './steps/private-paths.ts';
import { withRestartLimit } from './steps/proxies.ts';
import { schedule } from './steps/schedule.ts';
import type { PreparationStep, Round, Step } from './steps/step.ts';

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

/**
 * The checks are repeated, because an image can declare volumes and labels. A plan that changes nothing has the final
 * connections as its steps, because it needs no verification.
 */
export function planDeployment(report: string, request: Request): Plan {
  const examination = examine(report, request, 'deployment');
  const { situation, placements, calls } = examination;
  check(examination);
  checkAgents(situation, placements);
  checkCapabilities(situation, placements);
  checkKernels(situation, placements, calls);
  checkSeparations(situation, placements);
  checkSocketProxies(situation, placements);
  checkChangedNetworks(situation);
  warnOfChangedVolumes(situation);
  warnOfRemovedNames(situation, placements);
  const choices = choicesOf(situation, placements);
  for (const placement of placements) {
    checkImages(situation, placement, choices);
    warnOfUpgradingTakeover(situation, placement);
    warnOfCheckedPort(situation, placement);
    checkProxyRoutes(situation, placement);
    warnOfOtherProjects(situation, placement);
  }
  const reservations = [...checkChoices(situation, choices), ...warnOfUndeliveredContent(situation, placements)];
  const actions = situation.refusals.length > 0 ? [] : schedule(situation, placements, calls);
  const copies = readCopies(examination.report, situation, placements);
  const copying = copyingOf(situation.project, placements, copies);
  warnOfAvoidableDowntime(situation, actions);
  const updated = actions.filter(({ effect }) => effect === 'update').map(({ site }) => site);
  const changes = [
    ...copying.steps,
    ...mountPointSteps(updated, copies),
    ...dataSteps(placements),
    ...actions.flatMap((each) => withRestartLimit(situation, each)),
    ...networkRemovals(situation),
  ];
  // A caller may be about to leave the host of an unchanged service. The other services are checked when they start.
  const unchanged = actions.filter(({ effect }) => effect === 'none' || effect === 'confirm').map(({ site }) => site);
  const ports = unchanged.flatMap((site) => portChecks(situation, placements, calls, site));
  const steps = [
    ...reservations.map((text) => ['qualify_result', '-', text] as const),
    ...ports,
    ...(changes.length > 0 ? [...requirementSteps(situation, calls), ...changes] : finalSteps(examination)),
  ];
  const paths = mountRows(placements, startedBy(actions));
  return { ...planOf(examination, steps), rows: actions.map(rowOf), copies: copying.rows, paths };
}

function startedBy(actions: readonly Action[]): (site: Site) => boolean {
  const keyOf = ({ service, host }: Site): string => `${service.name} ${host.name}`;
  const started = new Set(
    actions.flatMap(({ site, steps }) => (steps.some(([kind]) => kind === 'up') ? keyOf(site) : [])),
  );
  return (site) => started.has(keyOf(site));
}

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

function finalSteps({ situation, placements, calls }: Examination): readonly Step[] {
  return [
    ...pathChecks(situation, placements, calls),
    ...finalConnections(situation, calls),
    ...linkSteps(placements),
    ...cleaningSteps(situation),
  ];
}

function check({ situation, placements, calls }: Examination): void {
  checkDuplicateHosts(situation);
  checkProjectName(situation, placements);
  const isTask = situation.request.isTask === true;
  if (!isTask) checkUnknownHosts(situation, placements);
  for (const placement of placements) {
    if (situation.request.service === undefined) checkAppendedHosts(situation, placement);
    checkHostsKey(situation, placement);
    warnOfMisspelledLabels(situation, placement);
    warnOfUnknownKeys(situation, placement);
    checkJob(situation, placement);
    checkWriters(situation, placement, placements);
    warnOfHomeDirectory(situation, placement);
    warnOfRemainingPaths(situation, placement);
    const refusalCount = situation.refusals.length;
    checkRelativePaths(situation, placement);
    checkDataListings(situation, placement);
    // The role of a path decides whether the service has data at all.
    const isUndecided = placement.service.mounts.some(({ unknownContent }) => unknownContent);
    if (situation.refusals.length === refusalCount && !isUndecided) guardData(situation, placement, placements);
    warnOfUnmountedData(situation, placement);
    warnOfUnwritableData(situation, placement);
  }
  warnOfReadOnlyDirectories(situation, placements);
  checkUnknownContents(situation, placements);
  if (isTask) return;
  checkDependencies(situation, calls);
  checkPrivatePorts(situation, placements);
  checkOrphans(situation, placements);
  warnOfEmptyRemoval(situation, placements);
}

function networkRemovals({ request, hosts }: Situation): readonly Step[] {
  return request.removal === 'application' ? hosts.map(({ name }) => ['remove_networks', name]) : [];
}

function rowOf({ site: { service, host, containers }, description }: Action): readonly string[] {
  const ids = new Set([containers[0]?.imageId, host.images.get(service.image)?.id].filter((id) => id !== undefined));
  const shortIds = [...ids].map(shortIdOf).join(' -> ');
  return [
    service.name,
    host.name,
    description,
    description.startsWith('remove') ? '' : `${service.image} (${shortIds})`,
  ];
}
