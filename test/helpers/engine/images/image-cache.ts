/**
 * Shares one build of the agent's image between test files, as an archive in `.cache/`. The archive's name is derived
 * from the build's inputs, so a change to any of them causes a new build.
 */
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, statSync } from 'node:fs';
import { mkdir, readdir, rename, rm } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import type { TestEngine } from '../dockerd.ts';

const repository = resolve(import.meta.dirname, '../../../..');
/** The files and directories that determine the contents of the image. */
const inputs = [
  ...['Dockerfile', '.dockerignore', 'LICENSE', 'package.json', 'deploy/build', 'docker', 'docs', 'src', 'dist'],
  ...['.cache/base-images/node-24-bookworm-slim.tar', '.cache/base-images/busybox-1.36.tar'],
];

/** Running agents write to this folder. It is not part of the image. */
const codeCache = join(repository, 'dist/parts/cache');

/** Returns the path of the archive for the current inputs. The file may not exist yet. */
export function imageArchive(): string {
  const hash = createHash('sha256');
  const add = (path: string): void => {
    if (path === codeCache) return;
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats?.isDirectory()) for (const name of readdirSync(path).sort()) add(join(path, name));
    else hash.update(`${path} ${stats?.size} ${stats?.mtimeMs}\n`);
  };
  for (const input of inputs) add(join(repository, input));
  return join(repository, '.cache/agent-image', `${hash.digest('hex')}.tar`);
}

/** Saves images to the archive unless it exists, and deletes the archives of earlier builds. */
export async function saveImages(engine: TestEngine, images: readonly string[], archive: string): Promise<void> {
  if (existsSync(archive)) return;
  const dir = dirname(archive);
  await mkdir(dir, { recursive: true });
  // The archive is renamed when it is complete, because a concurrent test file may load it as soon as it exists.
  const temporary = `${archive}.${process.pid}`;
  await engine.docker('save', '-o', temporary, ...images);
  await rename(temporary, archive);
  for (const name of await readdir(dir)) {
    if (name.endsWith('.tar') && name !== basename(archive)) await rm(join(dir, name), { force: true });
  }
}
