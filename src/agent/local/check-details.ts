/** Prepares the details of the local checks for their readers. */
import type { CheckDetails, DetailedCheck, HealthCheck, ReportedCheck } from '../../base/model/index.ts';

interface CheckWithDetails {
  readonly check: HealthCheck;
  readonly details: CheckDetails;
}

/** The result has the private output, so it must not reach a caller without `agent:read`. */
export function detailedCheckOf({ check, details }: CheckWithDetails): DetailedCheck {
  return { ...check, ...details, Output: details.privateOutput ?? check.Output };
}

export function reportedCheckOf({ check, details }: CheckWithDetails): ReportedCheck {
  return { id: check.CheckID, service: check.ServiceName, status: check.Status, ...details };
}
