/** Provides the image and the Compose file of this checkout, and of earlier releases. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { chmod, mkdir, mkdtemp, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { BuildEngine, repository } from '../../helpers/engine/images/base-images.ts';
import { imageArchive } from '../../helpers/engine/images/image-cache.ts';

export interface Release {
  readonly image: string;
  /** The file from which Docker loads the image. */
  readonly archive: string;
  /** The checkout. It is built. */
  readonly directory: string;
}

const releaseCommits = { '0.2.0': '6b551ca', '0.3.0': '609edb6d', '0.4.0': '8d57398b' } as const;

export type ReleasedVersion = keyof typeof releaseCommits;

export async function currentRelease(): Promise<Release> {
  const archive = imageArchive();
  if (!existsSync(archive)) await (await BuildEngine.start({ kind: 'docker-28', agentImage: 'built' })).engine.close();
  return { image: 'portolan', archive, directory: repository };
}

/** Builds an earlier release from the repository's history, once. */
export async function earlierRelease(version: ReleasedVersion): Promise<Release> {
  const commit = releaseCommits[version];
  const cache = join(repository, '.cache/releases', version);
  const release = {
    image: `portolan:${version}`,
    archive: join(cache, 'image.tar'),
    directory: join(cache, 'checkout'),
  };
  if (existsSync(release.archive)) return release;
  // Several test files may build the same release at once, so only a complete build gets the final name.
  await mkdir(dirname(cache), { recursive: true });
  const temporary = await mkdtemp(`${cache}-`);
  try {
    await buildRelease(commit, release.image, temporary);
    await chmod(temporary, 0o755);
    await rename(temporary, cache).catch((error: unknown) => {
      if (!existsSync(release.archive)) throw error;
    });
  } finally {
    await rm(temporary, { recursive: true, force: true });
  }
  return release;
}

/** Writes `checkout` and `image.tar` into a directory. */
async function buildRelease(commit: string, image: string, directory: string): Promise<void> {
  const checkout = join(directory, 'checkout');
  const script = 'mkdir "$1"; git archive "$2" | tar -x -C "$1"; cd "$1"; node deploy/build/setup.mjs --build';
  await promisify(execFile)('sh', ['-ec', script, '-', checkout, commit], { cwd: repository });
  const build = await BuildEngine.start({ kind: 'docker-28' });
  try {
    await build.cli(['build', '-t', image, '.'], { cwd: checkout, env: { DOCKER_BUILDKIT: '0' } });
    await build.engine.docker('save', '-o', join(directory, 'image.tar'), image);
  } finally {
    await build.engine.close();
  }
}
