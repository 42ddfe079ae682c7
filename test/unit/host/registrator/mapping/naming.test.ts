// Tests how variables and labels determine names, IDs, tags and metadata.
import { describe, expect, test } from 'vitest';
import { ownershipMetaKeys } from '../../../../../src/base/model/index.ts';
import {
  ownershipOf,
  type RegistratorOptions,
  splitSelector,
  splitSelectorFlag,
  validateRegistratorOptions,
} from '../../../../../src/host/registrator/index.ts';
import { splitTags } from '../../../../../src/host/registrator/mapping/tag-parsing.ts';
import { leftoverContainer } from '../../../../../src/host/registrator/mapping/ownership-metadata.ts';
import { type ContainerSpec, idOf, map, optionsOf } from '../../../../helpers/components/registrator.ts';

const publish = { '80': ['8080'] };
const both = { '80': ['8080'], '443': ['8443'] };
const names = (spec: ContainerSpec, options: Partial<RegistratorOptions> = {}): string[] =>
  map(spec, options).services.map(({ definition }) => definition.name);
const ids = (spec: ContainerSpec, options: Partial<RegistratorOptions> = {}): string[] =>
  map(spec, options).services.map(({ id }) => id);
/** Returns the metadata of the first service without the ownership keys. */
/** Returns the user's metadata as `portolan registrator` builds it, which publishes variables too. */
function meta(spec: ContainerSpec, options: Partial<RegistratorOptions> = {}): Record<string, string> {
  const ownershipKeys = new Set<string>(Object.values(ownershipMetaKeys));
  const all = map(spec, { publishEnv: ['*'], ...options }).services[0]?.definition.meta ?? {};
  return Object.fromEntries(Object.entries(all).filter(([key]) => !ownershipKeys.has(key)));
}

describe('reading the variables', () => {
  test('the SERVICE_ prefix is case-sensitive, and the rest of a variable name is not', () => {
    expect(names({ publish, env: ['SERVICE_Name=a'] })).toEqual(['a']);
    expect(names({ publish, env: ['service_name=a'] })).toEqual(['one']);
  });
  test('environment entries are split at the first =, and entries without = are skipped', () => {
    expect(names({ publish, env: ['SERVICE_NAME=a=b', 'SERVICE_NAME'] })).toEqual(['a=b']);
  });
  test.each(['080', '+80'])('the port number %s in a variable name does not match port 80', (port) => {
    expect(names({ publish, env: [`SERVICE_${port}_NAME=a`] })).toEqual(['one']);
  });
  test('a port-specific variable overrides a general variable in any order', () => {
    expect(names({ publish, env: ['SERVICE_80_NAME=port', 'SERVICE_NAME=general'] })).toEqual(['port']);
    expect(names({ publish, env: ['SERVICE_80_NAME=port'], labels: { SERVICE_NAME: 'general' } })).toEqual(['port']);
  });
  test('a later entry overrides an earlier one, and labels override the environment', () => {
    expect(names({ publish, env: ['SERVICE_NAME=a', 'SERVICE_NAME=b'] })).toEqual(['b']);
    expect(names({ publish, env: ['SERVICE_NAME=a'], labels: { SERVICE_NAME: 'label' } })).toEqual(['label']);
  });
  test('labels that differ only in case resolve deterministically to the upper-case one', () => {
    expect(names({ publish, labels: { SERVICE_Name: 'a', SERVICE_NAME: 'b' } })).toEqual(['b']);
    expect(names({ publish, labels: { SERVICE_NAME: 'b', SERVICE_Name: 'a' } })).toEqual(['b']);
  });
  test('SERVICE_53_NAME applies to tcp and udp alike', () => {
    const spec = { publish: { '53/tcp': ['53'], '53/udp': ['53'] }, env: ['SERVICE_53_NAME=dns'] };
    expect(names(spec)).toEqual(['dns', 'dns']);
  });
  test('an empty SERVICE_NAME counts as unset', () => {
    expect(names({ publish, env: ['SERVICE_NAME='] })).toEqual(['one']);
  });
  test('SERVICE_ID replaces the whole service ID, including the :udp suffix', () => {
    expect(ids({ publish: { '53/udp': ['53'] }, env: ['SERVICE_ID=x'] })).toEqual(['x']);
  });
  test('with two ports, SERVICE_ID applies to the lower port, and the higher port keeps its default ID with a note', () => {
    const mapping = map({ publish: both, env: ['SERVICE_ID=x'] });
    expect(mapping.services.map(({ id }) => id)).toEqual(['x', 'reghost:w1:443']);
    expect(mapping.notes[0]).toContain('SERVICE_443_ID');
  });
  test('SERVICE_<port>_TAGS replaces SERVICE_TAGS for that port', () => {
    const { services } = map({ publish: both, env: ['SERVICE_TAGS=a,b', 'SERVICE_80_TAGS=c'] });
    expect(services.map(({ definition }) => definition.tags)).toEqual([['c'], ['a', 'b']]);
  });
  test.each(['1', 'true', 'false', '0'])('SERVICE_IGNORE=%s skips the port', (value) => {
    const mapping = map({ publish, env: [`SERVICE_IGNORE=${value}`] });
    expect(mapping.services).toEqual([]);
    expect(mapping.skipped[0]?.reason).toBe('ignored by env SERVICE_IGNORE');
    expect(mapping.notes.length).toBe(value === 'false' || value === '0' ? 1 : 0);
  });
  test('an empty SERVICE_IGNORE does not skip the port or become metadata', () => {
    expect(names({ publish, env: ['SERVICE_IGNORE='] })).toEqual(['one']);
    expect(meta({ publish, env: ['SERVICE_IGNORE='] })).toEqual({});
  });
  test('a SERVICE_* variable without a special meaning becomes metadata with a lower-case key, and its value may contain =', () => {
    expect(meta({ publish, env: ['SERVICE_REGION=us2', 'SERVICE_80_Eq=a=b'] })).toEqual({ region: 'us2', eq: 'a=b' });
  });
  test('SERVICE_CHECK_* variables do not become metadata', () => {
    expect(meta({ publish, env: ['SERVICE_CHECK_HTTP=/', 'SERVICE_CHECK_INTERVAL=1s'] })).toEqual({});
  });
});

