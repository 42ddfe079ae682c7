/**
 * Lazily loads the chunks of the bundle (see deploy/build/build.mjs). Compilation dominates the start-up time, so V8's
 * compiled code is cached for the next start. Short commands need only the first chunk, so the loader imports its
 * Node.js modules only when a second chunk is needed.
 *
 * This file and the code cache avoid node:path. The per-character loops in that module trigger V8's optimising
 * compiler, and that compilation takes longer than a whole short command.
 */
import { closeSync, openSync, readFileSync } from 'node:fs';
import type { Script } from 'node:vm';
import { CodeCache, cacheFoldersOf } from './code-cache.ts';

interface Chunk {
  /** The name of the chunk's entry in the code cache. */
  readonly cacheKey: string;
  readonly source: Buffer;
  readonly script: Script;
}

/** The wrapper function of a chunk. It takes the CommonJS module variables and a loader for other chunks. */
type ChunkWrapper = (
  exports: unknown,
  require: NodeJS.Require,
  module: { exports: unknown },
  filename: string,
  dirname: string,
  load: (name: string) => unknown,
) => void;

/**
 * The start of the call that loads another chunk. The loader searches a chunk's source for this text to find the chunks
 * that it may load.
 */
const loadCallPrefix = 'portolanLoadPart("';

const loaded = new Map<string, { exports: unknown }>();
/**
 * The file descriptors of chunks that may be loaded later. They are opened in advance so that the running version stays
 * readable if an upgrade replaces the directory.
 */
const openChunks = new Map<string, number>();
/** The chunks whose code will be saved to the cache. It is undefined once this process saves nothing more. */
let unsaved: Chunk[] | undefined;
let cache: CodeCache | undefined;
let cacheKeySuffix = '';

/**
 * Runs a chunk once and returns its exports.
 * @param folder the directory of the chunks.
 */
export function loadPart(folder: string, name: string): unknown {
  const known = loaded.get(name);
  if (known !== undefined) return known.exports;
  const filename = `${folder}/${name}`;
  const source = readChunk(filename, name);
  // The chunks that the first chunk refers to are not opened in advance, because it loads them either immediately or
  // never.
  if (loaded.size > 0) openReferencedChunks(folder, source);
  if (cache === undefined) {
    cache = new CodeCache(cacheFoldersOf(folder, process.env));
    unsaved = [];
    process.once('exit', writeUnsaved);
  }
  const cacheKey = name + cacheKeySuffix;
  const cachedData = cache.read(cacheKey, source);
  // Chunks contain only ASCII, so they can be decoded as Latin-1 instead of UTF-8.
  const script = new (process.getBuiltinModule('node:vm').Script)(source.toString('latin1'), {
    filename,
    ...(cachedData && { cachedData }),
  });
  if (cachedData === undefined || script.cachedDataRejected || cache.isFilling)
    unsaved?.push({ cacheKey, source, script });
  const run = script.runInThisContext() as ChunkWrapper;
  const module = { exports: {} as unknown };
  loaded.set(name, module);
  run(module.exports, requireFor(filename), module, filename, folder, (other) => loadPart(folder, other));
  return module.exports;
}

/**
 * Creates the `require` function of a chunk. All dependencies are bundled, so it needs to load only Node.js built-ins
 * and optional packages that the user installed.
 */
function requireFor(filename: string): NodeJS.Require {
  const require = (id: string): unknown =>
    process.getBuiltinModule(id) ?? process.getBuiltinModule('node:module').createRequire(filename)(id);
  return require as NodeJS.Require;
}

function readChunk(filename: string, name: string): Buffer {
  const file = openChunks.get(name);
  if (file === undefined) return readFileSync(filename);
  openChunks.delete(name);
  try {
    return readFileSync(file);
  } finally {
    closeSync(file);
  }
}

/** Opens the chunks that this chunk may load. */
function openReferencedChunks(folder: string, source: Buffer): void {
  for (let at = source.indexOf(loadCallPrefix); at !== -1; at = source.indexOf(loadCallPrefix, at + 1)) {
    const start = at + loadCallPrefix.length;
    const name = source.toString('latin1', start, source.indexOf('"', start));
    if (loaded.has(name) || openChunks.has(name)) continue;
    try {
      openChunks.set(name, openSync(`${folder}/${name}`, 'r'));
    } catch {
      // The error is reported if the chunk is ever loaded.
    }
  }
}

/** Lets the program influence what the code cache holds. Without any call, the code is saved when the process exits. */
export const codeCacheControl = {
  /**
   * Gives the chunks that are loaded from now on separate cache entries. Cached code takes memory even if it never runs,
   * so processes that run different parts of a chunk do not share an entry.
   */
  useVariant(variant: string): void {
    cacheKeySuffix = `.${variant}`;
  },
  /**
   * Saves the functions that have run so far, which the next start needs too. Call this before V8 flags change
   * (gc-tuning.ts), because V8 accepts cached code only with the same flags.
   */
  save(): void {
    if (cache?.isFilling !== true) writeUnsaved();
  },
  /** Keeps the code of an untypical run out of the cache, where it would stay until the next upgrade. */
  skip(): void {
    unsaved = undefined;
  },
};

function writeUnsaved(): void {
  for (const { cacheKey, source, script } of unsaved ?? [])
    cache?.write(cacheKey, source, () => script.createCachedData());
  unsaved = undefined;
}
