import { expect, test, vi } from 'vitest';
import type { CatalogInstance } from '../../../../../src/host/registrator/index.ts';
import {
  type LastInstances,
  StoppingServices,
} from '../../../../../src/host/registrator/reconcile/stopping-services.ts';
import { map, silentLogger } from '../../../../helpers/components/registrator.ts';

const instance = (container: string, isAvailable = true): CatalogInstance => ({ container, isAvailable });
const [own, other] = [instance('own'), instance('other')];
const failure = new Error('no leader');

test.each<[string, string, (CatalogInstance[] | Error)[]]>([
  ['leave', 'another instance is available', [[own, other]]],
  ['stay', 'the others are failing or ending', [[own, instance('other', false), instance('ending')]]],
  ['leave', 'the token cannot list the instances', [[]]],
  ['stay', 'the other instance has left too', [[own, other], []]],
  ['stay', 'the first lookup fails', [failure]],
  ['leave', 'a lookup fails after they have left', [[own, other], failure]],
])('a stopping service and its alias %s if %s', async (outcome, _title, responses) => {
  const mapping = map({ publish: { 80: ['8080'] }, labels: { SERVICE_ALIAS: 'www' } }, {}, { note: 'stopping' });
  let result: { mapping: typeof mapping; lastInstances?: LastInstances } = { mapping };
  for (const response of responses) {
    const instancesOf = () => (response instanceof Error ? Promise.reject(response) : Promise.resolve(response));
    const stopping = new StoppingServices({ instancesOf, isEnding: (id) => id === 'ending', logger: silentLogger });
    result = await stopping.adjust('own', mapping, 'deregister', result.lastInstances);
  }
  expect(result.mapping.services).toMatchObject(
    outcome === 'stay' ? [{ managed: [{ status: 'passing' }] }, { managed: [] }] : [],
  );
});

test('only the state check of a last instance passes, and its explanation says why', async () => {
  const spec = { publish: { 80: ['8080'] }, health: 'unhealthy' } as const;
  const stopping = new StoppingServices({
    instancesOf: async () => [own],
    isEnding: () => false,
    logger: silentLogger,
  });
  const { mapping } = await stopping.adjust('own', map(spec, {}, { note: 'stopping' }), 'critical', undefined);
  const { id, definition, managed, decisions } = mapping.services[0]!;
  const state = `service:${id}:container`;
  expect(definition.checks!.filter(({ status }) => status === 'passing')).toMatchObject([{ id: state }]);
  expect(managed.filter(({ status }) => status === 'passing')).toMatchObject([{ checkId: state }]);
  expect(decisions.filter(({ because }) => because.includes('no other instance'))).toMatchObject([
    { what: `check ${state}`, value: 'passing' },
  ]);
});

test('a service leaves if the first lookup has failed and the token cannot list the instances', async () => {
  const instancesOf = vi.fn<() => Promise<CatalogInstance[]>>().mockRejectedValueOnce(failure).mockResolvedValue([]);
  const stopping = new StoppingServices({ instancesOf, isEnding: () => false, logger: silentLogger });
  const mapping = map({ publish: { 80: ['8080'] } }, {}, { note: 'stopping' });
  const { lastInstances } = await stopping.adjust('own', mapping, 'deregister', undefined);
  expect((await stopping.adjust('own', mapping, 'deregister', lastInstances)).mapping.services).toEqual([]);
});

test('an alias leaves with its own service, although another service of the container stays', async () => {
  const stopping = new StoppingServices({
    instancesOf: async ({ definition }) => (definition.name === 'last' ? [own] : [own, other]),
    isEnding: () => false,
    logger: silentLogger,
  });
  const labels = { SERVICE_80_NAME: 'last', SERVICE_81_NAME: 'shop', SERVICE_81_ALIAS: 'www' };
  const before = map({ publish: { 80: ['8080'], 81: ['8081'] }, labels }, {}, { note: 'stopping' });
  const { mapping } = await stopping.adjust('own', before, 'deregister', undefined);
  expect([before, mapping].map(({ services }) => services.map(({ definition }) => definition.name))).toEqual([
    ['last', 'shop', 'www'],
    ['last'],
  ]);
});