describe("metadata that exceeds Consul's limits", () => {
  const many = Object.fromEntries(
    Array.from({ length: 80 }, (_, i) => [`SERVICE_K${String(i).padStart(2, '0')}`, 'v']),
  );
  const rows: readonly (readonly [string, ContainerSpec, Record<string, string>])[] = [
    ['key characters outside A-Za-z0-9_-', { labels: { 'SERVICE_FOO.BAR': '1' } }, { foo_bar: '1' }],
    ['empty key', { env: ['SERVICE_=odd'] }, {}],
    ['key longer than 128', { env: [`SERVICE_${'K'.repeat(129)}=1`] }, {}],
    ['value longer than 512', { labels: { SERVICE_LONG: 'é'.repeat(300) } }, { long: 'é'.repeat(256) }],
    ['key starting consul-', { env: ['SERVICE_CONSUL-X=1'] }, {}],
    ['a reserved ownership key', { env: ['SERVICE_PORTOLAN-CONTAINER=1'] }, {}],
  ];
  test.each(rows)(
    "metadata that exceeds Consul's limits is corrected or dropped, and the service is kept: %s",
    (_, spec, expected) => {
      const mapping = map({ publish, ...spec });
      expect(mapping.services).toHaveLength(1);
      expect(mapping.notes).toHaveLength(1);
      expect(meta({ publish, ...spec })).toEqual(expected);
    },
  );
  test('metadata beyond 64 pairs is dropped, and the service is kept', () => {
    const mapping = map({ publish, labels: many });
    expect(Object.keys(mapping.services[0]!.definition.meta!)).toHaveLength(64);
    expect(ownershipOf({ meta: mapping.services[0]!.definition.meta! })?.container).toBe(idOf('w1'));
    expect(mapping.notes[0]).toContain('64 pairs');
  });
});

describe('name and ID', () => {
  const images: readonly (readonly [string, string])[] = [
    ['redis:6', 'redis'],
    ['reg.example.com:5000/team/app:v2', 'app'],
    [`sha256:${'4e16'.repeat(16)}`, 'sha256'],
    ['repo@sha256:abcdef', 'repo'],
  ];
  test.each(images)('the name from the image %s is %s', (image, expected) => {
    expect(names({ publish, image }, { nameFrom: ['image'] })).toEqual([expected]);
  });
  test("a container started from an image ID is named after the image's repository tag", () => {
    const { services } = map({ publish, image: 'sha256:4e16' }, {}, { imageTags: ['team/app:v2'] });
    expect(services[0]?.definition.name).toBe('app');
  });
  test('the service ID has the form <host name>:<container name>:<container port>[:udp]', () => {
    expect(ids({ name: 'web', publish })).toEqual(['reghost:web:80']);
    expect(ids({ name: 'web', publish: { '53/udp': ['53'] } })).toEqual(['reghost:web:53:udp']);
  });
  test('with several ports, SERVICE_NAME gets a port suffix and SERVICE_<port>_NAME does not', () => {
    expect(names({ publish: both, env: ['SERVICE_80_NAME=web', 'SERVICE_NAME=all'] })).toEqual(['web', 'all-443']);
  });
  test('-explicit registers only ports that have a name', () => {
    expect(names({ publish: both, env: ['SERVICE_80_NAME=web'] }, { explicit: true })).toEqual(['web']);
    expect(names({ publish, env: ['SERVICE_NAME=web'] }, { explicit: true })).toEqual(['web']);
    expect(names({ publish }, { explicit: true })).toEqual([]);
  });
});

