/** A vitest reporter that sends each failure and each finished file to the runner, as JSON on file descriptor 3. */
import { writeSync } from 'node:fs';
import { relative } from 'node:path';
import type { Reporter, TestCase, TestModule, TestSuite } from 'vitest/node';
import { type Tier, tierOf, tiersIn } from '../helpers/tiers.ts';

export interface CaseResult {
  readonly name: string;
  readonly tier: Tier;
  readonly state: 'passed' | 'failed' | 'skipped';
  /** It is measured by worker.ts, and is 0 for a case that did not run. */
  readonly cpuMs: number;
}

export type TestEvent =
  | { readonly type: 'failure'; readonly name: string; readonly error: string }
  | {
      readonly type: 'file';
      readonly file: string;
      readonly isOk: boolean;
      readonly cases: readonly CaseResult[];
      readonly seconds: number;
    };

/** How much of an error is sent, in characters. The output of the step has all of it. */
const errorLengthMax = 4000;

/** `readline` also ends a line at U+2028 and U+2029, which `JSON.stringify` does not escape. */
function send(event: TestEvent): void {
  const line = JSON.stringify(event).replaceAll('\u2028', '\\u2028').replaceAll('\u2029', '\\u2029');
  writeSync(3, `${line}\n`);
}

function sendFailure(name: string, errors: readonly { message: string; stack?: string; diff?: string }[]): void {
  const texts = errors.map(({ message, stack, diff }) =>
    [message, diff, stack?.match(/^ +at .*\/test\/.*$/gm)?.join('\n')].filter(Boolean).join('\n'),
  );
  send({ type: 'failure', name, error: texts.join('\n').slice(0, errorLengthMax) });
}

const fileOf = (module: TestModule): string => relative('test', module.moduleId).replaceAll('\\', '/');

export default class RunnerReporter implements Reporter {
  onTestCaseResult(test: TestCase): void {
    const result = test.result();
    if (result.state === 'failed') sendFailure(`${fileOf(test.module)}: ${test.fullName}`, result.errors);
  }

  /** Reports the failure of a hook such as `beforeAll`. */
  onTestSuiteResult(suite: TestSuite): void {
    if (suite.errors().length > 0) sendFailure(`${fileOf(suite.module)}: ${suite.fullName}`, suite.errors());
  }

  onTestModuleEnd(module: TestModule): void {
    const file = fileOf(module);
    if (module.errors().length > 0) sendFailure(file, module.errors());
    const cases = (['passed', 'failed', 'skipped'] as const).flatMap((state) =>
      [...module.children.allTests(state)].map((test) => ({
        name: test.fullName,
        state,
        tier: tierOf(file, test.tags),
        cpuMs: test.meta().cpuMs ?? 0,
      })),
    );
    const scheduled = tiersIn(file);
    const lost = cases.find(({ tier }) => !scheduled.includes(tier));
    if (lost !== undefined) {
      sendFailure(file, [
        { message: `No tier would run a tagged case. Write "tags: '${lost.tier}'" in the test file itself.` },
      ]);
    }
    const { collectDuration, duration } = module.diagnostic();
    send({ type: 'file', file, isOk: module.ok(), cases, seconds: Math.round((collectDuration + duration) / 1000) });
  }
}
