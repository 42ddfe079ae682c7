// Copies the manual into the web UI, so that users of the image and of hosts without internet access can read it.
import { cpSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';

/** @param root The path of the repository. */
export function copyManual(root) {
  const output = join(root, 'dist', 'ui', 'manual');
  rmSync(output, { recursive: true, force: true });
  cpSync(join(root, 'docs'), output, { recursive: true, filter: (path) => basename(path) !== 'images' });
  cpSync(join(root, 'CHANGELOG.md'), join(output, 'CHANGELOG.md'));
}
