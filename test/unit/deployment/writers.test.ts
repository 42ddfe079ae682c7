// Tests that two servers never write to the data of one store.
import { describe, expect, test } from 'vitest';
import type { SampleContainer } from '../../helpers/deployment-report.ts';
import { expectGuarded } from './guarded.ts';
import { serverWithVolume, db, dependingOn, onHosts, plan, type Sample, withVolume } from './sample.ts';

const store = { ...onHosts('a'), ...serverWithVolume, image: 'postgres:17' };
const original = { ...db, image: 'postgres:16' };

describe('a store beside the container of another project', () => {
  const beside = (service: object, container: Partial<SampleContainer> = {}, sample: Partial<Sample> = {}) =>
    plan({
      services: { db: { ...store, ...service }, cache: onHosts('a') },
      running: { a: [{ ...original, name: 'old-db-1', project: 'old', ...container }] },
      ...sample,
    });
  const risk = 'while db of the project old still does';

  test.each<[string, object, Partial<SampleContainer>]>([
    ['has its volume', {}, {}],
    ['is restarting', {}, { status: 'restarting' }],
    ['is paused', {}, { status: 'paused' }],
    ["has another store's image", {}, { image: 'postgis/postgis' }],
    ['was built by Compose', {}, { image: 'old-db' }],
    ['has the enclosing directory', withVolume('/srv/db/17', '/data/17'), { mounts: { '/data': '/srv/db' } }],
    ['has an inner directory', withVolume('/srv/db'), { mounts: { '/data/17': '/srv/db/17' } }],
  ])('is refused if that %s', (_, service, container) => {
    expect(beside(service, container).refusal).toContain(`${risk}. Two servers corrupt the data of a store`);
  });

  test('is refused with the option that overrides it, and without a command for the other project', () => {
    const { refusal } = beside({});
    expect(refusal).toMatch(/add --confirm-volumes=db$/);
    expect(refusal).not.toMatch(/docker|old-db-1/);
  });

  test('is refused despite x-shared-data, which it may have from a shared anchor', () => {
    expect(beside({ 'x-shared-data': true }).refusal).toContain(risk);
  });

  test('may share a directory for imports', () => {
    const volumes = [...withVolume('other').volumes, ...withVolume('/srv/import', '/import').volumes];
    expect(beside({ volumes }, { mounts: { '/data': 'old_data', '/import': '/srv/import' } }).refusal).toBe('');
  });

  test.each<[string, Partial<SampleContainer>]>([
    ['has another volume', { mounts: { '/data': 'old_data' } }],
    ['mounts the volume elsewhere', { mounts: { '/source': 'shop_data' } }],
    ['runs another program', { image: 'tool' }],
    ['is dead', { status: 'dead' }],
  ])('is accepted if that %s', (_, container) => {
    expect(beside({}, container).refusal).toBe('');
  });

  test.each<[object, boolean]>([
    [{ command: ['postgres', '-c', 'restore_command=x'] }, true],
    [{ command: ['-c', 'restore_command=x'] }, true],
    [{ command: ['start.sh'] }, true],
    [dependingOn('cache'), true],
    [{ command: ['report.sh'], ...dependingOn('cache') }, false],
    [{ image: 'backup/postgres' }, false],
  ])('counts as a server with %j: %s', (service, isServer) => {
    expect(beside(service).refusal.includes(risk)).toBe(isServer);
  });

  test('gets a warning after a confirmation', () => {
    expect(beside({}, {}, { confirm: ['db'] })).toMatchObject({ refusal: '', warning: expect.stringContaining(risk) });
  });
});

describe.each([
  ['another project', { name: 'old-db-1', project: 'old' }],
  ['a service that has left the file', { name: 'shop-main-1' }],
])('the server of %s on the same volume', (_, identity) => {
  const beside = (container: Partial<SampleContainer>, own: SampleContainer[] = []) =>
    plan({ services: { db: store }, running: { a: [...own, { ...original, ...identity, ...container }] } });

  test('is refused if it is stopped but returns after a reboot, unless the service already has the volume', () => {
    const text = expect.stringContaining(`with ${identity.name}, which Docker starts again after a reboot`);
    expect(beside({ status: 'exited', restart: 'always' }).refusal).toEqual(text);
    expect(beside({ status: 'exited', restart: 'always' }, [original])).toMatchObject({ refusal: '', warning: text });
    expect(beside({ status: 'exited', restart: 'unless-stopped' }).warning).toBe('');
  });

  test("is refused if it runs while the service's own container is stopped, or has another volume", () => {
    expect(beside({}, [{ ...original, status: 'exited' }]).refusal).toContain('would write to shop_data while');
    expect(beside({}, [{ ...original, mounts: {} }]).refusal).toContain(`would share shop_data with ${identity.name}`);
  });

  test('gets a warning if both are already running', () => {
    expect(beside({}, [original])).toMatchObject({
      refusal: '',
      warning: expect.stringContaining(`with ${identity.name}, which is running`),
    });
  });
});

test('a store does not take the volume of one that is still running with it', () => {
  const services = { main: store, db: { ...store, ...withVolume('other') } };
  expect(plan({ services, running: { a: [original] }, confirm: ['db', 'main'] }).refusal).toContain(
    'main on a would write to shop_data while db still does',
  );
});

test('a store that starts beside its one-off container needs a confirmation', () => {
  const task = { ...original, name: 'shop-db-run-1', isOneOff: true };
  expectGuarded({ services: { db: store }, running: { a: [task] } }, 'db', 'shop-db-run-1 on a can write to shop_data');
});

test("a store is protected at its image's volume, even if the path suggests other files", () => {
  const services = { db: { ...store, image: 'app:2', expose: [5432], ...withVolume('data', '/etc/db') } };
  const running = { a: [{ ...original, project: 'old', mounts: { '/etc/db': 'shop_data' } }] };
  const refusalWith = (path: string) => plan({ services, running, imageVolumes: [path] }).refusal;
  expect([refusalWith('/etc/db'), refusalWith('/data')]).toEqual([
    expect.stringContaining('would write to shop_data'),
    '',
  ]);
});

test('a rollout does not start a store beside its former self without replicas, despite a confirmation', () => {
  const services = { main: store, db: { ...store, scale: 0 } };
  expect(plan({ services, running: { a: [original] }, rollout: 'main a', confirm: ['main'] }).refusal).toContain(
    'while db still does. If you have renamed the service',
  );
});

test("the removal of a former service does not excuse another project's store of the same name", () => {
  const running = { a: [original, { ...original, name: 'old-db-1', project: 'old' }] };
  expect(plan({ services: { main: store }, running, removal: 'orphans' }).refusal).toContain(
    'db of the project old still does',
  );
});

test.each(['shop-worker-1', 'shop-db-2'])(
  'a renamed store cannot roll back to its former self, also beside the stateless %s',
  (name) => {
    const { steps } = plan({ services: { main: store }, running: { a: [original, { name }] }, removal: 'orphans' });
    expect(steps.slice(0, steps.indexOf('up'))).toContainEqual(expect.stringMatching(/^remove a shop-db-1/));
  },
);

test('a second server that the file declares is refused only for the same volume', () => {
  const planWith = (source: string) =>
    plan({
      services: { db: { ...store, tmpfs: '/tmp' }, main: { ...store, ...withVolume(source), tmpfs: '/tmp' } },
      running: { a: [original] },
    });
  expect(planWith('data').refusal).toMatch(/^db and main would share shop_data.*--confirm-volumes=main$/s);
  expect(planWith('other')).toMatchObject({ refusal: '', warning: '' });
});
