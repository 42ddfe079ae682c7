/**
 * Loads the parts that the program is built in (deploy/build/build.mjs), each when it is first needed. Compiling is most of what
 * a start costs, so what V8 has compiled is kept for the next one. Short commands need no part but the first, so what
 * loading takes of Node is loaded with the second.
 *
 * Paths are put together without node:path, here and in the cache: it looks at every letter, for which V8 starts its
 * optimising compiler in a command that is over before that is done.
 */
import { closeSync, openSync, readFileSync } from 'node:fs';
import type { Script } from 'node:vm';
import { CodeCache, foldersOf } from './code-cache.ts';

interface Part {
  readonly name: string;
  readonly source: Buffer;
  readonly script: Script;
}

/** Wrapper of a part: Node's own names for a module, and the way to further parts. */
type Run = (
  exports: unknown,
  require: NodeJS.Require,
  module: { exports: unknown },
  filename: string,
  dirname: string,
  load: (name: string) => unknown,
) => void;

/** How a part asks for another in the text that the build makes. */
const askedFor = 'portolanLoadPart("';

const loaded = new Map<string, { exports: unknown }>();
/** Name → open file of parts that may be asked for later: an upgrade may have replaced the folder by then. */
const held = new Map<string, number>();
/** Parts of this start that were compiled anew; undefined once they are kept. */
let compiled: Part[] | undefined;
let cache: CodeCache | undefined;

/**
 * What the part exports; it runs once.
 * @param folder where the parts are.
 */
export function loadPart(folder: string, name: string): unknown {
  const known = loaded.get(name);
  if (known !== undefined) return known.exports;
  const filename = `${folder}/${name}`;
  const source = readPart(filename, name);
  // The first one asks for others at once or never.
  if (loaded.size > 0) holdAskedFor(folder, source);
  if (cache === undefined) {
    cache = new CodeCache(foldersOf(folder, process.env));
    compiled = [];
    process.once('exit', keepCompiled);
  }
  const cachedData = cache.read(name, source);
  // Parts are ASCII.
  const script = new (process.getBuiltinModule('node:vm').Script)(source.toString('latin1'), {
    filename,
    ...(cachedData && { cachedData }),
  });
  if (cachedData === undefined || script.cachedDataRejected) compiled?.push({ name, source, script });
  const run = script.runInThisContext() as Run;
  const module = { exports: {} as unknown };
  loaded.set(name, module);
  run(module.exports, requireFor(filename), module, filename, folder, (other) => loadPart(folder, other));
  return module.exports;
}

/** Parts have their packages in them: what they ask for is Node's own, but for what somebody may have installed. */
function requireFor(filename: string): NodeJS.Require {
  const require = (id: string): unknown =>
    process.getBuiltinModule(id) ?? process.getBuiltinModule('node:module').createRequire(filename)(id);
  return require as NodeJS.Require;
}

function readPart(filename: string, name: string): Buffer {
  const file = held.get(name);
  if (file === undefined) return readFileSync(filename);
  held.delete(name);
  try {
    return readFileSync(file);
  } finally {
    closeSync(file);
  }
}

/** Opens the parts that this one may load. */
function holdAskedFor(folder: string, source: Buffer): void {
  for (let at = source.indexOf(askedFor); at !== -1; at = source.indexOf(askedFor, at + 1)) {
    const start = at + askedFor.length;
    const name = source.toString('latin1', start, source.indexOf('"', start));
    if (loaded.has(name) || held.has(name)) continue;
    try {
      held.set(name, openSync(`${folder}/${name}`, 'r'));
    } catch {
      // Whoever needs it hears of it.
    }
  }
}

/**
 * Keeps what was compiled since the start, with the functions that have been used by now: those that the next one needs,
 * if this one is over. Flags of V8 must not have changed (gc-tuning.ts): it takes code back only with the same ones.
 */
export function keepCompiled(): void {
  for (const { name, source, script } of compiled ?? []) cache?.write(name, source, () => script.createCachedData());
  compiled = undefined;
}
