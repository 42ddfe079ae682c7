import { expect, test } from 'vitest';
import { EngineGauges } from '../../../../../src/host/registrator/reconcile/engine-gauges.ts';

function twoEngines() {
  const reported: Record<string, number> = {};
  const record = (name: readonly string[], value = 1): void => void (reported[name.at(-1)!] = value);
  const gauges = new EngineGauges({ count: record, gauge: record, sample: record });
  return { reported, first: gauges.add(), second: gauges.add() };
}

test.each(['engine_up', 'backend_up'])('%s stays 0 until the connection of every engine is up', (name) => {
  const { reported, first, second } = twoEngines();
  first.gauge(['registrator', name], 0);
  second.gauge(['registrator', name], 1);
  expect(reported).toEqual({ [name]: 0 });
  first.gauge(['registrator', name], 1);
  expect(reported).toEqual({ [name]: 1 });
});

test('the containers of all engines are added up', () => {
  const { reported, first, second } = twoEngines();
  first.gauge(['registrator', 'containers'], 3);
  second.gauge(['registrator', 'containers'], 4);
  first.gauge(['registrator', 'containers'], 2);
  expect(reported).toEqual({ containers: 6 });
});

test('other metrics are passed on unchanged', () => {
  const { reported, first, second } = twoEngines();
  first.gauge(['other'], 3);
  second.gauge(['other'], 4);
  first.count(['events'], 2);
  first.sample(['delay'], 5);
  expect(reported).toEqual({ other: 4, events: 2, delay: 5 });
});
