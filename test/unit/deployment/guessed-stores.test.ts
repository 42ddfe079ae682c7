// Tests a service that only its role suggests to be a store: an API with uploads, which a front end needs.
import { describe, expect, test } from 'vitest';
import { planTask } from '../../../src/deployment/index.ts';
import type { SampleContainer } from '../../helpers/deployment-report.ts';
import { expectGuarded } from './guarded.ts';
import {
  checkedServer,
  dependingOn,
  onHosts,
  plan,
  reportOf,
  requestOf,
  type Sample,
  serverWithVolume,
  withVolume,
} from './sample.ts';

const container: SampleContainer = { name: 'shop-api-1', check: 'passing', mounts: { '/data': 'shop_data' } };
const startFirst = { deploy: { update_config: { order: 'start-first' } } };
const shared = { 'x-shared-data': true };
const hint = 'give it this line:\n  x-shared-data: true';

function sampleOf(api: object, running: SampleContainer): Sample {
  const frontend = { ...onHosts('a'), ...checkedServer, ...dependingOn('api'), image: 'frontend' };
  return { services: { api: { ...onHosts('a'), ...serverWithVolume, ...api }, frontend }, running: { a: [running] } };
}

describe('with "order: start-first"', () => {
  const release = (api: object) => plan(sampleOf({ ...startFirst, ...api }, { ...container, isOutdated: true }));

  test.each([undefined, false, 'false', 'yes'])(
    'it stops first if x-shared-data is %s, and the warning has the key',
    (value) => {
      const { actions, warning } = release({ 'x-shared-data': value });
      expect(actions[0]).toBe('api a recreate in place');
      expect(warning).toContain(hint);
    },
  );

  test.each([true, 'true'])('it is replaced without downtime and without a warning if x-shared-data is %j', (value) => {
    const { actions, warning } = release({ 'x-shared-data': value });
    expect([actions[0], warning]).toEqual(['api a replace without downtime', '']);
  });

  test('the key is not suggested if a fixed port would cancel its effect', () => {
    const { warning } = release({ ports: [{ published: 8080, target: 80 }] });
    expect(warning).toContain('because it has a fixed host port');
    expect(warning).not.toContain('x-shared-data');
  });
});

test('x-shared-data alone does not let two versions overlap', () => {
  expect(plan(sampleOf(shared, { ...container, isOutdated: true })).actions[0]).toBe('api a recreate in place');
});

test.each([[[]], [['--migrate']]])('a task with the command %j is refused, unless the service has the key', (words) => {
  const run = (api: object) => {
    const workstation = ['task api', ...words.map((word) => `task-word ${word}`)].join('\n');
    const sample = { ...sampleOf(api, container), rollout: 'api', sections: { workstation } };
    return planTask(reportOf(sample), { ...requestOf(sample), isTask: true });
  };
  expect(run({})).toMatchObject({ refusals: [expect.stringContaining(hint)] });
  expect(run(shared)).toMatchObject({ refusals: [], warnings: [] });
});

test.each([false, true])(
  'a second project is refused without a command, unless the service has the key (strict: %s)',
  (strict) => {
    const beside = (api: object) =>
      plan({ ...sampleOf(api, { ...container, name: 'blue-api-1', project: 'blue' }), strict });
    const { refusal } = beside({});
    expect(refusal).toContain('while api of the project blue still does');
    expect(refusal).not.toContain('docker');
    expect(beside(shared)).toMatchObject({ refusal: '', warning: '' });
  },
);

test('its replicas are refused, unless it has the key', () => {
  expectGuarded(sampleOf({ scale: 2 }, container), 'api', hint);
  expect(plan(sampleOf({ scale: 2, ...shared }, container))).toMatchObject({ refusal: '', warning: '' });
});

describe('beside its container under a former name', () => {
  const former = { ...container, name: 'shop-backend-1' };

  test('it is refused like any renamed service, unless that is confirmed', () => {
    expect(plan(sampleOf({}, former)).refusal).toContain('add --remove-orphans');
    expect(plan({ ...sampleOf({}, former), confirm: ['api'] }).refusal).toBe('');
  });

  test('it is also refused if the guess is the only evidence of a rename', () => {
    expectGuarded(
      sampleOf(withVolume('data', '/data/uploads'), former),
      'api',
      'would write to shop_data while backend still does',
    );
  });
});
