// Runs the commands that are registered with an agent for which exit code 1 is a warning.
import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { map } from '../../../../../helpers/components/registrator.ts';

function mapCommand(command: string, facts: { hasShell?: boolean }) {
  const spec = { publish: { 80: ['8080'] }, labels: { SERVICE_CHECK_DOCKER: command } };
  const { services, warnings } = map(spec, { wrapsCommands: true }, facts);
  return { argv: services[0]!.definition.checks![0]!.scriptArgs!, warnings };
}

test.each([
  ['test -e /nonexistent', 2, ''],
  ['false # a comment', 2, ''],
  ['exec false', 2, ''],
  ['echo down; exit 1', 2, 'down\n'],
  ['echo first\nfalse\n', 2, 'first\n'],
  ['false || exit 2', 2, ''],
  ['true # a comment', 0, ''],
  [`printf '%s|' "it's" '' 'a  b' '$HOME' größe`, 0, "it's||a  b|$HOME|größe|"],
])('the command %j exits with %i', (command, status, stdout) => {
  const { argv, warnings } = mapCommand(command, { hasShell: true });
  expect(spawnSync(argv[0]!, argv.slice(1), { encoding: 'utf8' })).toMatchObject({ status, stdout });
  expect(warnings).toEqual([]);
});

test('a search for a process does not find the wrapper', () => {
  expect(mapCommand('pgrep -f worker', { hasShell: true }).argv.join(' ')).not.toContain('worker');
});

test.each([
  [{ hasShell: false }, 'the image has no /bin/sh'],
  [{}, 'Docker has not let the registrator test for /bin/sh'],
])('with %j, the command is unchanged and has a warning', (facts, cause) => {
  expect(mapCommand('/probe now', facts)).toEqual({
    argv: ['/probe', 'now'],
    warnings: [expect.stringMatching(new RegExp(`exit code 1 stays a warning.*${cause}`))],
  });
});

test('a command that needs a shell anyway is wrapped without a test', () => {
  expect(mapCommand('a | b', {})).toEqual(mapCommand('a | b', { hasShell: true }));
});

test('without a shell, "|| exit 2" is left to the agent', () => {
  const command = '/probe || exit 2';
  expect(mapCommand(command, { hasShell: false })).toEqual({ argv: ['/bin/sh', '-c', command], warnings: [] });
});