describe('names and tags that are invalid in DNS', () => {
  test.each([
    ['api.v2.example', 'it contains a dot'],
    ['5"disk', 'it contains the character'],
    ['müller', 'it contains the character "ü"'],
    ['x'.repeat(80), 'it has 80 characters'],
  ])('SERVICE_NAME=%s is registered with a warning', (name, problem) => {
    const mapping = map({ publish, env: [`SERVICE_NAME=${name}`] });
    expect(mapping.services[0]?.definition.name).toBe(name);
    expect(mapping.notes).toEqual([expect.stringContaining(problem)]);
    expect(mapping.notes[0]).toContain('env SERVICE_NAME');
  });
  test('a tag in SERVICE_TAGS that is invalid in DNS is registered with a warning', () => {
    const mapping = map({ publish, env: ['SERVICE_TAGS=blue green,urlprefix-/a b,v1.2,a_b'] });
    expect(mapping.services[0]?.definition.tags).toHaveLength(4);
    expect(mapping.notes).toEqual([
      expect.stringContaining('the tag "blue green" cannot be queried through DNS: it contains whitespace'),
    ]);
  });
});

describe('tags', () => {
  test.each([
    [String.raw`a\,b,c,,d=e,f g`, ['a,b', 'c', 'd=e', 'f g']],
    [String.raw`\,x\,,y`, [',x,', 'y']],
    [String.raw`\\,z`, [String.raw`\,z`]],
    ['blue, green ,, ', ['blue', 'green']],
  ])('the tag list %s is split as expected', (text, expected) => {
    expect(splitTags(text)).toEqual(expected);
  });
  test('tags from SERVICE_TAGS come first, then tags from -tags, then "udp", and each list keeps its written order', () => {
    const { services } = map({ publish: { '53/udp': ['53'] }, env: ['SERVICE_TAGS=b,a'] }, { tags: 'z,y' });
    expect(services[0]?.definition.tags).toEqual(['b', 'a', 'z', 'y', 'udp']);
  });
  test('the value of -tags is rendered as a template', () => {
    const { services } = map({ publish }, { tags: 'x,{{.Name}},{{strSlice .ID 0 12}}' });
    expect(services[0]?.definition.tags).toEqual(['x', '/w1', idOf('w1').slice(0, 12)]);
  });
});

