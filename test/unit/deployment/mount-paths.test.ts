// Tests a mount whose path the file changes, while the image declares a volume at the former path.
import { describe, expect, test } from 'vitest';
import { planPreparation, planTask } from '../../../src/deployment/index.ts';
import type { SampleContainer } from '../../helpers/deployment-report.ts';
import { expectGuarded } from './guarded.ts';
import {
  anonymous,
  checkedServer,
  db,
  onHosts,
  plan,
  prepare,
  reportOf,
  requestOf,
  type Sample,
  stepsOfKinds,
  withVolume,
} from './sample.ts';

const [parent, declared] = ['/var/lib/db', '/var/lib/db/data'];
const sameImage = 'sha256:222222222222bbbb';

function sampleOf(service: object, container: Partial<SampleContainer>, sample: Partial<Sample> = {}): Sample {
  return {
    services: { db: { ...onHosts('a'), ...checkedServer, ...service } },
    running: { a: [{ ...db, isOutdated: true, imageId: sameImage, ...container }] },
    imageVolumes: [declared],
    ...sample,
  };
}

const original = { mounts: { [declared]: 'shop_data' } };
const changed = { mounts: { [parent]: 'shop_data', [declared]: 'shop_data' } };

describe.each<[string, object, Partial<SampleContainer>, string]>([
  ['the change of the path', withVolume('data', parent), original, `mounts it at ${parent}`],
  ['a later release', withVolume('data', parent), changed, `mounts it at ${parent}`],
  ['the removal of the mount', {}, original, 'no longer mounts it'],
  [
    'an anonymous entry in its place',
    { volumes: [{ type: 'volume', target: declared }] },
    original,
    'no longer mounts it',
  ],
])('%s', (_, service, container, change) => {
  test('passes the volume on to the trial, and lets Compose replace the container', () => {
    const { refusal, steps } = plan(sampleOf(service, container));
    expect(refusal).toBe('');
    expect(stepsOfKinds(steps, 'trial', 'up')).toEqual([`trial shop-db-trial shop_data:${declared}`, 'up']);
  });

  test('gets a warning, and a row with the existing data', () => {
    const { warning, paths } = plan(sampleOf(service, container));
    expect(warning).toContain(`db on a keeps shop_data at ${declared}, although the file ${change}.`);
    expect(paths).toContainEqual([`db:${declared}`, 'a', 'existing data in shop_data']);
  });

  test('starts no container beside the old one, despite "order: start-first"', () => {
    const startFirst = { ...service, deploy: { update_config: { order: 'start-first' } } };
    const { actions, warning } = plan(sampleOf(startFirst, container));
    expect(actions).toEqual(['db a stop, try, then replace']);
    expect(warning).toContain(`because it has a mount at ${declared} that the file lacks`);
  });
});

test('an unchanged container that has inherited a volume keeps running', () => {
  expect(plan(sampleOf(withVolume('data', parent), { ...changed, isOutdated: false })).actions).toEqual([
    'db a unchanged',
  ]);
});

test('a renamed store inherits nothing, so it needs a confirmation', () => {
  const { services, ...sample } = sampleOf({ ...withVolume('data', parent), expose: [5432] }, changed);
  expectGuarded(
    { ...sample, services: { main: services['db']! }, removal: 'orphans' },
    'main',
    `db on a keeps ${declared} in shop_data, and main would no longer mount it.`,
  );
});

test('a move inherits nothing, which its refusal says, also after the copy has stopped the container', () => {
  const moved = { ...withVolume('data', parent), ...onHosts('b') };
  expect(plan(sampleOf(moved, changed)).refusal).toContain(`${declared} would start empty even after a copy`);
  expectGuarded(
    sampleOf(moved, { ...changed, status: 'exited' }),
    'db',
    `${declared} would start empty even after a copy`,
  );
});

test('a task inherits nothing, and gets a warning', () => {
  const sample = sampleOf(withVolume('data', parent), changed, { rollout: 'db' });
  const { warnings } = planTask(reportOf(sample), { ...requestOf(sample), isTask: true });
  expect(warnings).toEqual([expect.stringContaining(`The command does not get shop_data at ${declared}`)]);
});

