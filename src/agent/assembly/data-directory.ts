/** Locks the selected data directory, and records the owner of a mounted one. */
import { randomUUID } from 'node:crypto';
import { resolve } from 'node:path';
import type { Config } from '../../base/config/index.ts';
import type { ProblemReport } from '../../base/interfaces/index.ts';
import { messageOf } from '../../base/lib/index.ts';
import { type DataDirectoryLock, lockDataDirectory } from '../../platform/fs/data-directory-lock.ts';
import type { ImageLayout } from '../startup/data-directory/image-layout.ts';
import { identityOf, readOwner, writeOwner } from '../startup/data-directory/owner.ts';
import { type Reason, reasons } from '../startup/data-directory/reasons.ts';
import {
  problemsOf,
  selectDataDirectory,
  type Selection,
  selectWithoutMount,
} from '../startup/data-directory/selection.ts';

export interface DataDirectory {
  readonly path: string | null;
  readonly lock: DataDirectoryLock | undefined;
  readonly problems: readonly ProblemReport[];
}

/** @throws Error if the agent has no directory that it can use. */
export async function acquireDataDirectory(config: Config, image: ImageLayout | undefined): Promise<DataDirectory> {
  const selection = selectDataDirectory(config, image);
  const { path } = selection;
  if (path !== image?.compatibleDirectory || path === config.dataDir) return acquire(config, image, selection);
  const claim = await claimMount(config, image);
  if ('cause' in claim) return acquire(config, image, selectWithoutMount(config, image, claim));
  return { path, lock: claim, problems: problemsOf(config, image, path) };
}

async function acquire(
  config: Config,
  image: ImageLayout | undefined,
  { path, reason }: Selection,
): Promise<DataDirectory> {
  const lock = path === null ? undefined : await lockDataDirectory(path);
  if (path === null || image === undefined) return { path, lock, problems: [] };
  if (resolve(path) === image.compatibleDirectory) recordOwner(config, image);
  return { path, lock, problems: problemsOf(config, image, resolve(path), reason) };
}

async function claimMount(config: Config, image: ImageLayout): Promise<DataDirectoryLock | Reason> {
  let lock: DataDirectoryLock;
  try {
    lock = await lockDataDirectory(image.compatibleDirectory);
  } catch (error) {
    return reasons.notLocked(messageOf(error));
  }
  if (recordOwner(config, image)) return lock;
  lock.release();
  return reasons.notRecorded;
}

/** Returns whether the mount has the record. The copy is optional, because the user may lack access to its directory. */
function recordOwner(config: Config, { compatibleDirectory, defaultDirectory }: ImageLayout): boolean {
  const owner = { id: readOwner(compatibleDirectory)?.id ?? randomUUID(), ...identityOf(config) };
  writeOwner(defaultDirectory, owner);
  return writeOwner(compatibleDirectory, owner);
}
