/** Reads a report, and makes the decisions from which every plan of a deployment starts. */
import { checkDependencies } from '../checks/calls/dependency-checks.ts';
import { checkPrivatePorts } from '../checks/calls/private-port-checks.ts';
import { checkCluster } from '../checks/cluster-check.ts';
import { guardData } from '../checks/data/guard.ts';
import {
  checkDataListings,
  checkRelativePaths,
  checkUnknownContents,
  warnOfHomeDirectory,
} from '../checks/data/path-checks.ts';
import { checkStatedRoles, warnOfReadOnlyDirectories, warnOfUnwritableData } from '../checks/data/role-checks.ts';
import { warnOfRemainingPaths, warnOfUnmountedData } from '../checks/data/unmounted.ts';
import { checkWriters } from '../checks/data/writer-checks.ts';
import { checkBlock } from '../checks/derivation-checks.ts';
import { warnOfIneffectiveChecks } from '../checks/health-checks.ts';
import { checkOrphans } from '../checks/orphan-checks.ts';
import {
  checkAppendedHosts,
  checkDuplicateHosts,
  checkJob,
  checkProjectName,
  checkUnknownHosts,
  warnOfEmptyRemoval,
} from '../checks/project-checks.ts';
import { warnOfUnknownKeys } from '../checks/service-keys.ts';
import { checkHostsKey, warnOfMisspelledLabels } from '../checks/spelling-checks.ts';
import { type Call, findCalls } from '../decisions/calls/calls.ts';
import { withRoles } from '../decisions/paths/roles.ts';
import { place, type Placement } from '../decisions/placement/placement.ts';
import { Report, ReportError } from '../input/report.ts';
import { type Request, type Situation, situationOf } from '../input/situation.ts';

/** The first version of the report whose script can apply the derivation. */
const derivingVersion = 3;

export interface Examination {
  readonly report: Report;
  readonly situation: Situation;
  readonly placements: readonly Placement[];
  readonly calls: readonly Call[];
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

export function check({ situation, placements, calls }: Examination): void {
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
