import { expect, test } from 'vitest';
import { runFunctions } from './script-functions.ts';

const runAndCapture = `hosts_with_cli=' a ' status=0
  output=$(script_on a "$1" 2>errors) || status=$?
  echo "$status <$output> <$(head -n 2 errors)>"`;

test.each([
  ['nothing', ''],
  ['two lines', String.raw`warning: setlocale\n.profile: no such file or directory\n`],
  ['an incomplete line', String.raw`caf\351`],
])("a script's output, errors and exit code are unchanged if the login prints %s", (_, message) => {
  const ssh = `ssh() { printf '${message}' >&2; sh -c "\${!#}"; }`;
  expect(runFunctions(`${ssh}; ${runAndCapture}`, 'echo out; echo error >&2; exit 3')).toEqual(['3 <out> <error>']);
});

test("SSH's error is shown if the script does not start", () => {
  const ssh = `ssh() { echo 'Permission denied (publickey).' >&2; return 255; }`;
  expect(runFunctions(`${ssh}; ${runAndCapture}`, 'echo out')[0]).toBe('255 <> <Permission denied (publickey).');
});
