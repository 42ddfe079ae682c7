/** Selects the part of a host's report that a reader has asked for. */
import {
  hasForeignCheckFault,
  type HostReport,
  type HostReportsRequest,
  isNotableCheck,
  needsAttention,
  reportAbout,
  type ReportedContainer,
} from '../../../base/model/index.ts';

export function selectFromReport(report: HostReport, request: HostReportsRequest): HostReport {
  const about = request.Name === '' ? report : reportAbout(report, request.Name);
  if (!request.OnlyProblems) return about;
  const exits = about.exits.filter(
    ({ hasRestarted, cause, crashes }) => crashes !== undefined || (!hasRestarted && cause !== 'stopped'),
  );
  const deployedIds = new Set(about.deployed?.map(({ id }) => id));
  const containers = about.containers.flatMap((container) => {
    if (needsAttention(container)) return container;
    const isWanted = request.WithContainers === true && !deployedIds.has(container.id) && isInOverview(container);
    return isWanted ? withoutDetails(container) : [];
  });
  const checks = about.checks?.filter(isNotableCheck);
  return { ...about, containers, exits, changes: [], ...(checks && { checks }) };
}

const isInOverview = (container: ReportedContainer): boolean =>
  container.services.length > 0 || (container.verdict?.fault !== undefined && !hasForeignCheckFault(container));

function withoutDetails(container: ReportedContainer): ReportedContainer {
  const services = container.services.map((service) => ({ ...service, tags: [] }));
  return { ...container, services, skipped: [], notes: [] };
}
