/**
 * Copies the images in Docker's data directory, so that a new engine starts with them. Loading the agent's image from an
 * archive takes seconds of CPU time. The files of a layer never change, so they are hard links where that is possible.
 */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { link, mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';

const run = promisify(execFile);

const layersDir = 'overlay2';
const metadataDir = 'image/overlay2';

/**
 * Copies the images from one data directory to another, whose engine has not started yet. It copies nothing unless the
 * source uses the storage driver overlay2.
 * @returns whether it has copied the images.
 */
export async function copyImageStore(from: string, to: string): Promise<boolean> {
  if (![layersDir, metadataDir].every((dir) => existsSync(join(from, dir)))) return false;
  await mkdir(to, { recursive: true });
  const layers = join(from, layersDir);
  await run('cp', ['--archive', ...((await canLink(layers, to)) ? ['--link'] : []), layers, to]);
  // The engine changes the metadata, so it gets its own copy.
  await run('cp', ['--archive', join(from, 'image'), to]);
  return true;
}

/** A hard link cannot cross mounts, even of one file system, and a running engine mounts its directory of layers. */
async function canLink(layers: string, to: string): Promise<boolean> {
  const layer = (await readdir(layers)).find((name) => existsSync(join(layers, name, 'link')));
  if (layer === undefined) return false;
  const probe = join(to, 'probe');
  const isLinked = await link(join(layers, layer, 'link'), probe).then(
    () => true,
    () => false,
  );
  await rm(probe, { force: true });
  return isLinked;
}

/**
 * Records the digest of each layer as a pull does, so that an engine does not download the layers that it already has.
 * The layers of `docker save` are not compressed, so each one's digest equals its diff ID.
 */
export async function recordLayerDigests(store: string): Promise<void> {
  const layers = join(store, metadataDir, 'layerdb/sha256');
  const digests = join(store, metadataDir, 'distribution/diffid-by-digest/sha256');
  await mkdir(digests, { recursive: true });
  for (const layer of await readdir(layers)) {
    const diffId = await readFile(join(layers, layer, 'diff'), 'utf8');
    await writeFile(join(digests, diffId.replace('sha256:', '')), diffId);
  }
}
