// Bundles the program into dist/portolan.js, which is executable, and dist/parts/, from which it loads what it needs:
// reading and compiling is most of what a start costs. The image needs no node_modules.
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { buildUi } from './build-ui.mjs';
import { excludeModules } from './excluded-modules.mjs';
import { bundledPackages, noticesOf, sbomOf } from './third-party.mjs';

const root = new URL('../..', import.meta.url);
const rootPath = fileURLToPath(root);
const manifest = JSON.parse(await readFile(new URL('package.json', root), 'utf8'));
const { version } = manifest;

/** The commit the bundle was made from; empty outside a git checkout, also in a package within somebody else's. */
function revision() {
  if (!existsSync(new URL('.git', root))) return '';
  try {
    return execFileSync('git', ['rev-parse', '--short=8', 'HEAD'], { cwd: root, stdio: ['ignore', 'pipe', 'ignore'] })
      .toString()
      .trim();
  } catch {
    return '';
  }
}

/**
 * esbuild escapes other letters in strings but not in regular expressions, and a single one makes V8 keep the whole
 * program with two bytes a letter: 4 MB in every agent. What stands behind one on its line moves in the source map.
 */
function asciiOnly(source) {
  return source.replaceAll(/[^\0-\x7f]/g, (letter) => `\\u${letter.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

/**
 * Needed late or never by most agents, and a twentieth of a start: modules of Node, and a package that becomes a part of
 * its own. They are loaded when something of theirs is first used.
 */
const lateModules = /^node:(http2|https|tls|zlib)$/;
const latePackage = 'yaml';
/** A module that inherits from whatever the expression will give. */
const asNeeded = (expression) =>
  `module.exports = Object.create(new Proxy({}, { get: (_, name) => (${expression})[name] }));`;

const sources = fileURLToPath(new URL('src/', root));
/** Inputs and outputs of all parts, for the list of contents. */
const metafiles = [];
/** Parts made or in the making: the file name of each once it is written. */
const parts = new Map();

/** What src/platform/runtime/chunk-loader.ts runs is a function, so that nothing has to be put around so much text at each start. */
const partBegins = '(function(exports,require,module,__filename,__dirname,portolanLoadPart){';
const partEnds = '})';
/** The first part, which brings src/platform/runtime/chunk-loader.ts for all. */
const firstPart = 'portolan';
/**
 * What a source loads by `import()` is a part of its own: a file that is read when it is first needed; the late package,
 * too. Each has all it needs in it, because whatever two of them shared would hold what only one of them uses.
 */
const inParts = (part) => ({
  name: 'in-parts',
  setup({ onResolve, onLoad, resolve }) {
    onResolve({ filter: lateModules }, ({ path }) => ({ path, namespace: 'of-node' }));
    onResolve({ filter: /./ }, async ({ path, kind, importer, resolveDir, pluginData }) => {
      const isLate = path === latePackage;
      if (kind !== 'dynamic-import' && !isLate) return undefined;
      if (!importer.startsWith(sources) || pluginData?.isResolving) return undefined;
      const found = await resolve(path, { kind, importer, resolveDir, pluginData: { isResolving: true } });
      if (found.external || found.errors.length > 0) return found;
      return { path: partName(path, found.path), namespace: 'part', pluginData: { entry: found.path, isLate } };
    });
    onLoad({ filter: /./, namespace: 'of-node' }, ({ path }) => ({
      contents: asNeeded(`process.getBuiltinModule('${path}')`),
    }));
    onLoad({ filter: /./, namespace: 'part' }, async ({ path: name, pluginData: { entry, isLate } }) => {
      if (!parts.has(name)) parts.set(name, buildPart(entry, name));
      const load =
        part === firstPart
          ? `require('./src/platform/runtime/chunk-loader.ts').loadPart(__dirname, '${await parts.get(name)}')`
          : `portolanLoadPart('${await parts.get(name)}')`;
      return { contents: isLate ? asNeeded(load) : `module.exports = ${load};`, resolveDir: rootPath };
    });
  },
});

/** `agent` for `./agent/index.ts`, `grpc-js` for `@grpc/grpc-js`, `cli-agent` for the file `cli/entry-points/agent.ts`. */
function partName(path, file) {
  const name = basename(path.replace(/\/index\.ts$/, ''), '.ts');
  return basename(dirname(file)) === 'entry-points' ? `cli-${name}` : name;
}

/** Builds the part that begins with the file; gives its name in `dist/parts/`. */
async function buildPart(entry, name) {
  const { metafile } = await build({
    absWorkingDir: rootPath,
    entryPoints: { [name]: entry },
    outdir: 'dist/parts',
    entryNames: '[name]-[hash]',
    outExtension: { '.js': '.cjs' },
    bundle: true,
    platform: 'node',
    // Not ES modules: those take longer to start, and V8 keeps what it has compiled of a script alone.
    format: 'cjs',
    target: 'node20',
    supported: { 'dynamic-import': false },
    minifySyntax: true,
    minifyWhitespace: true,
    // Short lines keep the effect of `asciiOnly` on the source map local.
    lineLimit: 500,
    sourcemap: 'linked',
    sourcesContent: false,
    metafile: true,
    legalComments: 'none',
    external: ['cpu-features'],
    loader: { '.node': 'empty' },
    plugins: [excludeModules, inParts(name)],
    define: {
      PORTOLAN_VERSION: JSON.stringify(version),
      PORTOLAN_REVISION: JSON.stringify(revision()),
      'import.meta.url': 'portolanPartUrl',
    },
    inject: ['deploy/build/part-url.mjs'],
    ...(name === firstPart ? {} : { banner: { js: partBegins }, footer: { js: partEnds } }),
    logLevel: 'warning',
  });
  metafiles.push(metafile);
  const output = Object.keys(metafile.outputs).find((path) => path.endsWith('.cjs'));
  const path = new URL(output, root);
  await writeFile(path, asciiOnly(await readFile(path, 'utf8')));
  return basename(output);
}

await mkdir(new URL('dist/parts/', root), { recursive: true });
const first = await buildPart('src/main.ts', firstPart);
const packages = bundledPackages(rootPath, [...metafiles, await buildUi(root)]);
await writeFile(new URL('dist/contents.cdx.json', root), `${JSON.stringify(sbomOf(manifest, packages), null, 2)}\n`);
await writeFile(new URL('dist/THIRD-PARTY-NOTICES.txt', root), noticesOf(rootPath, packages));

// dist/portolan.js is written last, because its presence marks a complete build.
// As CommonJS it has the first part in it: to find and load a second file is a twentieth of a quick command. Where somebody
// has copied it as an ES module, it imports the part. Who installs this file alone is told what belongs to it.
const firstText = (await readFile(new URL(`dist/parts/${first}`, root), 'utf8')).replace(
  /\/\/# sourceMappingURL=.*/,
  '',
);
const loader = `#!/usr/bin/env node
if (typeof require === 'function' && require('node:fs').existsSync(__dirname + '/parts/${first}')) {
  (function (__dirname) {${firstText}})(__dirname + '/parts');
} else {
  import('./parts/${first}').catch((error) => {
    if (!/^Cannot find module .*${first}/.test(error?.message)) throw error;
    console.error(process.argv[1] + ' is not whole: copy the folder dist/parts of the same build to where it is, as "parts"');
    process.exit(1);
  });
}
`;
await writeFile(new URL('dist/package.json', root), '{ "type": "commonjs" }\n');
await writeFile(new URL('dist/portolan.js.new', root), loader, { mode: 0o755 });
await rename(new URL('dist/portolan.js.new', root), new URL('dist/portolan.js', root));
// Parts of former builds go last: an agent that runs from here may still ask for them while this one is made.
const made = new Set(metafiles.flatMap(({ outputs }) => Object.keys(outputs)));
for (const name of await readdir(new URL('dist/parts/', root))) {
  if (!made.has(`dist/parts/${name}`)) await rm(new URL(`dist/parts/${name}`, root), { recursive: true });
}
