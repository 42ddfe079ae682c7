/**
 * Caches V8's compiled code for the bundle's chunks, next to the program or in the user's cache directory. V8 does not
 * validate cached code, so a file is used only if no other user could have written it, it is intact and it matches the
 * source exactly. The cache affects only speed, so all errors are ignored.
 */
import {
  closeSync,
  existsSync,
  fstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';

/**
 * The size limit, in bytes, up to which a script's cache file is verified without a checksum. For such a small script,
 * loading node:crypto would take longer than the cache saves. Its cache file instead holds the source text and a second
 * copy of the compiled code, and both are compared byte for byte.
 */
const smallSourceBytesMax = 128 * 1024;
/** The size of the checksum that larger sources use. */
const checksumBytes = 16;
/**
 * The files are world-readable, because one user creates the cache when a container image is built and another user
 * runs the agent.
 */
const fileMode = 0o644;
const othersMayWrite = 0o022;
/** The file that deploy/build/fill-code-cache.mjs keeps in the cache directory while it runs. */
const fillingMarker = 'filling';

export interface CacheFolder {
  readonly path: string;
  /** The user who, besides root, is trusted to own the files. */
  readonly owner: number;
  /** Whether the current user may create the directory and write to it. */
  readonly isWritable: boolean;
}

/** Returns the cache directories in search order. The first that the current user owns is used for writing. */
export function cacheFoldersOf(program: string, env: NodeJS.ProcessEnv): readonly CacheFolder[] {
  const user = process.getuid?.();
  // The cache is disabled on platforms without user IDs, because the owner of a file cannot be verified there.
  if (user === undefined) return [];
  const home = env.XDG_CACHE_HOME || (env.HOME && `${env.HOME}/.cache`);
  const programOwner = ownerOf(program);
  const folders: CacheFolder[] = [];
  if (programOwner !== undefined)
    folders.push({ path: `${program}/cache`, owner: programOwner, isWritable: programOwner === user });
  // The home directory is used only if the current user owns it, because `sudo` may keep another user's HOME and some
  // services share one.
  if (home && ownerOf(env.XDG_CACHE_HOME || env.HOME!) === user) {
    folders.push({ path: `${home}/portolan`, owner: user, isWritable: true });
  }
  return folders;
}

export class CodeCache {
  /** Whether the cache collects the code of several runs. Otherwise it keeps the code of a chunk's first run. */
  readonly isFilling: boolean;
  readonly #folders: readonly CacheFolder[];
  readonly #writable: CacheFolder | undefined;

  constructor(folders: readonly CacheFolder[]) {
    this.#folders = folders;
    this.#writable = folders.find(({ isWritable }) => isWritable);
    this.isFilling = this.#writable !== undefined && existsSync(`${this.#writable.path}/${fillingMarker}`);
  }

  /** Returns the cached code for a chunk with this source, if a trusted file exists. */
  read(chunk: string, source: Uint8Array): Buffer | undefined {
    for (const { path, owner } of this.#folders) {
      const content = readTrusted(`${path}/${chunk}${versionSuffix}`, owner);
      const code = content && verifiedCode(content, source);
      if (code !== undefined) return code;
    }
    return undefined;
  }

  /** Saves code for the next start. `make` is called only if there is a writable directory. */
  write(chunk: string, source: Uint8Array, make: () => Uint8Array): void {
    const folder = this.#writable;
    if (folder === undefined) return;
    const name = chunk + versionSuffix;
    const temporary = `${folder.path}/.${name}.${process.pid}`;
    try {
      mkdirSync(folder.path, { recursive: true, mode: 0o755 });
    } catch {
      return;
    }
    try {
      const code = make();
      writeFileSync(temporary, Buffer.concat([code, ...trailerOf(source, code)]), { flag: 'wx', mode: fileMode });
      // The file is put in place by an atomic rename, so that another process never reads it half-written.
      renameSync(temporary, `${folder.path}/${name}`);
      for (const other of readdirSync(folder.path)) {
        if (isOtherBuild(other, chunk)) rmSync(`${folder.path}/${other}`, { force: true });
      }
    } catch {
      removeTemporary(temporary);
    }
  }
}

function removeTemporary(path: string): void {
  try {
    rmSync(path, { force: true });
  } catch {
    // The directory is not accessible, so the temporary file was not created.
  }
}

/**
 * The suffix of cache file names. It contains the Node.js version and CPU architecture, because V8 accepts only code
 * that the same version compiled.
 */
const versionSuffix = `.${process.version}-${process.arch}.bin`;

/**
 * Whether the file belongs to another build of the chunk, such as `agent-3F2A.cjs` and `agent-77B0.cjs`. A variant such
 * as `agent-3F2A.cjs.host` belongs to the same build.
 */
function isOtherBuild(file: string, chunk: string): boolean {
  const anyBuild = chunk.slice(0, chunk.lastIndexOf('-') + 1);
  const thisBuild = chunk.slice(0, chunk.indexOf('.') + 1);
  return file.endsWith(versionSuffix) && file.startsWith(anyBuild) && !file.startsWith(thisBuild);
}

/** Returns the integrity trailer that follows the code in the file. */
function trailerOf(source: Uint8Array, code: Uint8Array): readonly Uint8Array[] {
  return source.length <= smallSourceBytesMax ? [source, code] : [checksum(source, code)];
}

/**
 * Computes a GMAC with a key that is not secret. It only detects corruption, and file ownership is checked separately.
 * SHA-256 would take a tenth of the start-up time on CPUs without SHA instructions.
 */
function checksum(source: Uint8Array, code: Uint8Array): Uint8Array {
  const { createCipheriv } = process.getBuiltinModule('node:crypto');
  const mac = createCipheriv('aes-128-gcm', Buffer.alloc(16), Buffer.alloc(12)).setAAD(source).setAAD(code);
  mac.final();
  return mac.getAuthTag();
}

/** Returns the code in the file if its trailer is valid. */
function verifiedCode(content: Buffer, source: Uint8Array): Buffer | undefined {
  const isSmall = source.length <= smallSourceBytesMax;
  const codeBytes = isSmall ? (content.length - source.length) / 2 : content.length - checksumBytes;
  if (codeBytes <= 0 || !Number.isInteger(codeBytes)) return undefined;
  const code = content.subarray(0, codeBytes);
  let at = codeBytes;
  for (const section of trailerOf(source, code)) {
    if (!content.subarray(at, (at += section.length)).equals(section)) return undefined;
  }
  return code;
}

function ownerOf(path: string): number | undefined {
  try {
    return statSync(path, { throwIfNoEntry: false })?.uid;
  } catch {
    // The path is not accessible, for example inside another user's home directory.
    return undefined;
  }
}

function readTrusted(path: string, owner: number): Buffer | undefined {
  let file: number | undefined;
  try {
    file = openSync(path, 'r');
    const { uid, mode } = fstatSync(file);
    return (uid === owner || uid === 0) && (mode & othersMayWrite) === 0 ? readFileSync(file) : undefined;
  } catch {
    return undefined;
  } finally {
    if (file !== undefined) closeSync(file);
  }
}
