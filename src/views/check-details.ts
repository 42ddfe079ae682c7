/** Adds what an agent reports about its checks to their records, so that all views show the same state and cause. */
import {
  type DetailedCheck,
  detailedCheckOf,
  type HealthCheck,
  type ReceivedHostReport,
  type ReportedCheck,
  withOwnResult,
} from '../base/model/index.ts';

type CheckReport = Pick<ReceivedHostReport, 'node' | 'checks'>;

/** @param reported The `checks` of the node's report, or of its `/v1/agent/registrator`. */
export function withCheckDetails(
  checks: readonly HealthCheck[],
  reported: readonly ReportedCheck[] | undefined,
): readonly DetailedCheck[] {
  const byId = new Map(reported?.map((each) => [each.id, each]));
  return checks.map((check) => withDetails(check, byId.get(check.CheckID)));
}

/** Returns a function that adds the details to a check of any node. */
export function checkDetailsIn(reports: readonly CheckReport[]): (check: HealthCheck) => DetailedCheck {
  const byNode = new Map(reports.map(({ node, checks = [] }) => [node, new Map(checks.map((it) => [it.id, it]))]));
  return (check) => withDetails(check, byNode.get(check.Node)?.get(check.CheckID));
}

/** Adds the details to the checks of instances or nodes. */
export function withReportedChecks<Entry extends { readonly Checks: readonly HealthCheck[] }>(
  entries: readonly Entry[],
  reports: readonly CheckReport[],
): readonly Entry[] {
  const detailed = checkDetailsIn(reports);
  return entries.map((entry) => ({ ...entry, Checks: entry.Checks.map(detailed) }));
}

function withDetails(check: HealthCheck, reported: ReportedCheck | undefined): DetailedCheck {
  // The record and the report are read separately, so one of them can describe an earlier status.
  if (reported?.status !== withOwnResult(check).Status) return check;
  const { id: _id, service: _service, status: _status, ...details } = reported;
  return detailedCheckOf({ check, details });
}
