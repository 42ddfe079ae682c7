// Tests which ports the model keeps while the engines are scanned, and when another container gets an address.
import { expect, test } from 'vitest';
import { isValidPort, unknownRun } from '../../../../src/host/host-model/index.ts';
import type { ContainerPort } from '../../../../src/base/interfaces/index.ts';
import { hostModelOf } from '../../../helpers/components/host-model.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

const db: ContainerPort = {
  serviceId: 'db',
  address: '172.17.0.2',
  port: 5432,
  hardwareAddress: '02:42:ac:11:00:02',
  run: 'first',
  engine: 'docker',
  clusterPort: 56_000,
  publishedOn: undefined,
};
const web: ContainerPort = { ...db, serviceId: 'web', address: '172.17.0.3', run: 'second', clusterPort: 56_001 };

function setUp(scannedEngines = ['one']) {
  const model = hostModelOf({ clock: new VirtualClock(), scannedEngines });
  const ids = (): string[] => model.snapshot.ports.map(({ serviceId }) => serviceId);
  return { model, registrations: model.registrations, ids };
}

test.each<[Partial<ContainerPort>, boolean]>([
  [{ port: 1, clusterPort: 65_535 }, true],
  [{ publishedOn: '10.0.0.1' }, true],
  [{ publishedOn: 'fd00::1', clusterPort: undefined }, true],
  [{ privateTo: [] }, true],
  [{ address: 'fd00::2' }, false],
  [{ port: 0 }, false],
  [{ port: 1.5 }, false],
  [{ clusterPort: 65_536 }, false],
  [{ hardwareAddress: '' }, false],
  [{ publishedOn: 'fd00::1' }, false],
  [{ privateTo: ['back'], publishedOn: '10.0.0.1' }, false],
])('a port with %j is valid: %s', (changes, isValid) => {
  const { registrations, ids } = setUp();
  registrations.restorePorts([{ ...db, ...changes }]);
  registrations.setPorts('c2', [{ ...web, ...changes }]);
  expect([isValidPort({ ...db, ...changes }), ids().length > 0]).toEqual([isValid, isValid]);
});

test.each<[string, Partial<ContainerPort>, string[]]>([
  ['nothing', {}, ['db', 'web']],
  ['its address', { address: db.address }, ['web']],
  ['its address in the same run', { address: db.address, run: db.run }, ['db', 'web']],
  ['its cluster port', { clusterPort: db.clusterPort }, ['web']],
])('a restored port and a new one that shares %s', (_, changes, expected) => {
  const { registrations, ids } = setUp();
  registrations.restorePorts([db]);
  registrations.setPorts('c2', [{ ...web, ...changes }]);
  expect(ids()).toEqual(expected);
});

test("a container cannot replace the port of another one's service", () => {
  const { model, registrations } = setUp();
  registrations.setPorts('c1', [db]);
  registrations.setPorts('c2', [{ ...web, serviceId: 'db' }]);
  expect(model.snapshot.ports).toEqual([db]);
});

test.each<[string, string, string[], string[]]>([
  [db.run, db.run, ['db', 'web'], []],
  [db.run, 'third', ['web'], ['db']],
  [unknownRun, 'third', ['db', 'web'], []],
])('a port of the run "%s" at an address of the run "%s" leaves %j', (run, owner, expected, unconfirmed) => {
  const { registrations, ids } = setUp();
  registrations.restorePorts([{ ...db, run }, web]);
  registrations.onOwner(db.address, owner);
  expect([ids(), [...registrations.unconfirmed.keys()]]).toEqual([expected, unconfirmed]);
});

test('a published port stays listed after the removal of its cluster port', () => {
  const { model, registrations } = setUp();
  const published = { ...web, publishedOn: '10.0.0.1' };
  registrations.setPorts('c1', [db]);
  registrations.setPorts('c2', [published]);
  registrations.removeClusterPort(56_000);
  expect(model.snapshot.ports).toEqual([published]);
  registrations.removeClusterPort(56_001);
  expect(model.snapshot.ports).toEqual([{ ...published, clusterPort: undefined }]);
});

test.each<[('scanned' | 'failed')[], boolean]>([
  [['scanned'], false],
  [['failed', 'failed'], false],
  [['scanned', 'failed'], true],
  [['failed', 'scanned'], true],
])('the results %j of two engines end the first scan: %s', (results, isScanned) => {
  const { registrations, ids } = setUp(['0', '1']);
  registrations.restorePorts([db]);
  for (const [engine, result] of results.entries()) registrations.endScan(String(engine), result);
  expect([registrations.isScanned, ids()]).toEqual([isScanned, isScanned ? [] : ['db']]);
});

test('the first scan has been attempted once the last engine has failed', async () => {
  const { registrations } = setUp(['0', '1']);
  const state = () => Promise.race([registrations.attempted, Promise.resolve('pending')]);
  registrations.endScan('0', 'failed');
  expect(await state()).toBe('pending');
  registrations.endScan('1', 'failed');
  expect(await state()).toBeUndefined();
});

test('after the first scan, a restored port stays only until its own engine has compared it', () => {
  const { registrations, ids } = setUp();
  registrations.restorePorts([db, web]);
  registrations.markUnconfirmed(['db'], 'stopped engine');
  registrations.markUnconfirmed(['web'], undefined);
  registrations.endScan('one', 'scanned');
  expect([ids(), [...registrations.unconfirmed.keys()]]).toEqual([['db'], ['db']]);
  registrations.confirm(['db']);
  registrations.restorePorts([web]);
  expect(ids()).toEqual([]);
});
