/** Reads a report into what every plan starts from, and gives each plan its common form. */
import { type Call, findCalls } from './calls/calls.ts';
import { checkCluster } from './checks/cluster-check.ts';
import { checkBlock } from './checks/derivation-checks.ts';
import { warnOfIneffectiveChecks } from './checks/health-checks.ts';
import { checkStatedRoles } from './checks/role-checks.ts';
import { type Host, readHosts } from './input/hosts.ts';
import { formerService, type Project, readProject } from './input/project.ts';
import { linesOf, Report, ReportError } from './input/report.ts';
import { readUnknownHosts } from './input/unknown-hosts.ts';
import { readWorkstation } from './input/workstation.ts';
import { withRoles } from './paths/roles.ts';
import { place, type Placement, type Request, type Situation } from './placement.ts';
import { type PreparationStep, type Step, stepsForVersion } from './steps/step.ts';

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
  /** Each volume or relative path, its host, and what it holds. */
  readonly paths: readonly (readonly string[])[];
  readonly steps: readonly (Step | PreparationStep)[];
}

export interface Examination {
  readonly report: Report;
  readonly situation: Situation;
  readonly placements: readonly Placement[];
  readonly calls: readonly Call[];
}

export function situationOf(report: Report, request: Request, phase: Situation['phase']): Situation {
  const hosts = readHosts(report);
  return {
    request,
    phase,
    workstation: readWorkstation(report),
    project: withRemovals(report, request, hosts),
    hosts,
    unknownHosts: readUnknownHosts(report),
    refusals: [],
    warnings: [],
  };
}

export function examine(text: string, request: Request, phase: Situation['phase']): Examination {
  const report = new Report(text);
  const asWritten = situationOf(report, request, phase);
  const situation = { ...asWritten, project: withRoles(report, asWritten) };
  if (situation.project.block !== undefined && report.version < derivingVersion)
    throw new ReportError('The file has the block x-portolan, which needs a newer cluster.sh. Update the clone.');
  checkBlock(situation);
  checkStatedRoles(asWritten);
  // A deployment refuses each unknown host by itself.
  if (request.service !== undefined || request.removal === 'application') checkCluster(situation, true);
  const placements = situation.refusals.length > 0 ? [] : place(situation);
  warnOfIneffectiveChecks(situation, placements);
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

export function planOf(
  { report, situation: { refusals, warnings } }: Pick<Examination, 'report' | 'situation'>,
  steps: Plan['steps'],
): Plan {
  return {
    refusals: [...new Set(refusals)],
    warnings: [...new Set(warnings)],
    rows: [],
    copies: [],
    paths: [],
    steps: refusals.length > 0 ? [] : stepsForVersion(steps, report.version),
  };
}
