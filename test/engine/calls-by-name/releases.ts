/** Provides the image and the Compose file of this checkout, and of earlier releases. */
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { BuildEngine, nodeImage, repository } from '../../helpers/engine/images/base-images.ts';
import { imageArchive, imageStoreOf } from '../../helpers/engine/images/image-cache.ts';
import { copyImageStore } from '../../helpers/engine/images/image-store.ts';
import { createOnce, earlierCheckout, type ReleasedVersion } from '../../helpers/releases.ts';

export interface Release {
  readonly image: string;
  /** The file from which Docker loads the image. */
  readonly archive: string;
  /** The checkout. It is built. */
  readonly directory: string;
}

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

/** Builds the program and the image of an earlier release, once. */
export async function earlierRelease(version: ReleasedVersion): Promise<Release> {
  const image = `portolan:${version}`;
  const directory = await earlierCheckout(version);
  const archive = join(dirname(directory), 'image.tar');
  await createOnce(archive, async (path) => {
    const build = await BuildEngine.start({ kind: 'docker-28' });
    try {
      // The release's own base image may be one that the tests do not have.
      await build.cli(['build', `--build-arg=NODE_IMAGE=${nodeImage}`, '-t', image, '.'], {
        cwd: directory,
        env: { DOCKER_BUILDKIT: '0' },
      });
      await build.engine.docker('save', '-o', path, image);
    } finally {
      await build.engine.close();
    }
  });
  return { image, archive, directory };
}

/** Returns this checkout, or the release that PORTOLAN_TEST_RELEASE names. That shows whether a test finds a known fault. */
export function releaseUnderTest(): Promise<Release> {
  const version = process.env['PORTOLAN_TEST_RELEASE'];
  return version ? earlierRelease(version as ReleasedVersion) : currentRelease();
}
