/**
 * Keeps what a target has printed out of the output of a private check, because every caller can read the catalog. No
 * pattern recognizes personal data, so the output has only the agent's own words.
 */
import { redactPublishedText } from '../../base/lib/index.ts';
import type { CheckResult, CheckRunner } from './runner.ts';

/**
 * Replaces a result's output with the agent's own words. The complete output of a failure becomes its private output.
 * @param printsText Whether the complete output says more than the summary.
 */
export function summarized(result: CheckResult, summary: string, printsText = true): CheckResult {
  const hasFailed = result.status === 'critical' || result.status === 'warning' || result.status === 'fatal';
  const complete = hasFailed && printsText && { privateOutput: redactPublishedText(result.output) };
  return { ...result, output: summary, ...complete };
}

/** For a runner whose errors can quote the target, as with a gRPC status or a certificate. Its successes never do. */
export function withPrivateFailures(runner: CheckRunner, summary: string): CheckRunner {
  return {
    ...runner,
    run: (report, signal, releaseSlot) =>
      runner.run(
        (result) => report(result.status === 'critical' ? summarized(result, summary) : result),
        signal,
        releaseSlot,
      ),
  };
}
