/** Packs the built checkout and installs the tarball, as docs/installation.md describes it for a host without network access. */
import { execFile } from 'node:child_process';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';

const run = promisify(execFile);
const repository = resolve(import.meta.dirname, '../..');

export interface InstalledPackage {
  /** The directory of the command `portolan`. */
  readonly bin: string;
  /** The directory of the package's files. */
  readonly root: string;
}

/** @param directory An existing directory outside the checkout. */
export async function installPackage(directory: string): Promise<InstalledPackage> {
  const prefix = join(directory, 'prefix');
  const npm = async (...args: readonly string[]): Promise<string> => {
    const options = ['--offline', '--loglevel=error', `--cache=${join(directory, 'npm-cache')}`];
    return (await run('npm', [...args, ...options], { cwd: directory })).stdout.trim();
  };
  const tarball = (await npm('pack', repository)).split('\n').at(-1)!;
  await npm('install', '--global', `--prefix=${prefix}`, join(directory, tarball));
  return { bin: join(prefix, 'bin'), root: join(prefix, 'lib/node_modules/portolan') };
}
