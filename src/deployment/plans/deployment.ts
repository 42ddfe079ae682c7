/** Plans the changes of `deploy`, `rollout` and `remove`. */
import { checkCapabilities, checkKernels } from '../checks/calls/private-port-checks.ts';
import { checkProxyRoutes } from '../checks/calls/proxy-checks.ts';
import { checkSeparations } from '../checks/calls/separation-checks.ts';
import { checkSocketProxies } from '../checks/calls/socket-proxy-checks.ts';
import { warnOfUndeliveredContent } from '../checks/data/role-checks.ts';
import { warnOfCheckedPort } from '../checks/derivation-checks.ts';
import { checkChangedNetworks, warnOfChangedVolumes, warnOfOtherProjects } from '../checks/host-checks.ts';
import { checkChoices, checkImages, warnOfUpgradingTakeover } from '../checks/image-checks.ts';
import { warnOfRemovedNames } from '../checks/orphan-checks.ts';
import { checkAgents } from '../checks/project-checks.ts';
import { choicesOf } from '../decisions/images/choice.ts';
import { readCopies } from '../decisions/paths/copies.ts';
import type { Site } from '../decisions/placement/sites.ts';
import { shortIdOf } from '../input/images.ts';
import type { Request, Situation } from '../input/situation.ts';
import type { Step } from '../script/step.ts';
import type { Action } from '../steps/action.ts';
import { finalConnections, portChecks, requirementSteps } from '../steps/connections.ts';
import { warnOfAvoidableDowntime } from '../steps/convergence.ts';
import { cleaningSteps, copyingOf, mountPointSteps } from '../steps/copies.ts';
import { dataSteps, linkSteps } from '../steps/data.ts';
import { pathChecks } from '../steps/private-paths.ts';
import { withRestartLimit } from '../steps/proxies.ts';
import { schedule } from '../steps/schedule.ts';
import { check, type Examination, examine } from './examination.ts';
import { mountRows } from './mount-rows.ts';
import { type Plan, planOf } from './plan.ts';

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

export function finalSteps({ situation, placements, calls }: Examination): readonly Step[] {
  return [
    ...pathChecks(situation, placements, calls),
    ...finalConnections(situation, calls),
    ...linkSteps(placements),
    ...cleaningSteps(situation),
  ];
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
