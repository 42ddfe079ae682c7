// Checks the size and imports of the CLI entry point. Scripts run some commands every few seconds, so these commands
// must load little code and few Node.js modules to start quickly.
import { join } from 'node:path';
import { build } from 'esbuild';
import { expect, test } from 'vitest';

const root = join(import.meta.dirname, '../../..');
/** The only Node.js modules that the entry point may import statically. All others must be loaded lazily. */
const allowedModules = ['node:buffer', 'node:fs', 'node:path'];

test.each([
  { entry: 'src/main.ts', why: 'it is compiled at every start', bytesMax: 10_000 },
  {
    entry: 'src/cli/process-main.ts',
    why: 'it is read at each start and is verified without node:crypto',
    bytesMax: 100_000,
  },
])('the entry point $entry stays small: $why', async ({ entry, bytesMax }) => {
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: [entry],
    bundle: true,
    write: false,
    metafile: true,
    platform: 'node',
    format: 'cjs',
    minifySyntax: true,
    minifyWhitespace: true,
    plugins: [
      {
        name: 'other-parts',
        setup: (pluginBuild) =>
          pluginBuild.onResolve({ filter: /./ }, ({ kind }) =>
            kind === 'dynamic-import' ? { external: true } : undefined,
          ),
      },
    ],
  });
  const [chunk] = Object.values(metafile.outputs);
  expect(chunk!.bytes).toBeLessThan(bytesMax);
  const loaded = chunk!.imports.filter(({ kind }) => kind !== 'dynamic-import').map(({ path }) => path);
  expect(loaded.filter((path) => !allowedModules.includes(path))).toEqual([]);
});
