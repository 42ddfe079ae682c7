/** Locates the third-party programs that install.sh and peer.sh download, and reports missing ones. */
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { delimiter, join, resolve } from 'node:path';
import { describe } from 'vitest';

const root = resolve(import.meta.dirname, '../../..');
const clients = join(root, '.cache/clients');
const unpacked = join(clients, 'root');

export interface Client {
  readonly path: string;
  /** The environment that the program needs, mainly its library path. */
  readonly env: NodeJS.ProcessEnv;
}

/** The output of each download script that this process has run, so that no script runs twice. */
const ran = new Map<string, string>();

/**
 * Runs a script that downloads a program.
 * @returns the path that it prints, or undefined if it failed.
 */
function fetched(script: string): string | undefined {
  if (!ran.has(script)) {
    let path = '';
    try {
      path = execFileSync('sh', [join(root, script)], { stdio: ['ignore', 'pipe', 'inherit'] })
        .toString()
        .trim();
    } catch {
      // The script has already printed the reason.
    }
    ran.set(script, path);
  }
  return ran.get(script) === '' ? undefined : ran.get(script);
}

/** Finds a program in these folders, and runs install.sh first if it is missing. */
function pathIn(folders: readonly string[], name: string): string | undefined {
  const paths = folders.map((folder) => join(folder, name));
  if (!paths.some((path) => existsSync(path))) fetched('test/interop/support/install.sh');
  return paths.find((path) => existsSync(path));
}

const installed = (process.env['PATH'] ?? '').split(delimiter);

/** Finds a program from a Debian package, either installed or unpacked in the cache. */
export function debianClient(name: string): Client | undefined {
  const local = ['/usr/bin', ...systemFolders].map((at) => join(unpacked, at));
  const path = pathIn([...installed, ...systemFolders, ...local], name);
  if (path === undefined) return undefined;
  const lib = ['usr/lib', 'lib'].flatMap((folder) =>
    ['', 'systemd'].map((own) => join(unpacked, folder, libraryTriplet, own)),
  );
  return { path, env: { ...process.env, LD_LIBRARY_PATH: lib.join(delimiter) } };
}

/** Finds a program that Debian does not ship, either installed or unpacked in the cache. */
export function otherClient(name: string): Client | undefined {
  const path = pathIn([...installed, join(clients, 'others/bin')], name);
  return path === undefined ? undefined : { path, env: process.env };
}

/** Folders of daemons, which are usually not on the PATH. */
const systemFolders = ['/usr/sbin', '/lib/systemd'];

/** Debian's library folder for this CPU architecture. */
const libraryTriplet = process.arch === 'arm64' ? 'aarch64-linux-gnu' : 'x86_64-linux-gnu';

/** The entry file of the npm package `consul`. */
export function npmConsul(): string | undefined {
  const path = join(clients, 'npm/node_modules/consul/lib/index.js');
  if (!existsSync(path)) fetched('test/interop/support/install.sh');
  return existsSync(path) ? path : undefined;
}

/** Returns the path of Consul 1.8.7. */
export function realConsul(): string | undefined {
  return fetched('test/helpers/programs/peer.sh');
}

/**
 * Defines a suite that needs external programs. If one is missing, the suite is skipped with a message, or fails in CI.
 * @param found the lookup result for each program, by name.
 */
export function describeWith<T extends Readonly<Record<string, unknown>>>(
  name: string,
  found: T,
  body: (found: { readonly [K in keyof T]: NonNullable<T[K]> }) => void,
): void {
  const missing = Object.keys(found).filter((key) => found[key] === undefined);
  if (missing.length === 0) {
    describe(name, () => body(found as { readonly [K in keyof T]: NonNullable<T[K]> }));
    return;
  }
  const reason = `interop: ${name} needs ${missing.join(', ')}; run test/interop/support/install.sh`;
  if (process.env['CI'] === 'true') throw new Error(reason);
  console.log(`${reason} (skipped)`);
  describe.skip(name, () => undefined);
}
