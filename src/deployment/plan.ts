/** Turns the report of deploy/application.sh into its next steps. */
import { groupBy } from '../views/index.ts';
import { type Call, findCalls } from './calls/calls.ts';
import { checkDependencies } from './checks/dependency-checks.ts';
import { checkBlock, checkDerivable, checkSeparations } from './checks/derivation-checks.ts';
import { checkChangedNetworks, checkImages, warnOfChangedVolumes } from './checks/host-checks.ts';
import { checkOrphans } from './checks/orphan-checks.ts';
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
import { checkHostsKey, warnOfMisspelledLabels } from './checks/spelling-checks.ts';
import { checkRelativePaths, checkVolumes, warnOfHomeDirectory } from './checks/volume-checks.ts';
import { additionsOf } from './derivation/additions.ts';
import { cleaningSteps, copyingOf, readCopies } from './derivation/copies.ts';
import { type Host, readHosts } from './input/hosts.ts';
import { formerService, type Project, readProject } from './input/project.ts';
import { linesOf, Report, ReportError } from './input/report.ts';
import { readUnknownHosts } from './input/unknown-hosts.ts';
import { place, type Placement, type Request, type Situation } from './placement.ts';
import type { Action } from './steps/action.ts';
import { finalConnections, portChecks, requirementSteps } from './steps/connections.ts';
import { capabilitySteps, comparisonSteps, preparationSteps, servesVerification } from './steps/preparation.ts';
import { pathChecks } from './steps/private-paths.ts';
import { withRestartLimit } from './steps/proxies.ts';
import { schedule } from './steps/schedule.ts';
import { type PreparationStep, type Step, stepsForVersion } from './steps/step.ts';

/** The length of an image ID as Docker prints it. */
const shortIdLength = 12;
/** The first version of the report whose script can apply the derivation. */
const derivingVersion = 3;

export interface Plan {
  /** If there is a refusal, there are no steps. */
  readonly refusals: readonly string[];
  readonly warnings: readonly string[];
  /** The service, the host, the action and the images, in the order of the steps. */
  readonly rows: readonly (readonly string[])[];
  /** The path, the host and the number of bytes of each file or directory that is copied. */
  readonly copies: readonly (readonly string[])[];
  readonly steps: readonly (Step | PreparationStep)[];
}

interface Examination {
  readonly report: Report;
  readonly situation: Situation;
  readonly placements: readonly Placement[];
  readonly calls: readonly Call[];
}

/** Checks the deployment, and plans the steps that complete the report for {@link planDeployment}. */
export function planPreparation(report: string, request: Request): Plan {
  const examination = examine(report, request, 'preparation');
  const { situation, placements, calls } = examination;
  check(examination);
  return { ...planOf(examination, preparationSteps(situation, placements, calls)), warnings: [] };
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
  const copies = readCopies(examination.report, placements);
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
  checkChangedNetworks(situation);
  warnOfChangedVolumes(situation);
  for (const placement of placements) {
    checkImages(situation, placement);
    checkProxyRoutes(situation, placement);
  }
  const actions = situation.refusals.length > 0 ? [] : schedule(situation, placements, calls);
  const copying = copyingOf(situation.project, placements, readCopies(examination.report, placements));
  const changes = [
    ...copying.steps,
    ...actions.flatMap((each) => withRestartLimit(situation, each)),
    ...networkRemovals(situation),
  ];
  // A caller may be about to leave the host of an unchanged service. The other services are checked when they start.
  const unchanged = actions.filter(({ effect }) => effect === 'none').map(({ site }) => site);
  const ports = unchanged.flatMap((site) => portChecks(situation, placements, calls, site));
  const steps = [
    ...ports,
    ...(changes.length > 0 ? [...requirementSteps(situation, calls), ...changes] : finalSteps(examination)),
  ];
  return { ...planOf(examination, steps), rows: actions.map(rowOf), copies: copying.rows };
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
  const waits = actions.filter(({ effect }) => effect === 'wait').flatMap(({ steps }) => steps);
  // The plan has already printed all other warnings.
  situation.warnings.length = 0;
  for (const placement of placements) checkProxyRoutes(situation, placement);
  return planOf(examination, [...waits, ...finalSteps(examination)]);
}

function finalSteps({ situation, placements, calls }: Examination): readonly Step[] {
  return [
    ...pathChecks(situation, placements, calls),
    ...finalConnections(situation, calls),
    ...cleaningSteps(situation),
  ];
}

function examine(text: string, request: Request, phase: Situation['phase']): Examination {
  const report = new Report(text);
  const hosts = readHosts(report);
  const situation: Situation = {
    request,
    phase,
    project: withRemovals(report, request, hosts),
    hosts,
    unknownHosts: readUnknownHosts(report),
    refusals: [],
    warnings: [],
  };
  if (situation.project.block !== undefined && report.version < derivingVersion)
    throw new ReportError('The file has the block x-portolan, which needs a newer cluster.sh. Update the clone.');
  checkBlock(situation);
  const placements = situation.refusals.length > 0 ? [] : place(situation);
  const calls = findCalls(situation, placements);
  return { report, situation, placements, calls };
}

/** Returns the project, in which each service that the request removes has no replicas. */
function withRemovals(report: Report, { removal }: Request, hosts: readonly Host[]): Project {
  const project = readProject(report);
  if (removal === undefined) return project;
  const services = new Map(project.services);
  const inFile = new Set(linesOf(report.find('all-services')));
  for (const { project: owner, service, isOneOff } of hosts.flatMap(({ containers }) => containers)) {
    if (owner === project.name && !isOneOff && !services.has(service) && !inFile.has(service))
      services.set(service, formerService(project.name, service));
  }
  if (removal === 'application') for (const [name, each] of services) services.set(name, { ...each, replicas: 0 });
  return { ...project, services };
}

function check({ situation, placements, calls }: Examination): void {
  checkDuplicateHosts(situation);
  checkProjectName(situation, placements);
  checkUnknownHosts(situation, placements);
  for (const placement of placements) {
    if (situation.request.service === undefined) checkAppendedHosts(situation, placement);
    checkHostsKey(situation, placement);
    warnOfMisspelledLabels(situation, placement);
    checkJob(situation, placement);
    warnOfHomeDirectory(situation, placement);
    const refusalCount = situation.refusals.length;
    checkRelativePaths(situation, placement);
    // The correction of a path, such as ":ro", decides whether the service has data at all.
    if (situation.refusals.length === refusalCount) checkVolumes(situation, placement, placements);
  }
  checkDependencies(situation, calls);
  checkPrivatePorts(situation, placements);
  checkOrphans(situation, placements);
  warnOfEmptyRemoval(situation, placements);
}

function networkRemovals({ request, hosts }: Situation): readonly Step[] {
  return request.removal === 'application' ? hosts.map(({ name }) => ['remove_networks', name]) : [];
}

function planOf({ report, situation: { refusals, warnings } }: Examination, steps: Plan['steps']): Plan {
  return {
    refusals: [...new Set(refusals)],
    warnings: [...new Set(warnings)],
    rows: [],
    copies: [],
    steps: refusals.length > 0 ? [] : stepsForVersion(steps, report.version),
  };
}

function rowOf({ site: { service, host, containers }, description }: Action): readonly string[] {
  const ids = new Set([containers[0]?.imageId, host.images.get(service.image)?.id].filter((id) => id !== undefined));
  const shortIds = [...ids].map((id) => id.replace('sha256:', '').slice(0, shortIdLength)).join(' -> ');
  return [
    service.name,
    host.name,
    description,
    description.startsWith('remove') ? '' : `${service.image} (${shortIds})`,
  ];
}
