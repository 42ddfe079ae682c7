// Moves the volume of a real PostgreSQL away from its image's VOLUME path, with `portolan deploy` on one host and with plain
// Compose on the other.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { repository } from '../../helpers/engine/images/base-images.ts';
import { commandsOf, mentions, warningsOf } from '../../helpers/markers/output.ts';
import { type Release, releaseUnderTest } from '../calls-by-name/releases.ts';
import { buildArchives, importArguments } from '../production/images.ts';
import type { Machine } from '../production/machine.ts';
import { skipReason, TwoHosts } from './two-hosts.ts';

/** The limit for one case, in ms. It only detects a hang. */
const timeout = 1_200_000;
const busybox = join(repository, '.cache/base-images/busybox-1.36.tar');
const [dataPath, parentPath] = ['/var/lib/postgresql/data', '/var/lib/postgresql'];

const original = {
  image: 'postgres:17',
  pull_policy: 'never',
  restart: 'unless-stopped',
  environment: { POSTGRES_PASSWORD: 'secret' },
  healthcheck: { test: ['CMD', 'pg_isready', '-h', '127.0.0.1'], interval: '2s', start_period: '5m' },
  volumes: [`db_data:${dataPath}`],
};
const moved = { ...original, volumes: [`db_data:${parentPath}`] };
const withChangedSetting = { ...moved, environment: { ...moved.environment, TZ: 'UTC' } };
const withChangedImage = { ...withChangedSetting, image: 'postgres:17.1' };

const containerOf = (host: Machine, project: string): Promise<string> =>
  host.docker('ps', '--quiet', `--filter=label=com.docker.compose.project=${project}`);

/** Adds a row to the project's database, and returns all of its rows. */
async function addRow(host: Machine, project: string, row: string): Promise<readonly string[]> {
  const statements = [
    'create table if not exists entries (id serial, name text)',
    `insert into entries (name) values ('${row}')`,
    'select name from entries order by id',
  ];
  const psql = ['psql', '-h', '127.0.0.1', '-qAt', ...statements.flatMap((each) => ['-c', each])];
  return (await host.docker('exec', await containerOf(host, project), ...psql)).split('\n');
}

describe.skipIf(skipReason !== undefined)('a changed mount path of PostgreSQL', { timeout }, () => {
  let cluster: TwoHosts;
  let release: Release;
  let plainHost: Machine;
  let host: Machine;
  let archives: string;

  beforeAll(async () => {
    archives = mkdtempSync(join(tmpdir(), 'portolan-archives-'));
    release = await releaseUnderTest();
    cluster = await TwoHosts.create();
    [plainHost, host] = cluster.hosts;
    await Promise.all([cluster.setUp(release), buildArchives(busybox, archives)]);
    const options = importArguments(busybox, archives).find((args) => args.at(-1) === original.image)!;
    for (const each of cluster.hosts) {
      await each.docker('import', ...options);
      await each.docker('import', '--change=LABEL minor=1', ...options.slice(0, -1), withChangedImage.image);
    }
  }, timeout);

  afterAll(async () => {
    await cluster?.close();
    rmSync(archives, { recursive: true });
  }, timeout);

  const write = (name: string, db: object): string =>
    cluster.write({ name, 'x-portolan': { hosts: host.address }, services: { db }, volumes: { db_data: {} } });

  /** @param command The command line, which begins with `!` if it must fail. */
  const type = (name: string, db: object, command: string): Promise<string> =>
    cluster.workstation.type(`exec 2>&1; cd ${dirname(write(name, db))}
      portolan() { ${process.execPath} ${release.directory}/dist/portolan.js "$@"; }
      ${command}`);

  test('keeps all rows through the change, further releases and the reversal, as plain Compose does', async () => {
    const releases = { original, moved, withChangedSetting, withChangedImage, reverted: original };
    const written: string[] = [];
    const containers = new Set<string>();
    const outputs: Record<string, string> = {};
    for (const [name, db] of Object.entries(releases)) {
      await plainHost.docker('compose', '-f', write('plain', db), 'up', '--wait');
      outputs[name] = await type('shop', db, 'portolan deploy');
      written.push(name);
      expect(await addRow(plainHost, 'plain', name), name).toEqual(written);
      expect(await addRow(host, 'shop', name), outputs[name]).toEqual(written);
      containers.add(await containerOf(host, 'shop'));
    }
    expect(containers.size).toBe(written.length);
    const warnsOfPath = (output: string): boolean => mentions(warningsOf(output).join('\n'), [dataPath]);
    expect(warnsOfPath(outputs['moved']!), outputs['moved']).toBe(true);
    expect(warnsOfPath(outputs['reverted']!), outputs['reverted']).toBe(false);
  });

  test('is not reverted without a confirmation if an anonymous volume has newer rows', async () => {
    await type('blog', original, 'portolan deploy');
    await addRow(host, 'blog', 'older');
    // A container without a predecessor inherits nothing, which leaves the same state as a replacement by 0.7.0.
    await host.sh('docker stop "$1"; docker rm "$1"', await containerOf(host, 'blog'));
    await type('blog', moved, 'portolan deploy');
    expect(await addRow(host, 'blog', 'newer')).toEqual(['newer']);
    const format = `{{range .Mounts}}{{if eq .Destination "${dataPath}"}}{{.Name}}{{end}}{{end}}`;
    const anonymousVolume = await host.docker('inspect', '-f', format, await containerOf(host, 'blog'));
    const containers = await cluster.containersOf('blog');

    const refusal = await type('blog', original, '! portolan deploy');
    expect(refusal).toContain(anonymousVolume);
    expect(commandsOf(refusal), refusal).toEqual([]);
    expect(await cluster.containersOf('blog')).toEqual(containers);

    const confirmed = await type('blog', original, 'portolan deploy --confirm-volumes=db');
    expect(commandsOf(confirmed), confirmed).toEqual([]);
    expect(await addRow(host, 'blog', 'latest')).toEqual(['older', 'latest']);
    const readNewerCopy = ['run', '--rm', '-v', `${anonymousVolume}:/copy`, 'busybox', 'ls', '/copy'];
    expect(await host.docker(...readNewerCopy)).toContain('PG_VERSION');
  });
});
