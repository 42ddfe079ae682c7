// Gives the script the steps of a planner that asks for more than the Compose file permits.
import { expect, test } from 'vitest';
import { formatStep } from '../../../src/deployment/index.ts';
import { runFunctions } from './script-functions.ts';

const project = `echo a >mounted; echo b >absolute; echo c >private
  printf -v printed 'services:\n        source: %s\n        source: %s' "$PWD/mounted" "$PWD/absolute"
  resolved_with_relative_paths=\${printed/"$PWD/mounted"/./mounted}
  docker() { :; }
  run_steps "\${1//HERE/$PWD}" && echo accepted`;
const run = (...step: unknown[]): string => runFunctions(project, formatStep(step as never)).at(-1)!;
const withService = (settings: object): string => JSON.stringify({ services: { web: settings } });

test('a mounted relative path is described', () => {
  expect(run('describe_file', '-', 0, 'HERE/mounted', 1, 1)).toBe('accepted');
});

test('the derived settings are accepted, whatever the services and labels are named', () => {
  const build = {
    dns: ['172.17.0.1'],
    labels: { env_file: '"\\$$' },
    volumes: [{ target: '/a', read_only: true, bind: {} }],
  };
  const secrets = { key: { file: '/docker/portolan-files/shop/0a' } };
  expect(run('set_additions', 'a', JSON.stringify({ services: { build }, configs: {}, secrets }), 'build')).toBe(
    'accepted',
  );
});

test.each<unknown[]>([
  ...['private', 'absolute', 'mounted/../private', 'mount'].map((name) => [
    'copy_file',
    'a',
    'image',
    '/d/shop',
    '0',
    `HERE/${name}`,
  ]),
  ['describe_file', '-', 0, 'HERE/private', 1, 1],
  ['inspect_path', '-', 0, 'HERE'],
  ['create_data', 'a', 'image', '/docker', 'name', 'HERE'],
  ['describe_file', '-', 0, 'HERE/mounted', 1, 'a[$(cat private)]'],
  ['await', 'running', 'a[$(cat private)]'],
  ['stop', '-oProxyCommand=x', 'name'],
  ['build', 'a', 'image', '--build-arg=TOKEN'],
  ['read_resolver', 'a', '--env-file=private'],
  ['check_paths', 'a', 'error', 'b', 'target', 'web --env-file=private x'],
  ['compare_content', 'a', '/etc', '/x', ''],
  ['select_task', 'a', '0","env_file":"private'],
  ['unknown'],
  ['set_additions', '../a', '{}'],
  ['set_additions', 'a', withService({ env_file: 'private' })],
  ['set_additions', 'a', withService({ labels: { a: '$$${TOKEN}' } })],
  ['set_additions', 'a', withService({ labels: { a: 'X' } }).replace('X', String.raw`\u0024TOKEN`)],
  ['set_additions', 'a', JSON.stringify({ include: ['private'] })],
  ['set_additions', 'a', JSON.stringify({ secrets: { key: { file: 'private' } } })],
  ['set_additions', 'a', 'services: { web: { env_file: private } }'],
])('%s %s %j %j %j %j is rejected', (...step) => {
  expect(run(...step)).toContain('which the script does not permit');
});
