/** Determines what a data directory contains, without changing it. */
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { ownerFileName } from './owner.ts';

/** The files of Consul's two Raft backends. */
const consulRaftFiles = ['raft/raft.db', 'raft/wal'];
/** Only Portolan creates these. */
const portolanFiles = ['raft/log', 'network.json'];
/** The agents of both programs create at least one of these. */
const nodeFiles = ['node-id', 'serf', 'raft'];

const hasAny = (directory: string, names: readonly string[]): boolean =>
  names.some((name) => existsSync(join(directory, name)));

export const migrationAdvice = 'To move the data, follow "Replace Consul servers" in docs/guides/migration.md.';

export const hasConsulServerData = (directory: string): boolean => hasAny(directory, consulRaftFiles);

export const hasNodeData = (directory: string): boolean => hasAny(directory, nodeFiles);

export const hasRaftData = (directory: string): boolean => hasAny(directory, ['raft']);

/** Returns whether the directory has anything except the owner record. An unreadable directory may have state. */
export function hasState(directory: string): boolean {
  try {
    return readdirSync(directory).some((name) => name !== ownerFileName);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'ENOENT';
  }
}

/** A new file system has `lost+found`, and a repository keeps an empty directory with a hidden file. */
export function isEmptyVolume(directory: string): boolean {
  try {
    return readdirSync(directory).every((name) => name === 'lost+found' || /^\.(?:git|keep)/.test(name));
  } catch {
    return false;
  }
}

/** @throws Error for the directory of a Consul server, unless an earlier release has stored its own state there. */
export function rejectConsulServerData(directory: string): void {
  if (!hasConsulServerData(directory) || hasAny(directory, portolanFiles)) return;
  throw new Error(
    `data_dir "${directory}" has the data of a Consul server, which Portolan cannot read and has not changed. ` +
      `Use an empty directory. ${migrationAdvice}`,
  );
}
