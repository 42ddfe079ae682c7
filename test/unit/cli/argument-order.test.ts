import { expect, test } from 'vitest';
import { findCommand } from '../../../src/cli/command-table.ts';

test.each([
  ['app -f a.yaml ps', 'app ps', '--file a.yaml'],
  ['app -f a.yaml -f=b.yaml -fc.yaml logs -f web', 'app logs', '--file a.yaml --file=b.yaml --file=c.yaml -f web'],
  ['app -p logs --env-file=e --profile run ps -a', 'app ps', '-p logs --env-file=e --profile run -a'],
  ['app --project-directory d exec -T db psql -f x', 'app exec', '--project-directory d -T db psql -f x'],
  ['app --dry-run -f - deploy', 'app deploy', '--dry-run --file -'],
  ['app --progress plain deploy', 'app deploy', '--progress plain'],
  ['-f a.yaml deploy --build', 'deploy', '--file a.yaml --build'],
  ['-p shop app -f a.yaml remove', 'app remove', '-p shop --file a.yaml'],
  ['app logs -f web', 'app logs', '-f web'],
])('"%s" runs "%s %s"', (line, name, argv) => {
  expect(findCommand(line.split(' '))).toMatchObject({ command: { name }, argv: argv.split(' ') });
});

test.each([
  ['app -f', 'group'],
  ['app -f ps', 'group'],
  ['-f a.yaml members', 'unknown'],
])('"%s" runs no command', (line, kind) => {
  expect(findCommand(line.split(' ')).kind).toBe(kind);
});

test.each([
  ['app restart web', 'portolan app rollout --force-recreate FILE SERVICE'],
  ['app -f a.yaml restart web', 'portolan app rollout --force-recreate FILE SERVICE'],
  ['app -f a.yaml up -d', 'portolan deploy'],
  ['app stop', 'portolan app remove'],
  ['app stop web', 'docker -H ssh://HOST stop CONTAINER'],
  ['logs web', 'portolan app logs'],
  ['logs', 'portolan monitor'],
])('"%s" names the command "%s"', (line, command) => {
  expect(findCommand(line.split(' '))).toMatchObject({ hint: expect.stringContaining(`"${command}"`) });
});
