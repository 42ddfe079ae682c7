/** Provides the image and the Compose file of this checkout, and of the last release. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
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

/** The commit of version 0.2.0. */
const lastReleaseCommit = '6b551ca';

export async function currentRelease(): Promise<Release> {
  const archive = imageArchive();
  if (!existsSync(archive)) await (await BuildEngine.start({ kind: 'docker-28', agentImage: 'built' })).engine.close();
  return { image: 'portolan', archive, directory: repository };
}

/** Builds the last release from the repository's history, once. */
export async function lastRelease(): Promise<Release> {
  const directory = join(repository, '.cache/releases', lastReleaseCommit);
  const release = { image: 'portolan:0.2.0', archive: `${directory}.tar`, directory };
  if (existsSync(release.archive)) return release;
  const script = `rm -rf "$1"; mkdir -p "$1"; git archive ${lastReleaseCommit} | tar -x -C "$1"; cd "$1"; node deploy/build/setup.mjs --build`;
  await promisify(execFile)('sh', ['-ec', script, '-', directory], { cwd: repository });
  const build = await BuildEngine.start({ kind: 'docker-28' });
  try {
    await build.cli(['build', '-t', release.image, '.'], { cwd: directory, env: { DOCKER_BUILDKIT: '0' } });
    await build.engine.docker('save', '-o', release.archive, release.image);
  } finally {
    await build.engine.close();
  }
  return release;
}
