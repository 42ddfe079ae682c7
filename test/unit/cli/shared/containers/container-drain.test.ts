import { expect, test } from 'vitest';
import { ContainerDrain } from '../../../../../src/cli/shared/containers/container-drain.ts';
import {
  drainReason,
  ownershipMetaKeys,
  portWaitCheckId,
  serviceMaintenanceCheckPrefix,
} from '../../../../../src/base/model/index.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';

/** Prepares the drain of a container with three services, on an agent that keeps the first reason of a maintenance. */
function setUp() {
  const reasons = new Map([
    ['repaired', 'The disk is being replaced'],
    ['drained', drainReason(0)],
  ]);
  const agent = {
    json: async () =>
      Object.fromEntries(
        [...reasons].map(([id, Notes]) => [serviceMaintenanceCheckPrefix + id, { CheckID: '', Output: '', Notes }]),
      ),
    ok: async (_: string, path: string, { query }: { query: { enable: string; reason: string } }) => {
      const id = path.split('/').at(-1)!;
      if (query.enable === 'false') reasons.delete(id);
      else if (!reasons.has(id)) reasons.set(id, query.reason);
    },
  };
  const services = ['repaired', 'drained', 'serving'].map((ID) => ({ ID }));
  const deps = { agent, clock: new VirtualClock(), timeoutMs: 1000, out: () => undefined };
  return { reasons, drain: new ContainerDrain(deps as never, [{ services, startedAt: '' }] as never) };
}

test('a drain that is rolled back keeps the maintenance and the drain that were there before', async () => {
  const { reasons, drain } = setUp();
  await drain.start(undefined);
  expect([...reasons.keys()]).toEqual(['repaired', 'drained', 'serving']);
  await drain.rollBack();
  expect([...reasons.keys()]).toEqual(['repaired', 'drained']);
});

test('undoing a drain keeps only the maintenance that an operator has enabled', async () => {
  const { reasons, drain } = setUp();
  await drain.start(undefined);
  await drain.undo();
  expect([...reasons.keys()]).toEqual(['repaired']);
});

test.each([
  ['Unused port', false],
  ['Port not open', true],
])('a service whose only instance has the check "%s" counts for -min-healthy: %s', (Name, counts) => {
  const drain = new ContainerDrain({} as never, [{ id: 'abc', services: [] }] as never);
  const Service = {
    ID: 'web-81',
    Meta: Object.fromEntries(Object.values(ownershipMetaKeys).map((key) => [key, 'abc'])),
  };
  const Checks = [{ CheckID: portWaitCheckId(Service.ID), Name, Status: 'critical' }];
  const instances = new Map([['web-81', [{ Node: { Node: 'a' }, Service, Checks }]]]) as never;
  expect([drain.findShortage(instances, 1) !== undefined, drain.warningsOf(instances).length > 0]).toEqual([
    counts,
    counts,
  ]);
});
