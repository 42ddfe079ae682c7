/** Plans `ps`, `logs` and `exec`, which need only the containers of the hosts that respond. */
import { type ApplicationRow, formatFullList } from '../../views/index.ts';
import { checkCluster } from '../checks/cluster-check.ts';
import { isListed, isNamedHost, isStateful, rankOf, sitesOf } from '../decisions/placement/sites.ts';
import { namesIn } from '../input/block.ts';
import type { Container, Host } from '../input/hosts.ts';
import { formerService, type Service } from '../input/project.ts';
import { Report } from '../input/report.ts';
import { type Request, type Situation, situationOf } from '../input/situation.ts';
import { isSameHost } from '../input/unknown-hosts.ts';
import { rowsOf } from './application-rows.ts';
import { type Plan, planOf } from './plan.ts';

interface InspectionRequest extends Request {
  /** The selected services. Without any, all are selected. */
  readonly only: readonly string[];
  /** The position of a container among those of its service, from 1. */
  readonly index?: number | undefined;
}

interface Inspection {
  readonly report: Report;
  readonly situation: Situation;
  readonly services: readonly Service[];
  /** The selected hosts that have a container of these services. */
  readonly hosts: readonly Host[];
}

export function planListingPreparation(report: string, request: InspectionRequest): Plan {
  const inspection = inspect(report, request);
  const steps = inspection.hosts.map(({ name }) => ['list_services', name] as const);
  return { ...planOf(inspection, steps), warnings: [] };
}

export function planListing(
  report: string,
  request: InspectionRequest,
  format: (rows: readonly ApplicationRow[], nowMs: number) => string,
): Plan {
  const inspection = inspect(report, request);
  const { situation, services, hosts } = inspection;
  for (const { name } of hosts.filter(({ hasAgent }) => !hasAgent))
    situation.warnings.push(`The agent on ${name} does not list its services, so the states there omit its checks.`);
  const rows = services.flatMap((service) => rowsOf(situation, service));
  return planOf(inspection, [['print', format(rows, situation.workstation.nowMs ?? 0)]]);
}

export function planLogs(report: string, request: InspectionRequest): Plan {
  const inspection = inspect(report, request);
  const { situation, hosts } = inspection;
  const width = Math.max(...hosts.map(({ name }) => name.length));
  if (hosts.length === 0) {
    const findings = situation.unknownHosts.length > 0 ? situation.refusals : situation.warnings;
    findings.push(
      `No container of ${formatFullList(request.only) || situation.project.name} was found.${absenceOf(situation)}`,
    );
  }
  return planOf(
    inspection,
    hosts.map(({ name }) => ['select_logs', name.padEnd(width)]),
  );
}

export function planExec(report: string, request: InspectionRequest): Plan {
  const inspection = inspect(report, request, { hasEffects: true });
  const { situation, services, hosts } = inspection;
  const [service] = services;
  if (service === undefined || situation.refusals.length > 0) return planOf(inspection, []);
  const sites = sitesOf(situation, service)
    .filter(({ host, containers }) => hosts.includes(host) && containers.length > 0)
    .toSorted((a, b) => rankOf(a) - rankOf(b));
  // A copy on another host has other data, so it does not stand in for a stopped one.
  const mayHaveOwn =
    sites.some(isListed) ||
    situation.unknownHosts.some((host) => namesIn(service.hosts).some((name) => isSameHost(host.name, name)));
  const own = request.hosts.length === 0 && sites.some(isStateful) && mayHaveOwn ? sites.filter(isListed) : sites;
  const running = own
    .flatMap(({ host, containers }) => containers.map((container) => ({ host, container })))
    .filter(({ container }, index) => container.status === 'running' && index + 1 === (request.index ?? index + 1));
  const selected = running.find(({ container }) => container.isServing) ?? running[0];
  if (selected === undefined) {
    const position = request.index === undefined ? '' : ` with the index ${request.index}`;
    const place = request.hosts.length === 0 ? '' : ` on ${formatFullList(request.hosts)}`;
    situation.refusals.push(
      `${service.name} has no running container${position}${place}.${absenceOf(situation)} "${situation.workstation.appCommand} ps" shows its state.`,
    );
    return planOf(inspection, []);
  }
  if (sites.filter(isStateful).length > 1) {
    situation.warnings.push(
      `${service.name} has separate data on each of its hosts, and this is ${selected.host.name}. To choose another one, add --host.`,
    );
  }
  return planOf(inspection, [['select_container', selected.host.name, selected.container.name]]);
}

function inspect(text: string, request: InspectionRequest, { hasEffects = false } = {}): Inspection {
  const report = new Report(text);
  const situation = situationOf(report, request, 'deployment');
  const { project, hosts, refusals, warnings } = situation;
  checkCluster(situation, hasEffects);
  const containersOf = (host: Host): readonly Container[] =>
    host.containers.filter((each) => each.project === project.name);
  const known = new Set([...project.services.keys(), ...hosts.flatMap(containersOf).map(({ service }) => service)]);
  const names = request.only.length > 0 ? [...new Set(request.only)] : [...known].sort();
  const unknown = names.filter((name) => !known.has(name));
  if (known.size === 0) refusals.push(`No container of the project ${project.name} was found.${absenceOf(situation)}`);
  else if (unknown.length > 0) {
    refusals.push(
      `No service ${unknown[0]} was found in ${project.name}, only ${formatFullList([...known].sort())}.${absenceOf(situation)}`,
    );
  }
  for (const name of request.hosts.filter((each) => !hosts.some((host) => isNamedHost(host, each))))
    refusals.push(`The host ${name} does not respond, or is not in the cluster's file "hosts".`);
  if (absenceOf(situation) !== '') warnings.push(absenceOf(situation).trim());
  return {
    report,
    situation,
    services: names.map((name) => project.services.get(name) ?? formerService(project.name, name)),
    hosts: hosts
      .filter((host) => request.hosts.length === 0 || request.hosts.some((name) => isNamedHost(host, name)))
      .filter((host) => containersOf(host).some(({ service }) => names.includes(service))),
  };
}

function absenceOf({ unknownHosts }: Situation): string {
  return unknownHosts
    .filter(({ cause }) => cause === 'unreachable')
    .map(({ name }) => ` ${name} does not respond, so its containers are omitted.`)
    .join('');
}
