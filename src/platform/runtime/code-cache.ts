/**
 * Compiled code of the program's parts, beside the program or in the user's folder for caches. V8 runs what it is given
 * without looking at it closely, so only files come back that nobody else could have written, whole, and for exactly
 * this source. Without one everything works, only slower; so nothing here fails.
 */
import {
  closeSync,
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
 * What a small source's code is sealed with, so that it comes back only whole and for this source: source and code once
 * more. Loading node:crypto for a checksum would take longer than the code saves.
 */
const smallSourceBytesMax = 128 * 1024;
/** Of the checksum that seals the code of larger ones. */
const checksumBytes = 16;
/** Others may read: one user makes the cache of an image, another runs the agent. */
const fileMode = 0o644;
const othersMayWrite = 0o022;

export interface CacheFolder {
  readonly path: string;
  /** Who may have written what is there, besides root. */
  readonly owner: number;
  /** Whether this user may make the folder and write to it. */
  readonly isOurs: boolean;
}

/** Where caches are looked for, in order, and written to: the first that is ours. */
export function foldersOf(program: string, env: NodeJS.ProcessEnv): readonly CacheFolder[] {
  const user = process.getuid?.();
  // Without users there is no telling who has written a file.
  if (user === undefined) return [];
  const home = env.XDG_CACHE_HOME || (env.HOME && `${env.HOME}/.cache`);
  const beside = ownerOf(program);
  const folders: CacheFolder[] = [];
  if (beside !== undefined) folders.push({ path: `${program}/cache`, owner: beside, isOurs: beside === user });
  // `sudo` may keep HOME, and some give services one that is everybody's.
  if (home && ownerOf(env.XDG_CACHE_HOME || env.HOME!) === user) {
    folders.push({ path: `${home}/portolan`, owner: user, isOurs: true });
  }
  return folders;
}

export class CodeCache {
  readonly #folders: readonly CacheFolder[];

  constructor(folders: readonly CacheFolder[]) {
    this.#folders = folders;
  }

  /** The code kept for the part with this source, if there is any that can be trusted. */
  read(part: string, source: Uint8Array): Buffer | undefined {
    for (const { path, owner } of this.#folders) {
      const kept = readTrusted(`${path}/${part}${made}`, owner);
      const code = kept && unsealed(kept, source);
      if (code !== undefined) return code;
    }
    return undefined;
  }

  /** Keeps code for the next start where this user may; `make` is called only then. */
  write(part: string, source: Uint8Array, make: () => Uint8Array): void {
    const folder = this.#folders.find(({ isOurs }) => isOurs);
    if (folder === undefined) return;
    const name = part + made;
    const draft = `${folder.path}/.${name}.${process.pid}`;
    try {
      mkdirSync(folder.path, { recursive: true, mode: 0o755 });
    } catch {
      return;
    }
    try {
      const code = make();
      writeFileSync(draft, Buffer.concat([code, ...sealOf(source, code)]), { flag: 'wx', mode: fileMode });
      // All at once: another start may be reading.
      renameSync(draft, `${folder.path}/${name}`);
      for (const other of readdirSync(folder.path)) {
        if (isFormer(other, part)) rmSync(`${folder.path}/${other}`, { force: true });
      }
    } catch {
      removeDraft(draft);
    }
  }
}

function removeDraft(path: string): void {
  try {
    rmSync(path, { force: true });
  } catch {
    // The directory is not accessible, so the draft was not created.
  }
}

/** V8 takes back only what the same version has made. */
const made = `.${process.version}-${process.arch}.bin`;

/** Whether the file is of another build of the part, `agent-3F2A.cjs` and `agent-77B0.cjs`. */
function isFormer(file: string, part: string): boolean {
  const anyBuild = part.slice(0, part.lastIndexOf('-') + 1);
  return file.endsWith(made) && file.startsWith(anyBuild) && !file.startsWith(part);
}

/** What stands behind the code in its file. */
function sealOf(source: Uint8Array, code: Uint8Array): readonly Uint8Array[] {
  return source.length <= smallSourceBytesMax ? [source, code] : [checksum(source, code)];
}

/**
 * GMAC under a key that is no secret: it finds damage, and who may write the file is seen to apart. SHA-256 is a tenth of
 * the agent's start on processors that have no instructions for it.
 */
function checksum(source: Uint8Array, code: Uint8Array): Uint8Array {
  const { createCipheriv } = process.getBuiltinModule('node:crypto');
  const mac = createCipheriv('aes-128-gcm', Buffer.alloc(16), Buffer.alloc(12)).setAAD(source).setAAD(code);
  mac.final();
  return mac.getAuthTag();
}

/** The code in the file, if its seal is right. */
function unsealed(kept: Buffer, source: Uint8Array): Buffer | undefined {
  const isSmall = source.length <= smallSourceBytesMax;
  const codeBytes = isSmall ? (kept.length - source.length) / 2 : kept.length - checksumBytes;
  if (codeBytes <= 0 || !Number.isInteger(codeBytes)) return undefined;
  const code = kept.subarray(0, codeBytes);
  let at = codeBytes;
  for (const piece of sealOf(source, code)) {
    if (!kept.subarray(at, (at += piece.length)).equals(piece)) return undefined;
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
