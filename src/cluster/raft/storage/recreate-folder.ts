import type { Disk } from '../../../base/interfaces/index.ts';
import { diskFailureOf } from './disk-error-retry.ts';

const folders = ['log', 'snapshots'];

/**
 * Creates a folder of the Raft directory again, in case a clean-up has removed it because it was empty.
 * @throws Error with the code ENOENT if the Raft directory is missing or has lost its own files too, as after an unmount
 * or a reset by the operator, which a repair must not undo.
 */
export async function recreateFolder(disk: Disk, path: string): Promise<void> {
  const parent = path.slice(0, Math.max(0, path.lastIndexOf('/')));
  if ((await disk.list(parent)).every((name) => folders.includes(name))) {
    throw Object.assign(new Error(`ENOENT: the files in the directory ${parent} no longer exist`), { code: 'ENOENT' });
  }
  try {
    await disk.makeDirectory(path, { parents: false });
  } catch (error) {
    if (diskFailureOf(error)?.code !== 'EEXIST') throw error;
  }
  await disk.syncDirectory(parent);
}
