import { describe, expect, test } from 'vitest';
import { planTask } from '../../../src/deployment/index.ts';
import { isStoreImage } from '../../../src/deployment/decisions/stores/known-stores.ts';
import type { SampleContainer } from '../../helpers/deployment-report.ts';
import { expectGuarded } from './guarded.ts';
import {
  checkedServer,
  serverWithVolume,
  db,
  dependingOn,
  onHosts,
  plan,
  reportOf,
  requestOf,
  type Sample,
  withVolume,
} from './sample.ts';

const store = { ...onHosts('a'), ...serverWithVolume, expose: [5432] };

test('the image of a store differs from those of its tools', () => {
  const stores = ['postgres:15', 'bitnami/postgresql', 'shop-redis', 'mssql/server:2022', 'redis/redis-stack-server'];
  const tools = ['mongo-express', 'acme/postgres-backup', 'redis_exporter', 'redis/redisinsight', 'app:postgres'];
  expect([...stores, ...tools].filter(isStoreImage)).toEqual(stores);
});

describe.each([false, true])('with "order: start-first" (strict: %s)', (strict) => {
  const update = (service: object, sample: Partial<Sample> = {}) =>
    plan({
      ...sample,
      services: {
        db: { ...onHosts('a'), ...serverWithVolume, deploy: { update_config: { order: 'start-first' } }, ...service },
        ...sample.services,
      },
      running: { a: [{ ...db, isOutdated: true }] },
      strict,
    });

  test.each<[string, object, Partial<Sample>?]>([
    ['it has the port 5432', { labels: { SERVICE_CLUSTER_PORTS: '5432' } }],
    ['it has the port 3306', {}, { imageConfig: { ExposedPorts: { '3306/tcp': {} } } }],
    ['it has the port 6379', { expose: [6379] }, { rollout: 'db' }],
    ['its image is minio/minio', { image: 'minio/minio' }],
    ['its command starts a database', { command: ['sh', '-c', 'prepare && exec /usr/bin/mongod --port 1'] }],
    [
      'web needs it',
      {},
      { services: { web: { ...onHosts('a'), ...checkedServer, ...dependingOn('db'), image: 'web' } } },
    ],
  ])('a service stops first because %s', (reason, service, sample) => {
    const { actions, warning } = update(service, sample);
    expect(actions[0]).toBe('db a recreate in place');
    expect(warning).toContain(`It counts as a store because ${reason}`);
  });

  test.each([{ expose: [5432] }, { image: 'postgres:17' }, { command: ['redis-server'] }])(
    'x-shared-data has no effect on the store %j',
    (service) => {
      const { actions, warning } = update({ ...service, 'x-shared-data': true });
      expect(actions).toEqual(['db a recreate in place']);
      expect(warning).toContain('so "x-shared-data" has no effect');
    },
  );

  test('another service with data overlaps, and a warning names the volume', () => {
    const { actions, warning } = update({});
    expect(actions).toEqual(['db a replace without downtime']);
    expect(warning).toContain('write to shop_data at the same time');
  });
});

describe('a store under a new name', () => {
  const renamed: Sample = { services: { main: store }, running: { a: [db] } };

  test.each<[string, Partial<Sample>]>([
    ['with --confirm-volumes', { confirm: ['main'] }],
    ['in a rollout', { rollout: 'main a', confirm: ['main'] }],
    ['with another target', { services: { main: { ...store, ...withVolume('data', '/data/17') } } }],
    ['of another project', { running: { a: [{ ...db, project: 'former' }] } }],
    [
      'that gets another volume',
      { services: { main: store, db: { ...store, ...withVolume('other') } }, confirm: ['db'] },
    ],
  ])('does not start beside its former container %s', (_, sample) => {
    expect(plan({ ...renamed, ...sample }).refusal).toContain('main on a would write to shop_data while db');
  });

  test.each<[string, SampleContainer, string]>([
    ['an interrupted trial', { ...db, name: 'shop-db-trial', isOneOff: true }, 'remove a shop-db-trial shop-db-1'],
    ['a stopped container of its own', { ...db, name: 'shop-main-1', status: 'exited' }, 'remove a shop-db-1'],
  ])('starts after the removal of the former one, also beside %s', (_, container, removal) => {
    const { steps } = plan({ ...renamed, running: { a: [db, container] }, removal: 'orphans' });
    expect(steps.filter((step) => /^(remove|up)/.test(step))).toEqual([removal, 'up']);
  });

  test('starts beside a backup container of another project', () => {
    const backup = { ...db, name: 'tools-backup-1', project: 'tools' };
    expect(plan({ ...renamed, running: { a: [backup] } }).refusal).toBe('');
  });
});

