// Tests the first start on Podman after an upgrade from a Portolan version that stored a random engine ID in its
// services.
import { expect, test } from 'vitest';
import { createRegistrator, type RegistratorOptions } from '../../../../../src/host/registrator/index.ts';
import { ownershipMeta } from '../../../../../src/host/registrator/mapping/ownership-metadata.ts';
import { FakeEngine } from '../../../../helpers/sim/fake-engine.ts';
import { SeededRandom } from '../../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';
import { FakeBackend, optionsOf, silentLogger } from '../../../../helpers/components/registrator.ts';
import { silentMetrics } from '../../../../helpers/metrics.ts';
import { Host } from './simulated-host.ts';

const randomId = '3f2b6c1e-8a4d-4c0f-9b7e-5d1a2c3e4f60';
const never = { kind: 'never' } as const;
const kept = { kind: 'on-success' } as const;

test.each([
  { container: 'stopped', engine: 'Podman Engine', options: {}, remaining: 0 },
  { container: 'stopped', engine: 'Podman Engine', options: { isOnlyEngine: true, deregister: kept }, remaining: 1 },
  { container: 'removed', engine: 'Podman Engine', options: { isOnlyEngine: true }, remaining: 0 },
  { container: 'removed', engine: 'Podman Engine', options: {}, remaining: 1 },
  { container: 'removed', engine: 'Podman Engine', options: { isOnlyEngine: true, deregister: never }, remaining: 1 },
  { container: 'removed', engine: 'Engine', options: { isOnlyEngine: true }, remaining: 1 },
])(
  'after the upgrade, a $container container on $engine with $options leaves $remaining services registered',
  async (row) => {
    const clock = new VirtualClock();
    const engine = new FakeEngine({ clock });
    engine.version = () => Promise.resolve({ Components: [{ Name: row.engine }] });
    const backend = new FakeBackend(clock);
    const runRegistrator = async (options: Partial<RegistratorOptions>): Promise<void> => {
      const deps = {
        engine,
        backend,
        clock,
        random: new SeededRandom(1),
        logger: silentLogger,
        metrics: silentMetrics,
      };
      const registrator = createRegistrator({ ...deps, options: optionsOf(options) });
      registrator.start();
      await clock.advance(1_000);
      await registrator.stop('leave-services');
    };
    const id = engine.run({ name: 'web', published: { '80/tcp': [{ HostIp: '', HostPort: '8000' }] } });
    await runRegistrator({ engineId: randomId });
    expect(backend.services.size).toBe(1);

    engine.stop(id, 1);
    if (row.container === 'removed') engine.remove(id);
    await runRegistrator(row.options);
    expect(backend.services.size).toBe(row.remaining);
    expect(backend.writes.filter((write) => write.startsWith('deregister'))).toHaveLength(1 - row.remaining);
  },
);

test.each([
  ['whose ID is no UUID', 'OTHER', false],
  ['whose ID is a UUID, once the upgrade is complete', randomId, true],
])('Podman keeps the services of another engine %s', async (_, engine, isUpgraded) => {
  const h = new Host();
  h.engine.version = () => Promise.resolve({ Components: [{ Name: 'Podman Engine' }] });
  h.run('web');
  const earlier = h.boot({ isOnlyEngine: true });
  await h.settle();
  await earlier.stop(isUpgraded ? 'leave-services' : 'deregister-all');
  h.backend.addForeign('api', 'api');
  h.backend.addForeign('db', 'db');
  const meta = ownershipMeta({ engine, container: 'a', port: '80/tcp' });
  h.backend.services.set('db', { ...h.backend.services.get('db')!, meta });
  h.boot({ isOnlyEngine: true });
  await h.settle();
  expect(h.ids).toEqual(['api', 'db', 'reghost:web:80']);
});
