// Makes the changes that would cost a real PostgreSQL its rows, and the one that would cost an application its uploads.
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { repository } from '../../helpers/engine/images/base-images.ts';
import { commandsOf } from '../../helpers/markers/output.ts';
import { type Release, releaseUnderTest } from '../calls-by-name/releases.ts';
import { buildArchives, importArguments } from '../production/images.ts';
import type { Machine } from '../production/machine.ts';
import { skipReason, TwoHosts } from './two-hosts.ts';

/** The limit for one case, in ms. It only detects a hang. */
const timeout = 1_200_000;
const busybox = join(repository, '.cache/base-images/busybox-1.36.tar');
const dataPath = '/var/lib/postgresql/data';

const database = {
  image: 'postgres:17',
  pull_policy: 'never',
  restart: 'unless-stopped',
  environment: { POSTGRES_PASSWORD: 'secret' },
  healthcheck: { test: ['CMD', 'pg_isready', '-h', '127.0.0.1'], interval: '2s', start_period: '5m' },
};
const withVolume = (name: string) => ({ ...database, volumes: [`${name}:${dataPath}`] });

describe.skipIf(skipReason !== undefined)('a plan that endangers data', { timeout, concurrent: true }, () => {
  let cluster: TwoHosts;
  let release: Release;
  let host: Machine;

  beforeAll(async () => {
    release = await releaseUnderTest();
    cluster = await TwoHosts.create();
    [host] = cluster.hosts;
    const archives = cluster.createDirectory('images');
    await Promise.all([cluster.setUp(release), buildArchives(busybox, archives)]);
    await host.docker('import', ...importArguments(busybox, archives).find((args) => args.at(-1) === database.image)!);
  }, timeout);

  afterAll(() => cluster?.close(), timeout);

  /** @param command The command line, which begins with `!` if it must fail. */
  function type(name: string, services: object, command: string): Promise<string> {
    const file = cluster.write({
      name,
      'x-portolan': { hosts: host.address },
      services,
      volumes: { one: {}, two: {} },
    });
    return cluster.workstation.type(`exec 2>&1; cd ${dirname(file)}; export PORTOLAN_DRAIN_WAIT=0
      portolan() { ${process.execPath} ${release.directory}/dist/portolan.js "$@"; }
      script() { ${release.directory}/deploy/cluster.sh "$@"; }
      ${command}`);
  }

  /** Returns the refusal, which must have changed no container. */
  async function refuse(name: string, services: object, command: string): Promise<string> {
    const before = await cluster.containersOf(name);
    const output = await type(name, services, `! ${command}`);
    expect(output).toContain('no container was changed');
    expect(await cluster.containersOf(name)).toEqual(before);
    return output;
  }

  const sql = (container: string, statement: string): Promise<string> =>
    host.docker('exec', container, 'psql', '-h', '127.0.0.1', '-qAtc', statement);
  const addRows = (container: string) => sql(container, 'create table rows as select generate_series(1, 200)');
  const countRows = (container: string) => sql(container, 'select count(*) from rows');

  test('a second replica on the volume', async () => {
    await type('twice', { db: withVolume('one') }, 'portolan deploy');
    await addRows('twice-db-1');
    const services = { db: { ...withVolume('one'), deploy: { replicas: 2 } } };
    for (const command of ['portolan deploy', 'script deploy --no-strict'])
      expect(await refuse('twice', services, command)).toContain('The replicas of db would share twice_one');
    expect(await countRows('twice-db-1')).toBe('200');

    await type('twice', services, 'portolan deploy --confirm-volumes=db');
    expect(await cluster.containersOf('twice')).toHaveLength(2);
    expect(await type('twice', services, 'portolan deploy --dry-run')).toContain('Warning: The replicas of db share');
  });

  test('a new name for the service and its volume', async () => {
    await type('renamed', { db: withVolume('one') }, 'portolan deploy');
    await addRows('renamed-db-1');
    const services = { main: withVolume('two') };
    const refusal = await refuse('renamed', services, 'portolan deploy --remove-orphans');
    expect(refusal).toContain(`keeps ${dataPath} in renamed_one, and main would get renamed_two instead`);
    expect(await countRows('renamed-db-1')).toBe('200');

    await cluster.workstation.type(commandsOf(refusal)[0]!);
    await type('renamed', services, 'portolan deploy --remove-orphans --confirm-volumes=main');
    expect(await countRows('renamed-main-1')).toBe('200');
  });

  test("the removal of a database in its image's anonymous volume", async () => {
    const services = { db: database };
    await type('removed', services, 'portolan deploy');
    await addRows('removed-db-1');
    for (const command of ['portolan app remove', 'script remove -p removed'])
      expect(await refuse('removed', services, command)).toContain(`keeps ${dataPath} in the anonymous volume`);
    expect(await countRows('removed-db-1')).toBe('200');

    await type('removed', services, 'portolan app remove --confirm-volumes=db');
    expect(await cluster.containersOf('removed')).toEqual([]);
  });

  test('a mistyped path of a mount, its correction, and a mount that covers files', async () => {
    const mounting = (...volumes: string[]) => ({ web: { image: 'acme/app', pull_policy: 'never', volumes } });
    const inWeb = (script: string): Promise<string> => host.docker('exec', 'paths-web-1', 'sh', '-ec', script);
    await type('paths', mounting('one:/srv/uploads'), 'portolan deploy');
    await inWeb('mkdir /srv/uploads/old; echo first >/srv/uploads/old/first');
    const covering = (part: string) => mounting('one:/srv/uploads', `two:/srv/uploads/${part}`);
    expect(await refuse('paths', covering('old'), 'portolan deploy')).toContain('hides from web whatever paths_one');
    expect(await type('paths', covering('new'), 'portolan deploy --dry-run')).not.toContain('hides from web');
    expect(await refuse('paths', mounting('one:/srv/upload'), 'portolan deploy')).toContain('instead of /srv/uploads');

    await type('paths', mounting('one:/srv/upload'), 'portolan deploy --confirm-volumes=web');
    await inWeb('mkdir -p /srv/uploads; echo second >/srv/uploads/second');
    expect(await refuse('paths', mounting('one:/srv/uploads'), 'portolan deploy')).toContain('is deleted');
    expect(await inWeb('cat /srv/upload/old/first /srv/uploads/second')).toBe('first\nsecond');
  });

  test('a tmpfs that covers files, and a removed mount beside those of a container that Compose has not created', async () => {
    await host.docker('create', '--name=lender', '--volume=lent:/lent', 'busybox', 'true');
    const web = { image: 'acme/app', pull_policy: 'never', volumes_from: ['container:lender'], volumes: ['one:/own'] };
    await type('hidden', { web }, 'portolan deploy');
    await host.docker('exec', 'hidden-web-1', 'sh', '-ec', 'mkdir /own/old; echo first >/own/old/first');
    const refusal = await refuse('hidden', { web: { ...web, volumes: [] } }, 'portolan deploy');
    expect(refusal).toContain('keeps /own in hidden_one');

    const covering = { ...web, tmpfs: '/own/old' };
    expect(await refuse('hidden', { web: covering }, 'portolan deploy')).toContain('hides from web');
    await type('hidden', { web: covering }, 'portolan deploy --confirm-volumes=web');
    const changed = { web: { ...covering, environment: { VERSION: '2' } } };
    expect(await type('hidden', changed, 'portolan deploy')).not.toContain('hides from web');
  });
});