test('two servers that the file gives one volume are refused, and a sidecar is not', () => {
  expectGuarded({ services: { db: store, second: store } }, 'db', 'db and second would share shop_data on a');
  expectGuarded({ services: { db: { ...store, scale: 2 } } }, 'db', 'The replicas of db would share shop_data');
  const sidecar = { ...store, command: ['sh', '-c', 'pg_dump -U postgres postgres'] };
  expect(plan({ services: { db: store, sidecar } })).toMatchObject({ refusal: '', warning: '' });
});

describe('a one-off container of a store', () => {
  function run(words: readonly string[] | undefined, container = db, confirm: string[] = []) {
    const workstation = words === undefined ? '' : ['task db', ...words.map((word) => `task-word ${word}`)].join('\n');
    const sample = {
      services: { db: store },
      running: { a: [container] },
      rollout: 'db',
      confirm,
      sections: { workstation },
    };
    return planTask(reportOf(sample), { ...requestOf(sample), isTask: true });
  }

  test.each([[[]], [['-c', 'port=1']], [['postgres']]])(
    'is refused with the command %j while the store runs',
    (words) => {
      expect(run(words).refusals).toEqual([expect.stringContaining('a second server on shop_data beside shop-db-1')]);
      expect(run(words, { ...db, status: 'exited' }).refusals).toEqual([]);
    },
  );

  test.each(['psql -U postgres', 'sh', 'postgres --version'])('may run %s', (command) => {
    expect(run(command.split(' '))).toMatchObject({ refusals: [], warnings: [] });
  });

  test.each(['influxd backup -portable -host db:8088 /backup', 'sh -c influxd restore -portable /backup'])(
    'may run the client %s',
    (command) => {
      expect(run(command.split(' '))).toMatchObject({ refusals: [], warnings: [] });
    },
  );

  test.each(['influxd', 'influxd run', 'influxd -config backup.conf', 'postgres backup'])(
    'may not run %s',
    (command) => {
      expect(run(command.split(' ')).refusals).toEqual([expect.stringContaining('add --confirm-volumes=db')]);
    },
  );

  test('runs after a confirmation only if the user gives a command', () => {
    expect(run(['--check'], db, ['db'])).toMatchObject({
      refusals: [],
      warnings: [expect.stringContaining('Allowed by --confirm-volumes')],
    });
    const { refusals } = run([], db, ['db']);
    expect(refusals).toEqual([expect.stringContaining('a second server')]);
    expect(refusals[0]).not.toContain('--confirm-volumes');
  });

  test("is refused if it would start a server beside another project's", () => {
    const other = { ...db, name: 'old-db-1', project: 'old' };
    expect(run([], other).refusals).toEqual([expect.stringContaining('of the project old')]);
    expect(run([], other, ['db']).refusals).toEqual([]);
    expect(run([], { ...db, name: 'shop-main-1' }).refusals).toContainEqual(expect.stringContaining('A second server'));
    expect(run(['psql'], other)).toMatchObject({ refusals: [], warnings: [] });
  });
});

test("a store's only volume is its data, whatever its path", () => {
  const sampleWith = (...volumes: object[]): Sample => ({
    services: { db: { ...store, volumes: [...withVolume('data', '/tmp').volumes, ...volumes] } },
    running: { a: [{ ...db, project: 'other', mounts: { '/tmp': 'shop_data' } }] },
  });
  expect(plan(sampleWith()).refusal).toContain('while db of the project other still does');
  expect(plan(sampleWith(...withVolume('other').volumes)).refusal).toBe('');
});
