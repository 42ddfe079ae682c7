// Tests that the preparation asks for each fact on which a later decision depends.
import { describe, expect, test } from 'vitest';
import { planDerivation, planPreparation, planVerificationPreparation } from '../../../src/deployment/index.ts';
import { derived } from './derived-sample.ts';
import { asData, data, mounting, running, services, withPaths, withRoles } from './path-sample.ts';
import {
  anonymous,
  serverWithVolume,
  db,
  dependingOn,
  onHosts,
  stepsOfKinds,
  plan,
  prepare,
  reportOf,
  requestOf,
  type Sample,
  web,
} from './sample.ts';

function firstRound(sample: Sample, options: object = {}): string[] {
  const report = reportOf(sample).replaceAll(/^### (?:completed survey|path .*)\n/gm, '');
  return planPreparation(report, { ...requestOf(sample), ...options }).steps.map((step) => step.join(' '));
}

describe('the first round', () => {
  test('inspects each path without its inner data and covered parts, and lists the data of all hosts', () => {
    const all = { db: mounting('./data/x:/x', './data:/file', '/srv/cache:/file/cache', './data/y:/y:ro') };
    const names = ['data', 'data/x', 'data/y'].map((name) => `portolan-data/shop/${name}`).join(' ');
    expect(firstRound(derived(withPaths({ services: all })))).toEqual([
      'inspect_path - 0 /home/me/shop/data cache x',
      'inspect_path - 1 /home/me/shop/data/x',
      'inspect_path - 2 /home/me/shop/data/y',
      ...['a', 'b', 'c'].map((host) => `list_data ${host} portolan ${names}`),
      'find_images a initial portolan app:2',
      'complete_round - survey',
    ]);
  });

  test('inspects a covered part that another service sees', () => {
    const all = { db: mounting('./data:/file', '/srv/cache:/file/cache'), web: services.db };
    expect(firstRound(derived(withPaths({ services: all })))[0]).toBe('inspect_path - 0 /home/me/shop/data');
  });

  const volumes = {
    services: { db: { ...onHosts('a'), ...serverWithVolume } },
    sections: { 'volumes a': 'shop_data', 'volumes b': 'shop_data' },
  };

  test('measures a newly mounted volume on each host that has it', () => {
    expect(firstRound(volumes)).toEqual([
      'measure_volumes a',
      'measure_volumes b',
      'find_images a initial portolan app:2',
      'complete_round - survey',
    ]);
  });

  test('does not measure a volume that the service already has', () => {
    expect(firstRound({ ...volumes, running: { a: [db] } }).join()).not.toContain('measure_volumes');
  });

  test.each<[object, object]>([
    [{}, {}],
    [{}, { pull: 'missing' }],
    [{}, { builds: false }],
    [{ pull_policy: 'missing' }, {}],
  ])('finds the present and the running image for %j with %j', (service, options) => {
    expect(firstRound({ services: { web: { ...onHosts('a'), ...service } }, running: { a: [web] } }, options)).toEqual([
      'find_images a initial portolan app:2 sha256:111111111111aaaa',
      'complete_round - survey',
    ]);
  });

  test.each([
    ['app:2', ['list_built_images a app']],
    ['app:latest', []],
    ['app', []],
  ])('lists the other builds of %s only if it has a version', (image, steps) => {
    expect(
      stepsOfKinds(firstRound({ services: { web: { ...onHosts('a'), image, build: {} } } }), 'list_built_images'),
    ).toEqual(steps);
  });
});

describe('the files of a changed mount', () => {
  const listings = (sample: Sample) => stepsOfKinds(prepare(derived(sample)), 'list_contents', 'list_local_contents');

  test('are compared by name with a copy, without the parts that other mounts cover', () => {
    const sample = {
      ...asData,
      services: { db: mounting('./data:/file', '/srv/x:/file/x') },
      running: running({ mounts: { '/file': `${data}/data`, '/file/x': '/srv/x' } }),
    };
    expect(listings(withRoles(sample, { './data': 'copy' }, 'tracked'))).toEqual([
      `list_contents a portolan names 10001 ${data}/data x`,
      'list_local_contents - 10001 /home/me/shop/data x',
    ]);
  });

  test('are compared by fingerprint with another directory', () => {
    const former = '/old/portolan-data/shop/data';
    expect(listings(withRoles({ services, running: running({ mounts: { '/file': former } }) }, {}, 'absent'))).toEqual(
      [former, `${data}/data`].map((path) => `list_contents a portolan fingerprint 10001 ${path}`),
    );
  });
});

test.each([
  [1, ['measure_volumes a']],
  [0, []],
])('an anonymous volume is measured only after a crash (exit code %i)', (exitCode, steps) => {
  const containers = running({ mounts: { ...db.mounts, '/state': anonymous }, status: 'exited', exitCode });
  expect(
    stepsOfKinds(
      prepare({
        services: { db: { ...onHosts('a'), ...serverWithVolume } },
        running: containers,
        imageVolumes: ['/state'],
      }),
      'measure_volumes',
    ),
  ).toEqual(steps);
});

test('Compose compares each existing service, but not together with its dependency', () => {
  const sample = derived({
    services: { db: {}, web: dependingOn('db'), cache: {}, added: {} },
    running: { a: [db, web, { name: 'shop-cache-1' }] },
  });
  const { steps } = plan(sample, planDerivation);
  expect(steps[0]).toMatch(/^set_additions a \S+ db web cache added$/);
  expect(stepsOfKinds(steps, 'check_external', 'dry_run')).toEqual([
    'check_external a added',
    'dry_run a db cache',
    'dry_run a web',
  ]);
});

test.each(['volumes', 'networks'])('external %s are checked before a first deployment', (section) => {
  const checksWith = (external: boolean) =>
    stepsOfKinds(
      prepare({ services: { web: onHosts('a') }, topLevel: { [section]: { own: {}, shared: { external } } } }),
      'check_external',
    );
  expect([checksWith(true), checksWith(false)]).toEqual([['check_external a web'], []]);
});

test('a volume is measured before a rollout to a further host, also beside other mounts', () => {
  const sample = {
    services: { db: { ...serverWithVolume, tmpfs: '/tmp' } },
    running: { a: [db] },
    rollout: 'db b',
    sections: { 'volumes a': 'shop_data' },
  };
  expect(stepsOfKinds(prepare(sample), 'measure_volumes')).toEqual(['measure_volumes a']);
});

test('the digest of a copy omits the data within it, so that local data replaces no container', () => {
  const sample = derived(
    withRoles(
      { services: { db: mounting('./data:/file:ro', './data/x:/x:ro') } },
      { './data/x': 'data' },
      'tracked',
      'untracked',
    ),
  );
  expect(firstRound(sample)[0]).toBe('inspect_path - 0 /home/me/shop/data x');
  expect(stepsOfKinds(prepare(sample), 'describe_file')).toEqual(['describe_file - 0 /home/me/shop/data 64 10000 x']);
});

test('the networks of a host are listed for a service with an external one', () => {
  const sample = {
    services: { web: { networks: { default: null, lan: null } } },
    topLevel: { networks: { lan: { external: true } } },
  };
  expect(prepare(derived(sample))).toContain('list_networks a');
});

test('the verification compares the containers of a file with the block x-portolan', () => {
  expect(plan(derived({ services: { web: {} }, running: { a: [web] } }), planVerificationPreparation).steps).toContain(
    'dry_run a web',
  );
});