describe('a path of the host', () => {
  const container = { mounts: { '/data': '/srv/db' }, files: ['/srv/site'] };
  const trialOf = (service: object) =>
    stepsOfKinds(plan(sampleOf(service, container, { imageVolumes: ['/data', '/file'] })).steps, 'trial');

  test('is passed on, and stays read-only', () => {
    const volumes = [{ type: 'bind', source: '/srv/site', target: '/site', read_only: true }];
    expect(trialOf({ volumes })).toEqual(['trial shop-db-trial /srv/db:/data /srv/site:/file:ro']);
  });

  test('is not passed on if it is read-only and has left the file, because it may have been deleted', () => {
    expect(trialOf({})).toEqual(['trial shop-db-trial /srv/db:/data']);
  });
});

test('a volume from volumes_from gets no warning that the file lacks it', () => {
  expect(plan(sampleOf({ volumes_from: ['container:store'] }, original))).toMatchObject({ refusal: '', warning: '' });
});

test('the former file deploys without a warning', () => {
  const { refusal, warning, actions } = plan(sampleOf(withVolume('data', declared), changed));
  expect([refusal, warning, actions]).toEqual(['', '', ['db a stop, then replace']]);
});

describe('if the container has an anonymous volume at the former path', () => {
  const sample = sampleOf(withVolume('data', declared), { mounts: { [parent]: 'shop_data', [declared]: anonymous } });

  test('the former file is refused, because that volume may have newer data', () => {
    expect(plan(sample).refusal).toContain(`keeps ${declared} in the anonymous volume`);
  });

  test('the named volume is measured first, so that the refusal knows whether a copy is safe', () => {
    const unsurveyed = { ...sample, sections: { 'volumes a': 'shop_data' } };
    const { steps } = planPreparation(
      reportOf(unsurveyed).replace('### completed survey\n', ''),
      requestOf(unsurveyed),
    );
    expect(steps).toContainEqual(['measure_volumes', 'a']);
  });
});

test('a new path is refused if the image declares no volume at the former one', () => {
  expectGuarded(
    sampleOf(withVolume('data', parent), original, { imageVolumes: [parent] }),
    'db',
    `gets shop_data at ${parent} instead of ${declared}`,
  );
});

test('an image that no longer declares the volume is refused, because the mount ends', () => {
  const imageId = 'sha256:111111111111aaaa';
  const sections = { [`initial-images a ${imageId}`]: JSON.stringify([imageId, { Volumes: { [declared]: {} } }]) };
  expectGuarded(
    sampleOf(withVolume('data', parent), { ...changed, imageId }, { imageVolumes: [parent], sections }),
    'db',
    `gets shop_data at ${parent} instead of ${declared}`,
  );
});

test('a removed mount is not refused before the pull shows whether the image declares a volume there', () => {
  const sample = sampleOf({ image: 'app:3' }, original);
  expect(prepare(sample)).toContainEqual(expect.stringMatching(/^inspect_images/));
  expect(plan(sample).refusal).toContain('would no longer mount it');
});

describe('the way to detach a volume that Compose passes on', () => {
  const removal = ':\n  docker -H ssh://a stop main && \\\n  docker -H ssh://a rm main';
  const named = { container_name: 'main' };
  const container = { ...original, name: 'main', service: 'db' };

  test('is the removal of the container, after which the plan creates one without that volume', () => {
    expect(plan(sampleOf(named, container)).warning).toContain(`starts with an empty ${declared}${removal}`);
    const { refusal, warning, paths } = plan(sampleOf(named, {}, { running: {} }));
    expect([refusal, warning, paths]).toEqual([
      '',
      '',
      [[`db:${declared}`, 'a', 'starts empty in an anonymous volume']],
    ]);
  });

  test('names the anonymous volumes that the service would lose too', () => {
    const mounts = { ...original.mounts, '/spool': anonymous };
    const { warning } = plan(sampleOf(named, { ...container, mounts }, { imageVolumes: [declared, '/spool'] }));
    expect(warning).toContain(`starts with an empty ${declared} and /spool:`);
  });

  describe.each<[string, object]>([
    ['tmpfs', { tmpfs: [declared] }],
    ['volumes', { volumes: [{ type: 'tmpfs', target: declared }] }],
  ])('with a tmpfs under "%s"', (_, tmpfs) => {
    test('is in the refusal', () => {
      expect(plan(sampleOf({ ...named, ...tmpfs }, container)).refusal).toContain(removal);
    });

    test('is in a warning once that file has been deployed', () => {
      const sample = sampleOf({ ...named, ...tmpfs }, { ...container, isOutdated: false });
      expect(prepare(sample)).not.toEqual([]);
      expect(plan(sample)).toMatchObject({ refusal: '', warning: expect.stringContaining(removal) });
    });
  });
});
