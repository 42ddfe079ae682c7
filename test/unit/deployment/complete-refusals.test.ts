// Tests that a refusal names everything that `--confirm-volumes` would then allow.
import { describe, expect, test } from 'vitest';
import { planPreparation } from '../../../src/deployment/index.ts';
import { expectGuarded } from './guarded.ts';
import { checkedServer, db, onHosts, plan, type Sample, serverWithVolume, withVolume } from './sample.ts';

const twoVolumes = { ...db, mounts: { '/data': 'shop_data', '/uploads': 'shop_uploads' } };
const dropped = 'keeps /uploads in shop_uploads';

describe('a changed and a removed volume', () => {
  const changeOf = (image: string): Sample => ({
    services: { db: { ...checkedServer, ...onHosts('a'), ...withVolume('other'), image } },
    running: { a: [twoVolumes] },
    sections: { 'volume-sizes a': 'shop_other 1MB' },
  });

  test('are not refused before the pull shows whether the image keeps the removed one', () => {
    expect(plan(changeOf('app:3'), planPreparation).refusal).toBe('');
  });

  test('are both named, and get no advice to confirm', () => {
    const { refusal } = plan(changeOf('app:2'));
    expect(refusal).toContain('would get shop_other instead');
    expect(refusal).toContain(dropped);
    expect(refusal).not.toContain('--confirm-volumes');
  });
});

test("the refusal of another project's store also waits for the pull", () => {
  const store = { ...serverWithVolume, ...onHosts('a'), image: 'postgres:17', volumes: [] };
  const services = {
    db: { ...store, image: 'app:3' },
    main: { ...store, ...withVolume('other', '/var/lib/postgresql/data') },
  };
  const mounts = { '/var/lib/postgresql/data': 'shop_other' };
  const sample = {
    services,
    running: { a: [db, { name: 'old-main-1', project: 'old', image: 'postgres:17', mounts }] },
  };
  expect(plan(sample, planPreparation).refusal).toBe('');
  expect(plan(sample).refusal).toMatch(/would no longer mount it.*--confirm-volumes=main/s);
});

describe('a move that drops a volume, after the copy of another one has stopped the container,', () => {
  const moveOf = (service: object): Sample => ({
    services: { db: { ...service, ...onHosts('b') } },
    running: { a: [{ ...twoVolumes, status: 'exited' }] },
    sections: { 'volume-sizes b': 'shop_data 1MB' },
  });

  test('still names that volume, and gets no advice to confirm', () => {
    const { refusal } = plan(moveOf(serverWithVolume));
    expect(refusal).toContain(dropped);
    expect(refusal).not.toContain('--confirm-volumes');
  });

  test('gets no such advice if the file has that volume at another path', () => {
    const volumes = [...serverWithVolume.volumes, ...withVolume('shop_uploads', '/files').volumes];
    const { refusal } = plan(moveOf({ ...serverWithVolume, volumes }));
    expect(refusal).toContain('/uploads would start empty even after a copy');
    expect(refusal).not.toContain('--confirm-volumes');
  });

  test('is refused although the file has no volume left', () => {
    expectGuarded(moveOf(checkedServer), 'db', dropped);
  });
});

test('the refusal of a surplus instance names a volume that the remaining one would lose', () => {
  const services = { db: { ...serverWithVolume, ...onHosts('a') } };
  const { refusal } = plan({ services, running: { a: [twoVolumes], b: [db] } });
  expect(refusal).toContain('two copies with separate data');
  expect(refusal).toContain(dropped);
});
