/** The steps of deploy/workstation/application/images.sh. */
import { imageOf } from '../compose-file.ts';
import { inspectImage, inspectImageWithNames, section } from '../report.ts';
import { CommandFailure } from '../world.ts';
import type { Command, Steps } from './command.ts';

/** Returns whether Compose has succeeded. */
function pull(command: Command, host: string, service: string): boolean {
  const result = command.composeOn(host).pull(service, 'always');
  if (result === 'pulled') command.acquisitions.push({ kind: 'pull', host, image: imageOf(command.file, service) });
  return result !== 'failed';
}

function build(command: Command, host: string, service: string): void {
  command.composeOn(host).build(service);
  command.acquisitions.push({ kind: 'build', host, image: imageOf(command.file, service) });
}

/** @param words Each image has three: its name, the ID that a store keeps, and the initial ID. */
function tagKeptImages({ world }: Command, host: string, words: readonly string[], which: 'kept' | 'initial'): void {
  const { images } = world.host(host);
  for (let index = 0; index < words.length; index += 3) {
    const [reference, keptId, initialId] = words.slice(index);
    images.tag(reference!, images.find(which === 'kept' ? keptId! : initialId!)!, world.tick());
  }
}

export const imageSteps: Steps = {
  find_images({ world }, name, moment, ...references) {
    const host = world.host(name);
    const lines = references.map((reference) => {
      const image = host.images.find(reference);
      return JSON.stringify(image === undefined ? null : inspectImageWithNames(host, image));
    });
    return section(`${moment}-images ${name} ${references.join(' ')}`, lines);
  },

  list_built_images({ world, file }, name, ...repositories) {
    const host = world.host(name);
    const lines = host.images
      .all()
      .filter(({ labels }) => labels?.['com.docker.compose.project'] === file.name)
      .filter((image) => host.images.tagsOf(image).some((tag) => repositories.includes(tag.split(':')[0]!)))
      .map((image) => JSON.stringify(inspectImageWithNames(host, image)));
    return section(`built-images ${name}`, lines);
  },

  inspect_images({ world }, host, ...references) {
    const lines = references.map((reference) => {
      const image = world.host(host).images.find(reference);
      if (image === undefined) throw new CommandFailure(`${host} lacks the image ${reference}`);
      return JSON.stringify(inspectImage(image));
    });
    return section(`images ${host} ${references.join(' ')}`, lines);
  },

  pull(command, host, _images, ...services) {
    const failed = services.find((service) => !pull(command, host, service));
    if (failed !== undefined) throw new CommandFailure(`${host} cannot pull ${imageOf(command.file, failed)}`);
  },

  try_pull(command, host, _images, ...services) {
    const failed = services.filter((service) => !pull(command, host, service));
    return failed.map((service) => section(`failed-pull ${host} ${service}`)).join('');
  },

  pull_or_build(command, host, _images, service) {
    if (pull(command, host, service)) return undefined;
    build(command, host, service);
    return section(`failed-pull ${host} ${service}`);
  },

  build(command, host, _images, ...services) {
    for (const service of services) build(command, host, service);
  },

  keep_images(command, host, ...words) {
    command.cleanups.push(() => tagKeptImages(command, host, words, 'initial'));
  },

  tag_kept_images: (command, host, ...words) => tagKeptImages(command, host, words, 'kept'),

  copy_image({ world, acquisitions }, host, from, reference, id) {
    const { images } = world.host(host);
    images.tag(reference, images.find(id) ?? world.host(from).images.find(reference)!, world.tick());
    acquisitions.push({ kind: 'copy', host, image: reference });
  },

  provide_image({ world, acquisitions }, host, reference, ifMissing) {
    const { images } = world.host(host);
    if (images.find(reference) !== undefined) return;
    const image = ifMissing === 'pull' ? world.registry.find(reference) : undefined;
    if (image === undefined) throw new CommandFailure(`${host} lacks the image ${reference}`);
    images.tag(reference, image, world.tick(), true);
    acquisitions.push({ kind: 'pull', host, image: reference });
  },
};
