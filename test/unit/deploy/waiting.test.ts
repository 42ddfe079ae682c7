// Runs the wait for a new container on a simulated clock, which advances by ten seconds for each inspection.
import { expect, test } from 'vitest';
import { runFunctions } from './script-functions.ts';

const slowStart = '0 restarts, $( ((SECONDS < 170)) && echo starting || echo healthy)';
const crashLoop = '$((SECONDS / 10)) restarts, starting';

test.each([
  [slowStart, '', 'passed at 170'],
  [slowStart, 'PORTOLAN_TIMEOUT=120', 'failed at 120'],
  [crashLoop, '', 'failed at 140'],
  [crashLoop, 'step_fail_early 8', 'failed at 80'],
  ['0 restarts, unhealthy', '', 'failed at 120'],
  ['0 restarts, unhealthy', 'step_fail_early 8', 'failed at 0'],
])('a container with "%s" after "%s" has %s', (state, setting, result) => {
  const output = runFunctions(`unset SECONDS; SECONDS=0; ${setting}
    sleep() { SECONDS=$((SECONDS + 10)); }
    on() { echo "/web is running, ${state}"; }
    agent() { echo Passing; }
    if await_condition registered 0 web; then echo passed at $SECONDS; else echo failed at $SECONDS; fi`);
  expect(output.at(-1)).toBe(result);
});

test("a long wait prints its reason once, and a failure prints the healthcheck's output and the log", () => {
  const output = runFunctions(`unset SECONDS; SECONDS=0 host=a
    sleep() { SECONDS=$((SECONDS + 10)); }
    on() {
      case $* in
        *' ps '*) echo web ;;
        *' logs '*) echo listening ;;
        *.Log*) echo 'curl: not found' ;;
        *) echo '/web is running, 0 restarts, unhealthy' ;;
      esac
    }
    project=shop step_await registered 0`);
  expect(output).toEqual([
    'a: still waiting: web is running, 0 restarts, unhealthy',
    'Timed out after 120s (PORTOLAN_TIMEOUT): web is running, 0 restarts, unhealthy',
    'The healthcheck of web printed: curl: not found',
    'listening',
  ]);
});