describe('features that gliderlabs/registrator lacks', () => {
  test('portolan.* labels support the same keys as SERVICE_* variables, and parse booleans', () => {
    expect(names({ publish, labels: { 'portolan.name': 'a' } })).toEqual(['a']);
    expect(names({ publish, labels: { 'portolan.80.name': 'p', 'portolan.name': 'a' } })).toEqual(['p']);
    expect(names({ publish, labels: { 'disco.name': 'a' } }, { labelNamespace: 'disco' })).toEqual(['a']);
    for (const value of ['false', '0', 'no', '']) {
      expect(names({ publish, labels: { 'portolan.ignore': value } })).toEqual(['one']);
    }
    expect(names({ publish, labels: { 'portolan.ignore': 'true' } })).toEqual([]);
    const check = map({ publish, labels: { 'portolan.check.http': '/h', 'portolan.check.interval': '5s' } });
    expect(check.services[0]?.definition.checks?.[0]).toMatchObject({
      http: 'http://10.99.0.10:8080/h',
      intervalMs: 5000,
    });
  });
  test('SERVICE_* variables support per-protocol settings, port ranges, multiple service names and aliases', () => {
    const dns = { publish: { '53/tcp': ['53'], '53/udp': ['53'] } };
    expect(names({ ...dns, env: ['SERVICE_53_UDP_NAME=u', 'SERVICE_53_NAME=t'] })).toEqual(['t', 'u']);
    const range = { publish: { '80': ['80'], '10000': ['10000'], '10001': ['10001'] } };
    expect(ids({ ...range, env: ['SERVICE_10000-20000_IGNORE=1'] })).toEqual(['reghost:w1:80']);
    expect(names({ ...range, env: ['SERVICE_10000-20000_IGNORE=1', 'SERVICE_10001_IGNORE='] })).toHaveLength(2);
    expect(names({ publish, env: ['SERVICE_80_NAME=a,b'] })).toEqual(['a', 'b']);
    expect(ids({ publish, env: ['SERVICE_80_NAME=a,b'] })).toEqual(['reghost:w1:80', 'reghost:w1:80:b']);
    const alias = map({ publish, env: ['SERVICE_ALIAS=db', 'SERVICE_CHECK_TCP=1'] }).services;
    expect(alias.map(({ definition }) => definition.name)).toEqual(['one', 'db']);
    expect(alias[1]?.definition.checks).toEqual([
      { id: 'service:reghost:w1:80:db', name: 'Alias of reghost:w1:80', aliasService: 'reghost:w1:80' },
    ]);
  });
  test('the naming policy controls the port suffix', () => {
    const ignored = { publish: both, env: ['SERVICE_443_IGNORE=1'] };
    expect(names(ignored, { naming: 'compatible' })).toEqual(['one-80']);
    expect(names(ignored, { naming: 'when-needed' })).toEqual(['one']);
    expect(names({ publish: both }, { naming: 'never' })).toEqual(['one', 'one']);
    expect(names({ publish }, { naming: 'always' })).toEqual(['one-80']);
  });
  test('the default name can come from Compose, swarm or ECS labels', () => {
    const labels = { 'com.docker.compose.service': 'web', 'com.amazonaws.ecs.container-name': 'ecs' };
    expect(names({ publish, labels })).toEqual(['one']);
    expect(names({ publish, labels }, { nameFrom: ['swarm', 'compose', 'image'] })).toEqual(['web']);
    expect(names({ publish, labels }, { nameFrom: ['ecs'] })).toEqual(['ecs']);
    expect(names({ publish }, { nameFrom: ['compose'] })).toEqual(['one']);
  });
  test('tag and metadata templates work in flags and labels, and an invalid label template is skipped', () => {
    const options = { meta: { zone: '{{mIndex "zone" .Portolan.Host}}' }, hostMeta: { zone: 'z1' }, envAllow: ['A'] };
    const env = [
      'A=1',
      'B=2',
      'SERVICE_TEMPLATE_TAGS={{.Portolan.Env.A}},b{{.Portolan.Env.B}}',
      'SERVICE_TEMPLATE_META_N={{.Portolan.Network}}',
    ];
    const mapping = map({ publish, env }, options);
    expect(mapping.services[0]?.definition.tags).toEqual(['1', 'b']);
    expect(meta({ publish, env }, options)).toEqual({ zone: 'z1', n: 'bridge' });
    const bad = map({ publish, env: ['SERVICE_TEMPLATE_TAGS={{.Nope}}'] });
    expect(bad.services).toHaveLength(1);
    expect(bad.notes[0]).toContain('env SERVICE_TEMPLATE_TAGS');
  });
  test('autoMeta adds container and image metadata', () => {
    expect(meta({ publish, image: 'acme/one:2' }, { autoMeta: true })).toEqual({
      'container-id': idOf('w1').slice(0, 12),
      'container-name': 'w1',
      image: 'acme/one:2',
      'image-tag': '2',
      'engine-host': 'reghost',
    });
  });
  test('labels set the tag override, the weights and a named token', () => {
    const env = [
      'SERVICE_ENABLE_TAG_OVERRIDE=true',
      'SERVICE_WEIGHTS_PASSING=5',
      'SERVICE_WEIGHTS_WARNING=0',
      'SERVICE_TOKEN=web',
    ];
    expect(map({ publish, env }, { tokens: { web: 'secret' } }).services[0]?.definition).toMatchObject({
      enableTagOverride: true,
      weights: { Passing: 5, Warning: 0 },
      token: 'secret',
    });
    const bad = map({ publish, env: ['SERVICE_WEIGHTS_PASSING=0', 'SERVICE_TOKEN=nope'] });
    expect(bad.services[0]?.definition.weights).toBeUndefined();
    expect(bad.notes).toHaveLength(2);
    const odd = map({ publish, env: ['SERVICE_TOKEN=constructor'] });
    expect(odd.services[0]?.definition).not.toHaveProperty('token');
  });
  test('the registrator skips containers that a name or label filter excludes, its own container and the ECS agent', () => {
    const spec = { name: 'web-1', publish, labels: { team: 'a' } };
    expect(names(spec, { include: ['web-*'] })).toHaveLength(1);
    expect(names(spec, { include: ['db-*'] })).toEqual([]);
    expect(names(spec, { exclude: ['*-1'] })).toEqual([]);
    expect(names(spec, { labelSelector: ['team=a', '!hidden'] })).toHaveLength(1);
    expect(names(spec, { labelSelector: ['team=b'] })).toEqual([]);
    expect(names(spec, { ownContainerIds: [idOf('web-1').slice(0, 12)] })).toEqual([]);
    expect(names({ publish, image: 'amazon/amazon-ecs-agent:latest' })).toEqual([]);
  });
});

