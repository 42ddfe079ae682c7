/** Turns the report of deploy/application.sh into its next steps. */
import { formatList } from '../views/index.ts';
import { checkDependencies } from './checks/dependency-checks.ts';
import {
  checkAgents,
  checkDuplicateHosts,
  checkJob,
  checkProjectName,
  checkUnknownHosts,
} from './checks/project-checks.ts';
import { checkRelativePaths, checkVolumes } from './checks/volume-checks.ts';
import { readHosts, readUnknownHosts } from './input/hosts.ts';
import { readProject } from './input/project.ts';
import { Report } from './input/report.ts';
import { place, type Placement, type Request, type Situation } from './placement.ts';
import { preparationSteps } from './steps/preparation.ts';
import { type Action, schedule } from './steps/schedule.ts';
import type { PreparationStep, Step } from './steps/step.ts';

/** The length of an image ID as Docker prints it. */
const shortIdLength = 12;

export interface Plan {
  /** If there is a refusal, there are no steps. */
  readonly refusals: readonly string[];
  readonly warnings: readonly string[];
  /** The service, the host, the action and the images, in the order of the steps. */
  readonly rows: readonly (readonly string[])[];
  readonly steps: readonly (Step | PreparationStep)[];
}

/** Checks the deployment, and plans the steps that complete the report for {@link planDeployment}. */
export function planPreparation(report: string, request: Request): Plan {
  const { situation, placements } = examine(report, request);
  const { refusals, project } = situation;
  return { refusals, warnings: [], rows: [], steps: refusals.length > 0 ? [] : preparationSteps(project, placements) };
}

/** The checks are repeated, because an image can declare volumes and labels. */
export function planDeployment(report: string, request: Request): Plan {
  const { situation, placements } = examine(report, request);
  checkAgents(situation, placements);
  const { refusals, warnings } = situation;
  const actions = refusals.length > 0 ? [] : schedule(situation, placements);
  if (request.service === undefined) warnOfOrphans(situation);
  return {
    refusals,
    warnings: [...new Set(warnings)],
    rows: actions.map(rowOf),
    steps: actions.flatMap(({ steps }) => steps),
  };
}

function examine(text: string, request: Request): { situation: Situation; placements: readonly Placement[] } {
  const report = new Report(text);
  const situation: Situation = {
    request,
    project: readProject(report),
    hosts: readHosts(report),
    unknownHosts: readUnknownHosts(report),
    refusals: [],
    warnings: [],
  };
  checkDuplicateHosts(situation);
  // Every other check would take the second name for another host.
  if (situation.refusals.length > 0) return { situation, placements: [] };
  const placements = place(situation);
  checkProjectName(situation, placements);
  checkUnknownHosts(situation, placements);
  for (const placement of placements) {
    checkJob(situation, placement);
    checkRelativePaths(situation, placement);
    checkVolumes(situation, placement, placements);
    checkDependencies(situation, placement, placements);
  }
  return { situation, placements };
}

/** Such containers are not removed, because their service may belong to a profile that is not active. */
function warnOfOrphans({ project, hosts, warnings }: Situation): void {
  for (const host of hosts) {
    const orphans = host.containers.filter(
      (each) => each.project === project.name && each.status === 'running' && !project.services.has(each.service),
    );
    if (orphans.length === 0) continue;
    const names = formatList([...new Set(orphans.map(({ service }) => service))]);
    warnings.push(
      `${host.name} keeps running ${names}, which the active profiles of the file do not have. To remove a service, deploy it with "scale: 0".`,
    );
  }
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
