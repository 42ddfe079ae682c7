import { expect, test } from 'vitest';
import {
  type ContainerRecord,
  createRecord,
  isEnding,
  takeCachedInspect,
  takeExitInspect,
} from '../../../../../src/host/registrator/reconcile/container-record.ts';
import { inspectOf } from '../../../../helpers/components/registrator.ts';
import { SeededRandom } from '../../../../helpers/sim/seeded-random.ts';

const inspect = inspectOf({});
const exited = { inspect: inspectOf({ running: false }) };
const startedMs = Date.parse(inspect.State!.StartedAt!);
const exitAfter = (ms: number) => ({ pendingExit: { exitCode: 3, atMs: startedMs + ms } });
const recordWith = (fields: Partial<ContainerRecord>): ContainerRecord => ({
  ...createRecord('id', new SeededRandom(1)),
  inspect,
  ...fields,
});

test("only the current run's exit replaces an inspection, and a real inspection follows", () => {
  expect(takeExitInspect(recordWith(exitAfter(-1)), { kind: 'always' }, 0)).toBeUndefined();
  const record = recordWith(exitAfter(0));
  expect(takeExitInspect(record, { kind: 'always' }, 0)?.State).toMatchObject({
    Running: false,
    Paused: false,
    Restarting: false,
    ExitCode: 3,
  });
  expect(record.needsAnotherStep).toBe(true);
});

test('an inspection is reused once, but not after a failure or an exit', () => {
  const record = recordWith({ reusesInspect: true });
  expect([takeCachedInspect(record), takeCachedInspect(record)]).toEqual([inspect, undefined]);
  for (const fields of [{ hasFailed: true }, exited])
    expect(takeCachedInspect(recordWith({ reusesInspect: true, ...fields }))).toBeUndefined();
});

test('a container is ending from its die event until after its removal', () => {
  expect([{}, exitAfter(1), exited, { inspect: undefined }].map((fields) => isEnding(recordWith(fields), 0))).toEqual([
    false,
    true,
    true,
    true,
  ]);
});
