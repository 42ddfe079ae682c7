/** Generates an application: its Compose file, the files beside it, and its images. No host runs it yet. */
import type { ComposeFile, ServiceDefinition } from '../../../helpers/deployment-model/compose-file.ts';
import { createImage, type ImageSettings } from '../../../helpers/deployment-model/image-store.ts';
import type { Workstation } from '../../../helpers/deployment-model/workstation.ts';
import { World } from '../../../helpers/deployment-model/world.ts';
import type { FuzzRandom } from '../../../helpers/fuzz/fuzz.ts';
import {
  bind,
  type Context,
  dependencyOn,
  generators,
  hostNames,
  keys,
  relativeMounts,
  volume,
  withKey,
} from './service-keys.ts';

/** The registry has each of these repositories with each of the tags. */
const repositories: Readonly<Record<string, ImageSettings>> = {
  postgres: { ports: [5432], volumes: ['/data'] },
  redis: { ports: [6379], volumes: ['/data'] },
  nginx: { ports: [80] },
  traefik: { ports: [80] },
  'acme/app': { ports: [8000] },
  'acme/files': { ports: [8000, 9000], volumes: ['/uploads'], user: '1000' },
  'acme/tools': {},
};
export const tags = ['1', '2', 'latest'];

const build = { context: './src/web' };

/** The usual services of an application, in the order of their dependencies. Random keys are added to one variant. */
const roles: Readonly<Record<string, { readonly port: number; readonly variants: readonly ServiceDefinition[] }>> = {
  db: {
    port: 5432,
    variants: [
      { image: 'postgres:1', volumes: [volume('rows', '/data')] },
      { image: 'postgres', volumes: [volume('rows', '/data')] },
      { image: 'postgres:1', volumes: [bind('./rows', '/data')] },
      { image: 'redis:1' },
    ],
  },
  migrate: { port: 8001, variants: [{ image: 'acme/tools:1' }, { build }] },
  web: {
    port: 8000,
    variants: [
      { build },
      { build, image: 'shop-app' },
      { build, image: 'shop-app:1' },
      { build, image: 'acme/app:1' },
      { image: 'acme/app:1' },
    ],
  },
  worker: { port: 8002, variants: [{ image: 'acme/app:1' }, { image: 'acme/tools' }] },
  proxy: { port: 80, variants: [{ image: 'nginx:1' }, { image: 'traefik:1' }] },
};

const resources = {
  volumes: { external: { name: 'archive', external: true }, remote: { driver: 'nfs' } },
  networks: {
    dual: { enable_ipv6: true },
    external: { name: 'edge', external: true },
    internal: { internal: true },
    lan: { driver: 'macvlan' },
  },
  configs: { inline: { content: 'first' }, file: { file: './app.conf' } },
  secrets: { variable: { environment: 'PASSWORD' }, file: { file: './app.key' } },
};

export function contextOf(random: FuzzRandom, names: readonly string[], name: string): Context {
  const earlier = names.slice(0, names.indexOf(name));
  return { random, name, port: roles[name]!.port, other: earlier.length > 0 ? random.pick(earlier) : undefined };
}

function generateFile(random: FuzzRandom): ComposeFile {
  const first = random.pick(['db', 'web']);
  const names = Object.keys(roles).filter((name) => name === first || random.chance(0.4));
  const hasBlock = random.chance(0.7);
  // As with an anchor, most services have the same few keys. That also makes the rare keys meet each other.
  const sharedKeys = keys.filter(() => random.chance(0.04));
  const sharedPath = hasBlock && random.chance(0.3) ? random.pick(relativeMounts) : undefined;
  const isSpread = sharedPath === undefined && random.chance(0.7);
  const services: Record<string, ServiceDefinition> = {};
  for (const name of names) {
    const context = contextOf(random, names, name);
    const sharedImage = name === 'worker' && random.chance(0.5) ? services['web']?.image : undefined;
    let service: ServiceDefinition = {
      ...random.pick(roles[name]!.variants),
      ...(sharedImage !== undefined && { image: sharedImage }),
      ...(context.other !== undefined && random.chance(0.8) && { depends_on: dependencyOn(context.other) }),
      // Without the block, the user writes what the planner would derive.
      ...(!hasBlock && { 'x-hosts': hostNames[0], labels: { SERVICE_CLUSTER_PORTS: String(context.port) } }),
      ...(isSpread && { 'x-hosts': random.pick(hostNames) }),
    };
    for (const key of keys) {
      if (random.chance(sharedKeys.includes(key) ? 0.8 : generators[key][0]))
        service = withKey(service, key, contextOf(random, names, name));
    }
    if (sharedPath !== undefined && name !== 'db') service = { ...service, volumes: random.pick(sharedPath) };
    services[name] = service;
  }
  const block = { hosts: hostNames[0], ...(random.chance(0.1) && { ports: 'ordinary' }) };
  return { name: 'shop', ...(hasBlock && { 'x-portolan': block }), services, ...resources };
}

function generateFiles(random: FuzzRandom, workstation: Workstation): void {
  const write = (path: string, trackedProbability: number): void => {
    workstation.write(path, `the first ${path}`);
    if (random.chance(trackedProbability)) workstation.commit(path);
  };
  workstation.isCheckout = random.chance(0.85);
  workstation.variables = { PASSWORD: 'first' };
  for (const name of Object.keys(roles)) write(`src/${name}/main.js`, 1);
  for (const path of ['app.ini', 'app.conf', 'app.key', 'site/index.html']) write(path, 0.8);
  for (const directory of ['rows', 'uploads', 'site/media']) {
    if (random.chance(0.5)) write(`${directory}/.gitkeep`, 1);
    if (random.chance(0.2)) write(`${directory}/sample`, 0.5);
  }
}

/** Gives every tag in the registry a new image. */
export function publishImages(world: World, version: string): void {
  for (const [repository, settings] of Object.entries(repositories)) {
    for (const reference of tags.map((tag) => `${repository}:${tag}`))
      world.registry.tag(reference, createImage(`the ${version} ${reference}`, settings, world.tick()));
  }
}

export function generateApplication(random: FuzzRandom): World {
  const world = new World(generateFile(random), hostNames);
  generateFiles(random, world.workstation);
  publishImages(world, 'first');
  const hasAgentAsResolver = random.chance('x-portolan' in world.workstation.file ? 0.2 : 0.8);
  for (const host of world.hosts) {
    host.hasAgentAsResolver = hasAgentAsResolver;
    host.files.createDirectory(host.pathOf({ type: 'volume', source: resources.volumes.external.name }));
    // Another project may have pulled an image.
    const pulled = random.chance(0.5) ? world.registry.all() : [];
    for (const image of pulled) host.images.tag(world.registry.tagsOf(image)[0]!, image, world.tick(), true);
    for (const tag of tags) host.images.tag(`loaded:${tag}`, createImage(`loaded:${tag}`, { ports: [8000] }));
  }
  return world;
}
