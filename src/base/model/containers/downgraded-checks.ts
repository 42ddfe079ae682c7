/**
 * Fabio routes to an instance if any one of its checks passes. While a container's state keeps an instance out of DNS,
 * the catalog therefore lists its passing checks as warnings. Unlike a critical status, a warning ends no session.
 * The agent's local state always has the checks' own results.
 */

/** The first line of such a check's output. Agents of other versions read it, so it must not change. */
const downgradeNote = "This check passes, but another one reports that the container's state allows no requests.";

interface CheckResult {
  readonly Status: string;
  readonly Output: string;
}

/** Returns any check that does not pass unchanged. */
export function downgrade<Check extends CheckResult>(check: Check): Check {
  return check.Status === 'passing'
    ? { ...check, Status: 'warning', Output: `${downgradeNote}\n${check.Output}` }
    : check;
}

export const isDowngraded = ({ Status, Output }: CheckResult): boolean =>
  Status === 'warning' && Output.startsWith(downgradeNote);

/** Reverses {@link downgrade} for a check from the catalog. */
export function withOwnResult<Check extends CheckResult>(check: Check): Check {
  return isDowngraded(check)
    ? { ...check, Status: 'passing', Output: check.Output.slice(downgradeNote.length + 1) }
    : check;
}