describe('label selectors', () => {
  const labels = { team: 'a', 'com.example/tier': 'back' };
  const chosen = (term: string): boolean => names({ publish, labels }, { labelSelector: [term] }).length === 1;
  test.each([
    ['team', true],
    ['!team', false],
    ['!hidden', true],
    ['team=a', true],
    ['team==a', true],
    ['team=b', false],
    ['team!=b', true],
    ['team!=a', false],
    ['!team=a', false],
    ['!team=b', true],
    ['hidden!=a', true],
    ['team in (a, b)', true],
    ['team in (b)', false],
    ['team notin (b,c)', true],
    ['hidden notin (b)', true],
    ['com.example/tier=back', true],
  ])('the label selector %s evaluates to %s', (term, expected) => {
    expect(chosen(term)).toBe(expected);
    expect(validateRegistratorOptions(optionsOf({ labelSelector: [term] }))).toEqual([]);
  });
  test.each(['', 'a b', '!a!=b', 'a in b', 'a in (b', '=a'])(
    'the label selector %j is rejected with a list of the valid forms',
    (term) => {
      expect(validateRegistratorOptions(optionsOf({ labelSelector: [term] }))[0]).toContain('key in (a,b)');
    },
  );
  test('a comma separates the terms of a label selector, except inside parentheses or in a label value given as a flag', () => {
    expect(splitSelector('a=1, !b,c in (x,y),d')).toEqual(['a=1', '!b', 'c in (x,y)', 'd']);
    expect(splitSelectorFlag('a=1,b!=2,c in (x,y),!d')).toEqual(['a=1', 'b!=2', 'c in (x,y)', '!d']);
    expect(splitSelectorFlag('a=x,y')).toEqual(['a=x,y']);
  });
  test('the hint for a filtered container names the label to change', () => {
    const { skipped } = map({ publish, labels }, { labelSelector: ['tier in (web,api)'] });
    expect(skipped).toMatchObject([{ hint: 'set the label tier=web', set: [{ name: 'tier', value: 'web' }] }]);
    expect(map({ publish, labels }, { labelSelector: ['!team=a'] }).skipped).toMatchObject([
      { hint: 'remove the label team, or give it another value', set: [] },
    ]);
  });
});

describe('ownership', () => {
  test('the ownership metadata names the engine, container and port, and its digest changes when a check changes', () => {
    const digest = (env: string[]): string => {
      const owner = ownershipOf({ meta: map({ publish, env }).services[0]!.definition.meta! })!;
      expect(owner).toMatchObject({ engine: 'ENGINE', container: idOf('w1'), port: '80/tcp' });
      return owner.digest;
    };
    expect(digest(['SERVICE_CHECK_TCP=1'])).toBe(digest(['SERVICE_CHECK_TCP=1']));
    expect(digest(['SERVICE_CHECK_TCP=1'])).not.toBe(digest(['SERVICE_CHECK_TCP=1', 'SERVICE_CHECK_INTERVAL=3s']));
  });
  test('services left behind by gliderlabs/registrator are recognized by their ID format and host name', () => {
    const rows: readonly (readonly [string, string | undefined])[] = [
      ['reghost:keep:80', 'keep'],
      ['reghost:keep:53:udp', 'keep'],
      ['otherhost:gone:80', undefined],
      ['custom-1', undefined],
      ['reghost:a:80', undefined],
      ['reghost:keep:53:sctp', undefined],
    ];
    for (const [id, container] of rows) expect(leftoverContainer(id, 'reghost')).toBe(container);
  });
});
