/**
 * `npm run bench -- [NAME] [OPTION...]` runs `test/bench/NAME/main.ts`, or `test/bench/main.ts` without a name.
 * The benchmark finds the agent in `PORTOLAN_TEST_BUNDLE`. If that variable is already set, it selects another build.
 */
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, readdirSync, rmSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { bundle } from '../helpers/agents/bundle.ts';
import { portolan, warmCodeCache } from './support/subject.ts';

const root = resolve(import.meta.dirname, '../..');
const benchmarks = readdirSync(import.meta.dirname).filter((name) => existsSync(mainOf(name)));
const nodeFlags: Readonly<Record<string, readonly string[]>> = {
  // Thousands of members in one process hold millions of records.
  gossip: ['--max-old-space-size=16000', '--max-semi-space-size=256'],
};

function mainOf(name: string): string {
  return join(import.meta.dirname, name, 'main.ts');
}

/** Copies the agent, so that a concurrent build does not change what is measured. Returns the path of the copy. */
function copyAgent(name: string): string {
  const folder = join(root, '.cache', 'bench', name || 'default');
  rmSync(folder, { recursive: true, force: true });
  // Older builds have neither lazily loaded chunks nor the package.json that sets the module type.
  for (const file of [basename(bundle), 'parts', 'package.json']) {
    const source = join(dirname(bundle), file);
    if (!existsSync(source)) continue;
    cpSync(source, join(folder, file), { recursive: true, filter: (path) => !path.endsWith('.map') });
  }
  return join(folder, basename(bundle));
}

const args = process.argv.slice(2);
const name = args[0]?.startsWith('-') === false ? args.shift()! : '';
if (name !== '' && !benchmarks.includes(name)) {
  console.error(`bench: unknown benchmark "${name}"; expected one of ${benchmarks.join(', ')}`);
  process.exit(2);
}
const agent = copyAgent(name);
await warmCodeCache(portolan(agent));
const { status } = spawnSync(process.execPath, [...(nodeFlags[name] ?? []), mainOf(name), ...args], {
  cwd: root,
  env: { ...process.env, PORTOLAN_TEST_BUNDLE: agent },
  stdio: 'inherit',
});
process.exit(status ?? 1);
