/** Carries the gossip keys over to the directory with which a server starts again. */
import { openDataDirectory } from '../../platform/fs/directory-file-store.ts';
import { keyringPaths } from '../cluster/pool-keyring.ts';

/** A keyring file takes precedence over `encrypt`, and may be the only source of the key that the other servers use. */
export async function copyKeyrings(from: string, to: string): Promise<void> {
  const [source, target] = await Promise.all([openDataDirectory(from), openDataDirectory(to)]);
  for (const path of Object.values(keyringPaths)) {
    const keys = await source.read(path);
    if (keys !== undefined) await target.write(path, keys, { sync: true });
  }
}
