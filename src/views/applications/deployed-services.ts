/** Groups the deployed containers of all hosts by their service. The functions are pure. */
import { groupBy } from '../../base/lib/index.ts';
import {
  type DeployedContainer,
  deployedNameOf,
  isDeliberate,
  type ReceivedHostReport,
} from '../../base/model/index.ts';
import { faultLabelOf } from '../findings/fault-findings.ts';
import type { State } from '../health-states.ts';
import { type ApplicationRow, applicationRowOf } from './application-row.ts';

export interface Replica {
  readonly row: ApplicationRow;
  readonly container: DeployedContainer;
  readonly report: ReceivedHostReport;
  readonly state: State;
  /** The words that follow the container's name if it does not work, such as `ran out of memory`, or "". */
  readonly problem: string;
}

export interface DeployedService {
  /** The name in the cluster, such as `shop-db`. */
  readonly name: string;
  readonly project: string;
  readonly service: string;
  readonly replicas: readonly Replica[];
}

/** A host that has left may have been replaced, so its containers count only for a service that has no others. */
export function deployedServicesOf(reports: readonly ReceivedHostReport[]): readonly DeployedService[] {
  const all = reports.flatMap((report) => (report.deployed ?? []).map((container) => replicaOf(report, container)));
  const groups = groupBy(all, ({ container: { project, service } }) => JSON.stringify([project, service]));
  return [...groups.values()].map((own) => {
    const { project, service } = own[0]!.container;
    const ofMembers = own.filter(({ report }) => report.status !== 'left');
    return {
      name: deployedNameOf({ project, service }),
      project,
      service,
      replicas: ofMembers.length > 0 ? ofMembers : own,
    };
  });
}

function replicaOf(report: ReceivedHostReport, container: DeployedContainer): Replica {
  const { node, status } = report;
  const { fault, isReleasing = false } = container;
  if (status !== 'alive' && container.state !== 'completed') {
    const row = applicationRowOf(node, { ...container, state: 'unknown' }, [`the agent has ${status}`]);
    return { row, container, report, state: 'critical', problem: `is unknown, because the agent has ${status}` };
  }
  const row = applicationRowOf(node, container, [isReleasing && 'a release is in progress']);
  return { row, container, report, state: stateOf(container), problem: fault === undefined ? '' : faultLabelOf(fault) };
}

function stateOf({ state, fault, isReleasing }: DeployedContainer): State {
  if (fault !== undefined) return isDeliberate(fault) ? 'warning' : 'critical';
  if (isReleasing === true || state === 'drained' || state === 'maintenance') return 'stopping';
  return state === 'healthy' || state === 'completed' ? 'passing' : 'unchecked';
}
