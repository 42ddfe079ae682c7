// Tests which critical checks mean that a container can take no requests, whatever its other checks say.
import { expect, test } from 'vitest';
import {
  type HealthCheck,
  type NodeService,
  portWaitCheckId,
  portWaitNames,
  restoredCheckPrefix,
} from '../../../../../src/base/model/index.ts';
import { isExcludedByContainerState } from '../../../../../src/host/registrator/reconcile/state-exclusion.ts';
import { map } from '../../../../helpers/components/registrator.ts';

const Meta = map({ publish: { 80: ['8080'] } }).services[0]!.definition.meta!;
const state = { CheckID: 'service:web:container' };
const portWait = (name: keyof typeof portWaitNames) => ({ CheckID: portWaitCheckId('web'), Name: portWaitNames[name] });

test.each<[string, boolean, Partial<HealthCheck>, Partial<NodeService>?]>([
  ['the check of its state', true, state],
  ['the same check with its other ID', true, { CheckID: 'portolan-container-state:web' }],
  ['its HEALTHCHECK', true, { CheckID: 'service:web:health' }],
  ['the check of a restored service', true, { CheckID: `${restoredCheckPrefix}web` }],
  ['the check of an alias', true, { CheckID: 'service:web', Type: 'alias' }],
  ['a closed port', true, portWait('starting')],
  ['an unused port with a route of Fabio', true, portWait('unused'), { Tags: ['v1', 'urlprefix-/'] }],
  ['an unused port without a route', false, portWait('unused'), { Tags: ['v1'] }],
  ['a check from a label', false, { CheckID: 'service:web' }],
  ['an alias check from the API', false, { CheckID: 'database', Type: 'alias' }],
  ['the passing state of a last instance', false, { ...state, Status: 'passing' }],
  ['a check of a service without a container', false, state, { Meta: {} }],
])('whether %s excludes a service is %s', (_, isExcluded, check, service) => {
  const checks = [
    { CheckID: 'other', Status: 'passing' },
    { Name: '', Type: 'ttl', Status: 'critical', ...check },
  ];
  expect(isExcludedByContainerState({ ID: 'web', Meta, ...service } as NodeService, checks as HealthCheck[])).toBe(
    isExcluded,
  );
});
