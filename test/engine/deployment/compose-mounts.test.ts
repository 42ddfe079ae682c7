// Gives the same series of files to real Compose and to its model, and compares the mounts of the resulting containers.
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import {
  type ComposeFile,
  normalize,
  type ServiceDefinition,
  type VolumeEntry,
} from '../../helpers/deployment-model/compose-file.ts';
import { Compose } from '../../helpers/deployment-model/compose.ts';
import { Host, type Mount } from '../../helpers/deployment-model/host.ts';
import { createImage } from '../../helpers/deployment-model/image-store.ts';
import { World } from '../../helpers/deployment-model/world.ts';
import { engineSkipReason, startEngine, type TestEngine } from '../../helpers/engine/dockerd.ts';
import { composeConfigDirs, engineEnv } from '../../helpers/engine/engine-programs.ts';

/** The limit for one version of Compose, in ms. It only detects a hang. */
const timeout = 600_000;
const [inner, parent] = ['/db/data', '/db'];
const volumesOfImage: Readonly<Record<string, readonly string[]>> = {
  inner: [inner],
  'inner-2': [inner],
  parent: [parent],
  'final-slash': [`${inner}/`],
  none: [],
};

/** One `up` of the service `db`, whose image is `inner` by default. */
interface Release extends Partial<ServiceDefinition> {
  readonly options?: readonly string[];
}

const named = (target: string, source = 'rows'): VolumeEntry => ({ type: 'volume', source, target });
const anonymous: VolumeEntry = { type: 'volume', target: inner };
const changedSetting = { labels: { revision: '2' } };

/** @param directory A directory of the engine's host. */
function seriesOf(directory: string): Readonly<Record<string, readonly Release[]>> {
  const bind = (target: string): VolumeEntry => ({ type: 'bind', source: directory, target });
  const [original, moved] = [{ volumes: [named(inner)] }, { volumes: [named(parent)] }];
  return {
    'changed-target': [
      original,
      moved,
      moved,
      { ...moved, ...changedSetting },
      { ...moved, image: 'inner-2' },
      { ...moved, image: 'inner-2', options: ['--force-recreate'] },
      { ...moved, image: 'inner-2', options: ['--no-recreate', '--scale=db=2'] },
      original,
    ],
    'removed-volume': [original, {}, { volumes: [anonymous] }, { volumes: [named(inner, 'other')] }],
    'bind-mount': [{ volumes: [bind(inner)] }, { volumes: [bind(parent)] }, { volumes: [anonymous] }, {}],
    'read-only': [{ volumes: [{ ...named(inner), read_only: true }] }, {}, { volumes: [anonymous] }],
    'no-image-volume': [{ ...original, image: 'none' }, { volumes: [anonymous], image: 'none' }, { image: 'none' }],
    'changed-image': [{ ...original, image: 'none' }, moved, { ...moved, image: 'parent' }, moved],
    'final-slash': [
      { ...original, image: 'final-slash' },
      { image: 'final-slash' },
      { image: 'final-slash', ...changedSetting },
    ],
    tmpfs: [{ tmpfs: [inner] }, original, { tmpfs: [inner] }, { volumes: [{ type: 'tmpfs', target: inner }] }],
    'borrowed-volume': [{ volumes_from: ['owner'] }, original, { volumes_from: ['owner'] }],
  };
}

function fileOf(name: string, release: Release): ComposeFile {
  const { options: _, ...settings } = release;
  const common = { image: 'inner', network_mode: 'none' };
  const owner = { ...common, volumes: [named(inner, 'other')] };
  return normalize({ name, services: { ...(settings.volumes_from && { owner }), db: { ...common, ...settings } } });
}

interface Observed {
  readonly id: string;
  readonly mounts: readonly Mount[];
}

/** Returns a line for each release. The IDs of containers and of anonymous volumes are numbered in their order. */
function describeSeries(series: readonly (readonly Observed[])[]): readonly string[] {
  const describeMount = ({ source, target, isWritable }: Mount): string =>
    `${source}:${target}:${isWritable ? 'rw' : 'ro'}`;
  const describeContainer = ({ id, mounts }: Observed): string =>
    [id, ...mounts.toSorted((a, b) => a.target.localeCompare(b.target)).map(describeMount)].join(' ');
  const text = series.map((containers) => containers.map(describeContainer).join('; ')).join('\n');
  const idPattern = /[0-9a-f]{64}/g;
  const ids = [...new Set(text.match(idPattern))];
  return text.replaceAll(idPattern, (id) => `#${ids.indexOf(id)}`).split('\n');
}

function runModel(project: string, releases: readonly Release[]): readonly string[] {
  const [world, host] = [new World({ name: project, services: {} }, []), new Host('host')];
  for (const [image, volumes] of Object.entries(volumesOfImage))
    host.images.tag(image, createImage(image, { volumes }));
  const series = releases.map((release) => {
    const file = fileOf(project, release);
    const compose = new Compose(world, host, file, '-');
    for (const service of Object.keys(file.services)) compose.up(service, service === 'db' ? release.options : []);
    return host.containers.filter(({ service }) => service === 'db').toSorted((a, b) => a.number - b.number);
  });
  return describeSeries(series);
}

interface InspectedContainer {
  readonly Id: string;
  readonly Name: string;
  readonly Mounts: readonly { Type: string; Name?: string; Source: string; Destination: string; RW: boolean }[];
}

function observe({ Id, Mounts }: InspectedContainer): Observed {
  const mounts = Mounts.flatMap(({ Type: type, Name, Source, Destination, RW }): Mount[] =>
    type === 'bind' || type === 'volume' ? [{ type, source: Name ?? Source, target: Destination, isWritable: RW }] : [],
  );
  return { id: Id, mounts };
}

const skipReason = engineSkipReason({ kind: 'docker-28' });

describe.skipIf(skipReason !== undefined)('the model of Compose', { timeout }, () => {
  let engine: TestEngine;
  const run = promisify(execFile);

  beforeAll(async () => {
    engine = await startEngine({ kind: 'docker-28' });
    const container = await engine.docker('create', 'acme/plain');
    for (const [image, volumes] of Object.entries(volumesOfImage))
      await engine.docker('commit', ...volumes.map((path) => `--change=VOLUME ${path}`), container, image);
  }, timeout);

  afterAll(() => engine?.close(), timeout);

  async function runCompose(
    version: string,
    project: string,
    releases: readonly Release[],
  ): Promise<readonly string[]> {
    const env = { ...engineEnv('docker-28'), DOCKER_CONFIG: composeConfigDirs[version], DOCKER_HOST: engine.host };
    const series: Observed[][] = [];
    for (const release of releases) {
      const running = run('docker', ['compose', '-f', '-', 'up', '--no-start', ...(release.options ?? [])], { env });
      running.child.stdin!.end(JSON.stringify(fileOf(project, release)));
      await running;
      const ids = (await engine.docker('ps', '-aq', `--filter=name=${project}-db-`)).split('\n');
      const containers = JSON.parse(await engine.docker('inspect', ...ids)) as InspectedContainer[];
      series.push(containers.toSorted((a, b) => a.Name.localeCompare(b.Name)).map(observe));
    }
    return describeSeries(series);
  }

  test.each(Object.keys(composeConfigDirs))('passes on the same mounts as version %s', async (version) => {
    const directory = mkdtempSync(join(tmpdir(), 'portolan-mounts-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    for (const [name, releases] of Object.entries(seriesOf(directory))) {
      const project = `${name}-${version.replaceAll('.', '-')}`;
      expect.soft(runModel(project, releases), name).toEqual(await runCompose(version, project, releases));
    }
  });
});
