/** Words the failing containers of hosts. */
import {
  type ContainerFailure,
  failuresIn,
  type HasSuccessor,
  type ReceivedHostReport,
  successorsIn,
} from '../base/model/index.ts';
import { faultLabelOf } from './findings/fault-findings.ts';
import { count } from './format.ts';

export interface FailingContainer extends ContainerFailure {
  readonly node: string;
  /** A few words that follow the name, such as `is in a restart loop`. */
  readonly label: string;
}

export function failingContainers(
  report: Pick<ReceivedHostReport, 'node' | 'containers' | 'exits' | 'deployed'>,
  nowMs: number,
  hasSuccessor?: HasSuccessor,
): readonly FailingContainer[] {
  return failuresIn(report, nowMs, hasSuccessor).map((it) => ({ ...it, node: report.node, label: labelOf(it) }));
}

function labelOf({ condition }: ContainerFailure): string {
  if (condition === 'not-registered') return 'is not registered';
  return condition === 'crashes-repeatedly' ? 'crashes repeatedly' : faultLabelOf(condition);
}

/** The report of an agent that is down is outdated, so its containers do not count. */
export function failingContainersIn(
  reports: readonly ReceivedHostReport[],
  nowMs: number,
): readonly FailingContainer[] {
  const hasSuccessor = successorsIn(reports);
  return reports.flatMap((report) => (report.status === 'alive' ? failingContainers(report, nowMs, hasSuccessor) : []));
}

/** Returns a clause such as `2 containers are failing`. */
export const describeFailing = ({ length }: readonly FailingContainer[]): string =>
  `${count(length, 'container is', 'containers are')} failing`;
