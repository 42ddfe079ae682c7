import { expect, test } from 'vitest';
import {
  type HealthCheck,
  type NodeService,
  portWaitCheckId,
  restoredCheckPrefix,
} from '../../../../../src/base/model/index.ts';
import type { RegisteredService } from '../../../../../src/host/registrator/index.ts';
import {
  catalogInstanceOf,
  needsEndMark,
  reportsInferredState,
  withClearAdvice,
} from '../../../../../src/host/registrator/reconcile/state-check.ts';

test.each([
  ['shop_web-1.a', 'shop_web-1.a'],
  ['-http-addr=host', '-- -http-addr=host'],
  ['a $(id)', "'a $(id)'"],
])('the advice to clear an inferred state has the name %s as an operand', (name, operand) => {
  expect(withClearAdvice('stopping', 'soon', name)).toBe(
    `stopping; this state ends soon, or with "portolan drain -undo ${operand}"`,
  );
});

const state = 'service:web:container';

test.each<[string, boolean, Record<string, { status?: string; type?: string }>]>([
  ['a check from a label and a note', true, { 'service:web': {}, 'service:web:note': {} }],
  ['the wait for a port', true, { [portWaitCheckId('web')]: {} }],
  ['a critical check from a label', true, { 'service:web': { status: 'critical' } }],
  ['a check and the passing state of a last instance', true, { 'service:web': {}, [state]: {} }],
  ['a check and a critical state', false, { 'service:web': {}, [state]: { status: 'critical' } }],
  ['the check of an alias', false, { 'service:web': { type: 'alias' } }],
  [
    'only remarks',
    false,
    { [state]: {}, 'service:web:labels': {}, 'service:web:note-2': {}, [`${restoredCheckPrefix}web`]: {} },
  ],
])('whether a service with %s must become critical after its container has ended is %s', (_, isNeeded, given) => {
  const checks = new Map(
    Object.entries(given).map(([id, check]) => [id, { status: 'passing', output: '', type: 'ttl', ...check }]),
  );
  expect(needsEndMark({ id: 'web', checks } as Partial<RegisteredService> as RegisteredService)).toBe(isNeeded);
});

test.each([
  [state, withClearAdvice('stopping', 'soon', 'web'), true],
  [state, 'the container is paused', false],
  ['service:web', withClearAdvice('stopping', 'soon', 'web'), false],
])('whether an operator can clear the check %s with the output %j is %s', (CheckID, Output, canClear) => {
  expect(reportsInferredState({ CheckID, ServiceID: 'web', Output } as HealthCheck)).toBe(canClear);
});

test.each([
  ['service:web', 'warning', true],
  ['service:web', 'critical', false],
  [state, 'passing', false],
])('whether an instance whose check %s is %s can replace a stopping one is %s', (CheckID, Status, isAvailable) => {
  const Checks = [
    { CheckID: 'serfHealth', Status: 'passing' },
    { CheckID, Status },
  ] as HealthCheck[];
  expect(catalogInstanceOf({ Service: { ID: 'web' } as NodeService, Checks }).isAvailable).toBe(isAvailable);
});
