import { expect } from 'vitest';
import type { CheckResult, CheckRunner } from '../../../../../src/host/checks/runner.ts';

/** Runs a check, which must report exactly one result. Returns the parts of it that are published. */
export async function once(runner: CheckRunner, signal = new AbortController().signal): Promise<CheckResult> {
  const results: CheckResult[] = [];
  await runner.run((result) => results.push(result), signal);
  expect(results).toHaveLength(1);
  const { connectFailure: _, ...published } = results[0] as CheckResult & { readonly connectFailure?: unknown };
  return published;
}
