// Tests which environment variables become metadata.
import { expect, test } from 'vitest';
import { definitionOf, informationOf, mapSetup, type Setup, web } from '../support.ts';

const env = ['SERVICE_REGION=eu', 'SERVICE_SHARD_KEY=b', 'SERVICE_URL=amqp://u:p@queue', 'SERVICE_TEMPLATE_META_N=x'];
const userMetaOf = (setup: Setup) =>
  Object.fromEntries(
    Object.entries(definitionOf({ ...web, env, ...setup }).meta!).filter(
      ([key]) => !/^(?:portolan|external)-/.test(key),
    ),
  );

test.each<[string, Setup, Record<string, string>]>([
  ['none by default', {}, {}],
  [
    'those that the label lists',
    { labels: { SERVICE_PUBLISH_ENV: 'SERVICE_REGION, SERVICE_SHARD_KEY' } },
    { region: 'eu', shard_key: 'b' },
  ],
  ['none that a variable lists', { env: [...env, 'SERVICE_PUBLISH_ENV=SERVICE_REGION'] }, {}],
  [
    'those that the agent names, unless the value is a secret',
    { options: { publishEnv: ['SERVICE_SHARD_KEY', 'SERVICE_URL'] } },
    { shard_key: 'b' },
  ],
  ['those that match a pattern and are no secrets', { options: { publishEnv: ['*'] } }, { region: 'eu', n: 'x' }],
  [
    'a label, although a variable has a narrower scope',
    { env: ['SERVICE_80_REGION=eu'], labels: { SERVICE_REGION: 'us' } },
    { region: 'us' },
  ],
])('the metadata has %s', (_title, setup, meta) => {
  expect(userMetaOf(setup)).toEqual(meta);
});

test('variables still set the name, the tags and the checks', () => {
  expect(definitionOf({ ...web, env: ['SERVICE_NAME=a', 'SERVICE_TAGS=b', 'SERVICE_CHECK_TCP=true'] })).toMatchObject({
    name: 'a',
    tags: ['b'],
    checks: [{ tcp: '10.99.0.10:8080' }],
  });
});

test('a misspelled setting still causes a warning', () => {
  expect(mapSetup({ ...web, env: ['SERVICE_NAEM=x'] }).warnings).toEqual([
    'env SERVICE_NAEM is ignored; did you mean SERVICE_NAME?',
  ]);
});

test('a note names the withheld variables without their values, and is no warning', () => {
  const mapping = mapSetup({
    ...web,
    env: ['SERVICE_REGION=eu', 'SERVICE_80_ZONE=a', 'SERVICE_TEAM=x'],
    labels: { SERVICE_TEAM: 'y' },
  });
  expect([mapping.warnings, informationOf(mapping)]).toEqual([
    [],
    [expect.stringMatching(/^not published as metadata: env SERVICE_REGION, SERVICE_80_ZONE; .*SERVICE_PUBLISH_ENV/)],
  ]);
});
