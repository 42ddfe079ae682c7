/**
 * Finds the checks of a service whose generated ID is all that a reload changes. That ID contains the check's position,
 * so adding or removing one check renames others.
 */
import { isDeepStrictEqual } from 'node:util';
import type { CheckDefinition, HealthCheck } from '../../base/model/index.ts';

interface DefinedCheck {
  readonly check: HealthCheck;
  readonly definition: CheckDefinition | undefined;
}

/** Returns the new ID of each renamed check by its former ID. Equal checks are matched in their order. */
export function findRenamedChecks(
  before: readonly DefinedCheck[],
  after: readonly DefinedCheck[],
): ReadonlyMap<string, string> {
  const former = Map.groupBy(unmatched(before, after).toReversed(), ({ definition }) => keyOf(definition));
  const renames = new Map<string, string>();
  if (former.size === 0) return renames;
  for (const { check, definition } of unmatched(after, before)) {
    const formerId = former.get(keyOf(definition))?.pop()?.check.CheckID;
    if (formerId !== undefined) renames.set(formerId, check.CheckID);
  }
  return renames;
}

/** Returns the checks with a generated ID that `others` does not have with the same ID and definition. */
function unmatched(checks: readonly DefinedCheck[], others: readonly DefinedCheck[]): readonly DefinedCheck[] {
  const definitions = new Map(others.map(({ check, definition }) => [check.CheckID, definition]));
  return checks.filter(
    ({ check, definition }) => hasGeneratedId(check) && !isDeepStrictEqual(definitions.get(check.CheckID), definition),
  );
}

function hasGeneratedId({ CheckID, ServiceID }: HealthCheck): boolean {
  const prefix = `service:${ServiceID}`;
  return CheckID.startsWith(prefix) && /^(?::\d+)?$/.test(CheckID.slice(prefix.length));
}

function keyOf({ id: _id, ...fields }: CheckDefinition = {}): string {
  return JSON.stringify(Object.entries(fields).sort(([a], [b]) => (a < b ? -1 : 1)));
}
