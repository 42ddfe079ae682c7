// Tests the options of a service definition, and the properties by which the reconciler treats a service.
import { describe, expect, test } from 'vitest';
import type { ValueOrigin } from '../../../../../../src/host/registrator/container/value-origin.ts';
import type { Mapping } from '../../../../../../src/host/registrator/index.ts';
import { inCompose, mapSetup, type Setup, web } from '../support.ts';

describe('weights, tag override and token', () => {
  const invalid = (key: string, value: string, min: number): string =>
    `label SERVICE_WEIGHTS_${key}: "${value}" is not a weight from ${min} to 65535; ignored`;
  const unknownToken =
    "label SERVICE_TOKEN: no token has this name; add it to registrator.tokens in the agent's configuration (the label must contain the token's name, not the token)";
  test.each<[Record<string, string>, object, warning?: string]>([
    [{ SERVICE_WEIGHTS_PASSING: '65535' }, { weights: { Passing: 65_535, Warning: 1 } }],
    [{ SERVICE_WEIGHTS_WARNING: '0' }, { weights: { Passing: 1, Warning: 0 } }],
    [{ SERVICE_WEIGHTS_PASSING: '1', SERVICE_WEIGHTS_WARNING: '7' }, { weights: { Passing: 1, Warning: 7 } }],
    [{ SERVICE_WEIGHTS_PASSING: '0' }, {}, invalid('PASSING', '0', 1)],
    [{ SERVICE_WEIGHTS_PASSING: '65536' }, {}, invalid('PASSING', '65536', 1)],
    [{ SERVICE_WEIGHTS_WARNING: '1.5' }, {}, invalid('WARNING', '1.5', 0)],
    [{ SERVICE_WEIGHTS_PASSING: '', SERVICE_TOKEN: '', SERVICE_ENABLE_TAG_OVERRIDE: 'false' }, {}],
    [{ SERVICE_ENABLE_TAG_OVERRIDE: 'true' }, { enableTagOverride: true }],
    [{ SERVICE_TOKEN: 'shop' }, { token: 'secret' }],
    [{ SERVICE_TOKEN: 'secret' }, {}, unknownToken],
    [{ SERVICE_TOKEN: 'constructor' }, {}, unknownToken],
  ])('%j gives %j', (labels, expected, warning) => {
    const { services, warnings } = mapSetup({ ...web, labels, options: { tokens: { shop: 'secret' } } });
    const { weights, enableTagOverride, token } = services[0]!.definition;
    expect([{ weights, enableTagOverride, token }, warnings]).toEqual([
      expected,
      warning === undefined ? [] : [warning],
    ]);
  });
});

describe('the comparison with another registrator knows which values come from labels', () => {
  const defaults = { hasDefaultId: true, nameFromImage: 'one', hasOwnPort: true, hasOwnAddress: true };
  test.each<[string, Setup, Partial<Mapping['services'][number]>]>([
    ['a published UDP port', { publish: { '53/udp': ['53'] } }, {}],
    ['an exposed port on the host network', { mode: 'host', expose: ['80'] }, {}],
    ['SERVICE_ID', { ...web, labels: { SERVICE_ID: 'a' } }, { hasDefaultId: false }],
    ['SERVICE_NAME', { ...web, labels: { SERVICE_NAME: 'a' } }, { nameFromImage: undefined }],
    ['an alias', { ...web, labels: { SERVICE_ALIAS: 'a' } }, { hasDefaultId: false, nameFromImage: undefined }],
    ['no port', { labels: { SERVICE_REGISTER: 'true' } }, { hasOwnPort: false }],
    ['SERVICE_PORT', { mode: 'host', labels: { SERVICE_PORT: '80' } }, { hasOwnPort: false }],
    ['SERVICE_PORT for a published port', { owner: web, labels: { SERVICE_PORT: '80' } }, {}],
    ['SERVICE_IP', { ...web, labels: { SERVICE_IP: '10.3.3.3' } }, { hasOwnAddress: false }],
    ['SERVICE_IP with the detected address', { ...web, labels: { SERVICE_IP: '10.99.0.10' } }, {}],
    [
      'SERVICE_IP without a network',
      { mode: 'none', expose: ['80'], labels: { SERVICE_IP: '10.3.3.3' } },
      { hasOwnAddress: false },
    ],
  ])('%s', (_title, setup, difference) => {
    expect(mapSetup(setup).services.at(-1)).toMatchObject({ ...defaults, ...difference });
  });
});

