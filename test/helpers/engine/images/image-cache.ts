/**
 * Shares one build of the agent's image between test files, as an archive and as an image store in `.cache/`. Their names
 * are derived from the build's inputs, so a change to any of them causes a new build.
 */
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, statSync } from 'node:fs';
import { mkdir, readdir, rename, rm } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import type { TestEngine } from '../dockerd.ts';
import { copyImageStore, recordLayerDigests } from './image-store.ts';

const repository = resolve(import.meta.dirname, '../../../..');
/** The files and directories that determine the contents of the images. */
const inputs = [
  ...['Dockerfile', '.dockerignore', 'LICENSE', 'package.json', 'deploy/build', 'docker', 'docs', 'src', 'dist'],
  ...['.cache/base-images/node-26-bookworm-slim.tar', '.cache/base-images/busybox-1.36.tar'],
  'CHANGELOG.md',
  'test/helpers/engine/images/busybox-images.ts',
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

/** Returns the directory that has the images of an archive in the layout of Docker's data directory. It may not exist. */
export const imageStoreOf = (archive: string): string => archive.replace(/\.tar$/, '.store');

/**
 * Saves images to the archive unless it exists, saves the engine's image store beside it, and deletes the files of earlier
 * builds. The engine must have no containers.
 */
export async function saveImages(engine: TestEngine, images: readonly string[], archive: string): Promise<void> {
  if (existsSync(archive)) return;
  const dir = dirname(archive);
  await mkdir(dir, { recursive: true });
  // The files are renamed when they are complete, because a concurrent test file may use them as soon as they exist.
  const temporary = `${archive}.${process.pid}`;
  await engine.docker('save', '-o', temporary, ...images);
  await saveImageStore(engine, imageStoreOf(archive));
  await rename(temporary, archive);
  const current = [archive, imageStoreOf(archive)].map((path) => basename(path));
  for (const name of await readdir(dir)) {
    const isOutdated = /\.(tar|store)$/.test(name) && !current.includes(name);
    if (isOutdated) await rm(join(dir, name), { recursive: true, force: true });
  }
}

async function saveImageStore(engine: TestEngine, store: string): Promise<void> {
  const temporary = `${store}.${process.pid}`;
  try {
    if (!(await copyImageStore(await engine.docker('info', '--format={{.DockerRootDir}}'), temporary))) return;
    await recordLayerDigests(temporary);
    // Another test file may have saved its own build in the meantime.
    await rename(temporary, store).catch((error: unknown) => {
      if (!existsSync(store)) throw error;
    });
  } finally {
    await rm(temporary, { recursive: true, force: true });
  }
}
