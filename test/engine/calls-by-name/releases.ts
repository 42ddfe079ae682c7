/** Provides the image and the Compose file of this checkout, and of earlier releases. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, rename, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { BuildEngine, repository } from '../../helpers/engine/images/base-images.ts';
import { imageArchive, imageStoreOf } from '../../helpers/engine/images/image-cache.ts';
import { copyImageStore } from '../../helpers/engine/images/image-store.ts';

export interface Release {
  readonly image: string;
  /** The file from which Docker loads the image. */
  readonly archive: string;
  /** The checkout. It is built. */
  readonly directory: string;
}

const releaseCommits = { '0.2.0': '6b551ca', '0.3.0': '609edb6d', '0.4.0': '8d57398b' } as const;
const releasesDir = join(repository, '.cache/releases');

export type ReleasedVersion = keyof typeof releaseCommits;

export async function currentRelease(): Promise<Release> {
  const archive = imageArchive();
  if (!existsSync(archive)) await (await BuildEngine.start({ kind: 'docker-28', agentImage: 'built' })).engine.close();
  return { image: 'portolan', archive, directory: repository };
}

/**
 * Gives a machine the image of a release before its first boot, which is much faster than loading or copying the image.
 * @param disk The directory of the machine's disk.
 * @returns whether it has done so, which requires an image store. Only the current release can have one.
 */
export function preinstallImage(disk: string, { archive }: Release): Promise<boolean> {
  return copyImageStore(imageStoreOf(archive), join(disk, 'docker'));
}

/** Builds the program of an earlier release from the repository's history, once, and returns its checkout. */
export async function earlierCheckout(version: ReleasedVersion): Promise<string> {
  const checkout = join(releasesDir, version, 'checkout');
  const script = 'mkdir "$1"; git archive "$2" | tar -x -C "$1"; cd "$1"; node deploy/build/setup.mjs --build';
  await createOnce(checkout, (path) =>
    promisify(execFile)('sh', ['-ec', script, '-', path, releaseCommits[version]], { cwd: repository }),
  );
  return checkout;
}

/** Builds the program and the image of an earlier release, once. */
export async function earlierRelease(version: ReleasedVersion): Promise<Release> {
  const image = `portolan:${version}`;
  const archive = join(releasesDir, version, 'image.tar');
  const directory = await earlierCheckout(version);
  await createOnce(archive, async (path) => {
    const build = await BuildEngine.start({ kind: 'docker-28' });
    try {
      await build.cli(['build', '-t', image, '.'], { cwd: directory, env: { DOCKER_BUILDKIT: '0' } });
      await build.engine.docker('save', '-o', path, image);
    } finally {
      await build.engine.close();
    }
  });
  return { image, archive, directory };
}

/** Creates a file or directory unless it exists. Several test files may do so at once, so it is renamed when complete. */
async function createOnce(path: string, create: (temporaryPath: string) => Promise<unknown>): Promise<void> {
  if (existsSync(path)) return;
  await mkdir(dirname(path), { recursive: true });
  const temporary = await mkdtemp(`${path}-`);
  const result = join(temporary, basename(path));
  try {
    await create(result);
    await rename(result, path).catch((error: unknown) => {
      if (!existsSync(path)) throw error;
    });
  } finally {
    await rm(temporary, { recursive: true, force: true });
  }
}
