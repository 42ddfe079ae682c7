import { expect, test } from 'vitest';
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
