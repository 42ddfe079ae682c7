/** Reads and writes the directory that `portolan cluster init` creates. No file in it is ever overwritten. */
import { lstatSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { resolveClientOptions } from '../../../api-client/index.ts';
import type { ClusterSecret } from '../../../base/config/index.ts';
import { adminTokenFile } from '../../../base/model/index.ts';
import { readClusterSecretFile } from '../../../platform/fs/cluster-secret-file.ts';
import { CliError, orCliError } from '../../command.ts';
import { readTextFile } from '../../input.ts';
import { createFileDurably } from '../data/durable-file.ts';
import { describeWriteError } from '../data/write-error.ts';

export const clusterFiles = {
  server: 'server.secret',
  host: 'host.secret',
  adminToken: adminTokenFile,
  ca: 'ca.pem',
  caKey: 'ca-key.pem',
} as const;

/** The help text of the commands that call {@link adminHeaders}. */
export const usesAdminToken = 'The command uses admin.token in DIRECTORY unless you provide another token.';

const directoryMode = 0o700;
const secretMode = 0o600;
const certificateMode = 0o644;

/** Returns whether anything exists at `path`, including a symbolic link without a target. */
export function isTaken(path: string): boolean {
  try {
    lstatSync(path);
    return true;
  } catch {
    return false;
  }
}

/** @throws CliError if one of the files exists. */
export function requireNewFiles(directory: string, names: Iterable<string>): void {
  for (const name of names) {
    const path = join(directory, name);
    if (isTaken(path)) throw new CliError(`${path} already exists. Secrets are never overwritten.`);
  }
}

/** Creates all of the files or none. Only the CA certificate is readable by other users. @throws CliError */
export function createFiles(directory: string, files: ReadonlyMap<string, string>): void {
  requireNewFiles(directory, files.keys());
  const created: string[] = [];
  let path = directory;
  try {
    mkdirSync(directory, { recursive: true, mode: directoryMode });
    for (const [name, text] of files) {
      path = join(directory, name);
      createFileDurably(path, `${text.trimEnd()}\n`, name === clusterFiles.ca ? certificateMode : secretMode);
      created.push(path);
    }
  } catch (error) {
    for (const each of created) rmSync(each, { force: true });
    throw new CliError(`Error writing: ${describeWriteError('open', path, error)}`, { cause: error });
  }
}

/** @throws CliError if the file does not hold a secret of this kind. */
export function readSecret<K extends ClusterSecret['kind']>(path: string, kind: K): ClusterSecret & { kind: K } {
  const secret = orCliError(() => readClusterSecretFile(path));
  if (secret.kind !== kind) throw new CliError(`${path} is a ${secret.kind} secret, but a ${kind} secret is required.`);
  return secret as ClusterSecret & { kind: K };
}

/**
 * Returns the request headers that send the directory's `admin.token`. They are empty if a flag or the environment
 * provides a token, or if the directory has none.
 */
export function adminHeaders(
  directory: string,
  env: NodeJS.ProcessEnv,
  flags: { readonly token?: string; readonly 'token-file'?: string },
): Readonly<Record<string, string>> {
  const path = join(directory, clusterFiles.adminToken);
  return orCliError(() => {
    const { token } = resolveClientOptions(env, { token: flags.token, tokenFile: flags['token-file'] });
    return token !== '' || !isTaken(path) ? {} : { 'X-Consul-Token': readTextFile(path).trim() };
  });
}