describe('calls by name go straight to the container', () => {
  const mesh = [
    { port: 79, protocol: 'udp', text: '79/udp', publishedPort: 30_079 },
    { port: 80, protocol: 'tcp', text: '80/tcp', publishedPort: 30_080 },
  ];
  test.each<[string, Setup, boolean]>([
    ['for a port on all addresses', web, true],
    ['for a port on its registered address', { publish: { 80: ['10.1.1.1:8080'] } }, true],
    ['not for a port on another address', { publish: { 80: ['10.1.1.1:8080'] }, options: { ip: '10.2.2.2' } }, false],
    ['not for a port on loopback', { publish: { 80: ['127.0.0.1:8080'] }, options: { loopback: true } }, false],
    ['not for another loopback address', { ...web, labels: { SERVICE_IP: '127.0.0.2' } }, false],
    ['not for a port with only IPv6', { publish: { 80: ['[::]:8080'] }, labels: { SERVICE_IP: '10.3.3.3' } }, false],
    ['not for a host name', { ...web, labels: { SERVICE_IP: 'db.example' } }, false],
    ['not for UDP', { publish: { '80/udp': ['8080'] } }, false],
    ["not for the container's own address", { ...web, options: { internal: true } }, false],
    ['not on a rootless engine', { ...web, engine: { isRootless: true } }, false],
    ['not through the routing mesh', { facts: { mesh } }, false],
  ])('%s', (_title, setup, isTranslated) => {
    expect(mapSetup(setup).services.at(-1)!.translation).toEqual(
      isTranslated ? { address: '172.17.0.2', hardwareAddress: 'mac-bridge', port: 80, isPublished: true } : undefined,
    );
  });

  test.each<[Setup, (true | undefined)[]]>([
    [{ publish: { 81: ['8081'] } }, [true, true, undefined]],
    [{ options: { internal: true } }, [undefined, undefined]],
  ])('with %j, the services in the routing mesh are %j', (setup, marks) => {
    expect(mapSetup({ facts: { mesh }, ...setup }).services.map(({ isRoutingMesh }) => isRoutingMesh)).toEqual(marks);
  });
});

