/**
 * The changes of a series. Each leaves a working application, so they can follow in any order. One deployment changes
 * several services where it can, because it takes seconds even without a change.
 */
import type { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { broken, type Service } from './application.ts';
import type { Comparison } from './comparison.ts';

export type Change = (series: Comparison, random: SeededRandom) => Promise<void>;

/** Gives a pulled or a built service new code under a new tag. */
async function releaseTag(series: Comparison, service: Service, version = series.newVersion()): Promise<void> {
  service.tag = version;
  if (service.source === undefined) await series.push(service, version);
  else service.source = version;
}

const brokenVersion = (series: Comparison): string => `${series.newVersion()}-${broken}`;

export const firstDeployment: Change = async (series) => {
  const { worker, app, db } = series.services;
  for (const service of [worker, app, db]) await series.push(service);
  await series.deploy('the first version');
};

const newCode: Change = async (series) => {
  const { web, app, db } = series.services;
  web.source = series.newVersion();
  await series.push(app);
  await series.push(db);
  await series.deploy('new source, and moved tags of an application and a store', { prints: ['newer image'] });
};

const newSettings: Change = async (series, random) => {
  const { web, worker, app, reports, db } = series.services;
  [worker, reports, db][random.integer(3)]!.variable = `${series.newVersion()} "$HOME" #`;
  [web, app][random.integer(2)]!.file = series.newVersion();
  await series.deploy('a changed variable and a changed file');
};

const earlierTags: Change = async (series) => {
  const { worker, reports } = series.services;
  const tags = [worker.tag!, reports.tag!] as const;
  for (const service of [worker, reports]) await releaseTag(series, service);
  await series.deploy('new tags of a pulled and a built image');
  [worker.tag, reports.tag] = tags;
  await series.deploy('a return to the earlier tags');
  await series.deploy('the earlier tags again');
};

const missingLogin: Change = async (series) => {
  const { worker, app, db } = series.services;
  worker.variable = series.newVersion();
  await series.push(app);
  await series.push(db);
  const isLoggedOut = true;
  await series.deploy('moved tags without a login', {
    isLoggedOut,
    failure: 'pull',
    prints: ['docker login', '--pull=missing'],
  });
  await series.deploy('--pull=missing without a login', { isLoggedOut, options: ['--pull=missing'] });
  await series.deploy('--pull=always with a login', { options: ['--pull=always'] });
};

const otherCheckout: Change = (series) => series.deploy('another checkout with umask 077', { usesOtherCheckout: true });

const hooks: Change = async (series) => {
  const { web, worker, reports } = series.services;
  web.hooks = ['post_start', 'pre_stop'];
  worker.hooks = ['pre_start'];
  reports.hooks = ['pre_start', 'post_start', 'pre_stop'];
  web.source = series.newVersion();
  for (const service of [worker, reports]) await releaseTag(series, service);
  await series.deploy('a release with hooks');
  web.hooks = ['pre_start'];
  web.variable = worker.variable = series.newVersion();
  await series.deploy('pre_start for a stateless caller of another host', {
    failure: 'refusal',
    prints: ['pre_start'],
  });
};

const brokenFile: Change = async (series) => {
  series.services.app.file = brokenVersion(series);
  await series.deploy('a broken file of a service with data', { failure: 'return', brokenService: 'app' });
};

const brokenSource: Change = async (series) => {
  series.services.web.source = brokenVersion(series);
  await series.deploy('broken source of a stateless service', { failure: 'return', brokenService: 'web' });
};

const requestedRollback: Change = async (series) => {
  series.services.app.failureAction = 'rollback';
  await releaseTag(series, series.services.app, brokenVersion(series));
  await series.deploy('a broken image with failure_action: rollback', { failure: 'return', brokenService: 'app' });
};

const manualReturnOf =
  (name: 'app' | 'reports'): Change =>
  async (series) => {
    const service = series.services[name];
    const working = { ...service };
    await releaseTag(series, service, brokenVersion(series));
    const prints = ['image: sha256:', 'pull_policy: never'];
    await series.deploy(`a broken image of ${name}, which has data`, {
      failure: 'no return',
      brokenService: name,
      prints,
    });
    await series.deploy(`the printed lines in ${name}`, { pinnedService: name });
    service.tag = working.tag!;
    await series.deploy(`the previous tag of ${name} with --no-build`, { options: ['--no-build'] });
    // The source has stayed broken until now, so that an unwanted build would have failed the return.
    series.services[name] = working;
    series.keepEdits();
  };

/** It belongs at the end of a series, because its services would make each later deployment slower. */
export const pullPolicies: Change = async (series, random) => {
  const pick = (...all: readonly string[]): string => all[random.integer(all.length)]!;
  const add = (kind: string, pullPolicy: string, keys: Partial<Service>): Service => {
    const [name, hosts] = [`${kind}_${pullPolicy}`, [pick(...series.services.web.hosts)]];
    return (series.services[name] = { hosts, image: `${series.repository}/${name}`, pullPolicy, ...keys });
  };
  const tag = 'main';
  const never = add('pulled', 'never', { tag });
  const services = [
    never,
    add('untagged', 'missing', {}),
    ...['always', 'if_not_present', pick('daily', 'weekly'), 'every_1s'].map((each) => add('pulled', each, { tag })),
    ...['always', 'missing', 'never', 'build'].map((each) => add('built', each, { tag, source: 'v0' })),
  ];
  const renew = async (service: Service): Promise<void> => {
    service.source &&= series.newVersion();
    await series.push(service);
  };
  // The host must get this image once.
  never.pullPolicy = 'missing';
  await Promise.all(services.map(renew));
  await series.deploy('a service for each pull_policy');
  never.pullPolicy = 'never';
  await Promise.all(services.map(renew));
  await series.deploy('moved tags and new source for each pull_policy');
  for (const service of [series.services.app, series.services['pulled_always']!]) await series.push(service);
  await series.deploy('--build and --pull=never', { options: ['--build', '--pull=never'] });
};

export const allChanges: readonly Change[] = [
  newCode,
  newSettings,
  brokenFile,
  otherCheckout,
  earlierTags,
  missingLogin,
  hooks,
  brokenSource,
  requestedRollback,
  manualReturnOf('app'),
  manualReturnOf('reports'),
];