describe('the scope of a label', () => {
  const publish = { 80: ['8080'], 81: ['8081'] };
  const options = { naming: 'never', tokens: { shop: 'secret' } } as const;
  const withLabels = (prefix: string, values: Record<string, string>, setup: Setup = { publish }) => {
    const labels = Object.fromEntries(Object.entries(values).map(([key, value]) => [prefix + key, value]));
    return mapSetup({ ...setup, labels: { ...setup.labels, ...labels }, options });
  };
  /** Returns the services of a port as JSON, in which a port-specific label is written like a general one. */
  const servicesOn = (port: number, { services }: Mapping): string =>
    JSON.stringify(
      services.filter((service) => service.port.startsWith(`${port}/`)),
      undefined,
      1,
    ).replaceAll('SERVICE_80_', 'SERVICE_');

  test.each<Record<string, string>>([
    { NAME: 'a,b' },
    { ID: 'a' },
    { ALIAS: 'www' },
    { TAGS: 'a,b' },
    { TEMPLATE_TAGS: '{{.Config.Image}}' },
    { TEAM: 'a', TEMPLATE_META_IMAGE: '{{.Config.Image}}' },
    { WEIGHTS_PASSING: '5', WEIGHTS_WARNING: '2' },
    { TOKEN: 'shop', ENABLE_TAG_OVERRIDE: 'true' },
    { SHARED_NAME: 'true', SEPARATE_VOLUMES: 'true' },
    { IP: '10.3.3.3' },
    { INTERNAL: 'true' },
    { CHECK_HTTP: '/', CHECK_INTERVAL: '3s', CHECK_HEADER_A: 'b', CHECK_2_TTL: '5s' },
  ])('%j for one port acts as the general labels do on that port, and leaves the other port unchanged', (values) => {
    const specific = withLabels('SERVICE_80_', values);
    const plain = withLabels('', {});
    expect(servicesOn(80, specific)).not.toBe(servicesOn(80, plain));
    expect(servicesOn(80, specific)).toBe(servicesOn(80, withLabels('SERVICE_', values)));
    expect(servicesOn(81, specific)).toBe(servicesOn(81, plain));
  });

  const keys = ['NAME', 'ID', 'ALIAS', 'IGNORE', 'PORT', 'CLUSTER_PORTS', 'TEMPLATE_TAGS', 'CHECK_HEALTH_STARTING'];
  test.each<[string, Setup]>([
    ['a Compose service', { ...web, labels: inCompose, health: 'starting' }],
    ['a service without a port', { labels: { SERVICE_REGISTER: 'true' } }],
  ])('for %s, an empty label acts as a missing one', (_title, setup) => {
    const empty = Object.fromEntries(keys.map((key) => [key, '']));
    expect(withLabels('SERVICE_', empty, setup)).toEqual(withLabels('', {}, setup));
  });
});

describe('a service records where its name, address and tags come from', () => {
  const label = (name: string): ValueOrigin => ({ kind: 'label', name });
  const detected = { kind: 'detected' } as const;
  const defaults = { name: detected, address: detected, tags: [] };
  test.each<[Setup, Partial<Mapping['services'][number]['origins']>]>([
    [{}, {}],
    [{ labels: inCompose }, { name: detected }],
    [{ labels: { ...inCompose, SERVICE_CLUSTER_PORTS: '80' } }, { name: detected }],
    [{ labels: { SERVICE_NAME: 'a' } }, { name: label('SERVICE_NAME') }],
    [{ env: ['SERVICE_NAME=a'], options: { naming: 'always' } }, { name: { kind: 'env', name: 'SERVICE_NAME' } }],
    [{ labels: { SERVICE_NAME: 'a', SERVICE_ALIAS: 'www' } }, { name: label('SERVICE_ALIAS') }],
    [{ labels: { SERVICE_IP: '10.3.3.3' } }, { address: label('SERVICE_IP') }],
    [
      {
        labels: { SERVICE_TAGS: 'a', SERVICE_TEMPLATE_TAGS: 'b', team: 'c' },
        options: { tags: 'd', tagsFromLabels: ['team'] },
      },
      { tags: [label('SERVICE_TAGS'), label('SERVICE_TEMPLATE_TAGS'), { kind: 'option' }, detected] },
    ],
  ])('%j gives %j', (setup, difference) => {
    expect(mapSetup({ ...web, ...setup }).services.at(-1)!.origins).toEqual({ ...defaults, ...difference });
  });
});

test('an alias equals its service except for its name, ID, check and ownership metadata', () => {
  const labels = { SERVICE_ALIAS: 'www', SERVICE_TAGS: 'a', SERVICE_TEAM: 'b', SERVICE_WEIGHTS_PASSING: '5' };
  const [main, alias] = mapSetup({ ...web, labels }).services.map(({ definition }) => definition);
  expect(alias).toEqual({
    ...main,
    name: 'www',
    id: 'reghost:w1:80:www',
    checks: [{ id: 'service:reghost:w1:80:www', name: 'Alias of reghost:w1:80', aliasService: 'reghost:w1:80' }],
    meta: { ...main!.meta, 'portolan-port': '80/tcp#www', 'portolan-digest': expect.stringMatching(/^[\da-f]{16}$/) },
  });
});
