import { expect, test } from 'vitest';
import { exampleHint, findProgram, usageHint } from '../../../../src/agent/startup/usage-hint.ts';
import { type Config, loadConfig } from '../../../../src/base/config/index.ts';

function loadSettings(settings: object): Config {
  const files = [{ path: 'c.json', text: JSON.stringify(settings), format: 'json' }] as const;
  const host = { hostname: 'box', interfaces: [] };
  return loadConfig({ flags: { dev: true }, files, host }).config;
}

const hintFor = (settings: object, ...http: string[]): string | undefined =>
  usageHint(loadSettings(settings), { program: 'portolan', http, dns: [] });

test.each<[string, object, string[], string | undefined]>([
  ['the defaults', {}, ['127.0.0.1:8500'], 'http://127.0.0.1:8500/ui/ or portolan ps'],
  ['the UI disabled', { ui: false }, ['127.0.0.1:8500'], 'portolan ps'],
  [
    'another port on the wildcard address',
    { client_addr: '0.0.0.0', ports: { http: 18500 } },
    ['0.0.0.0:18500'],
    'http://127.0.0.1:18500/ui/ or portolan ps -http-addr=127.0.0.1:18500',
  ],
  ['the wildcard address', { client_addr: '0.0.0.0' }, ['0.0.0.0:8500'], 'http://127.0.0.1:8500/ui/ or portolan ps'],
  [
    'the IPv6 wildcard address and another UI path',
    { client_addr: '::', ui_content_path: 'look' },
    ['[::]:8500'],
    "http://[::1]:8500/look/ or portolan ps -http-addr='[::1]:8500'",
  ],
  [
    'only a Unix socket',
    { addresses: { http: 'unix:///run/p.sock' } },
    ['/run/p.sock'],
    'portolan ps -http-addr=unix:///run/p.sock',
  ],
  ['no HTTP listener', { ports: { http: -1 } }, [], undefined],
])('the usage hint is correct with %s', (_, settings, served, expected) => {
  expect(hintFor(settings, ...served)).toBe(expected === undefined ? undefined : `    View services: ${expected}`);
});

test.each([
  ['/clone/dist/portolan.js', '/clone', 'node dist/portolan.js'],
  ['/my clone/dist/portolan.js', '/tmp', "node '/my clone/dist/portolan.js'"],
  ['/usr/local/bin/portolan', '/clone', 'portolan'],
  ['/usr/local/lib/portolan/portolan.cjs', '/', 'portolan'],
])('an agent that was started as %s in %s suggests the command %s', (script, directory, expected) => {
  expect(findProgram(script, directory)).toBe(expected);
});

test.each<[string, object, string[], string[], string]>([
  ['DNS on IPv6', {}, ['[::]:8500'], ['[::]:53'], "setServers(['[::1]:53']); dns.resolve('demo.service.consul',"],
  ['no HTTP listener', { ports: { http: -1 } }, [], ['127.0.0.1:8600'], "setServers(['127.0.0.1:8600'])"],
  ['no DNS listener', {}, ['127.0.0.1:1'], [], 'node dist/portolan.js ps -http-addr=127.0.0.1:1 demo'],
  ['no listener', { ports: { http: -1 } }, [], [], 'fail and recover: http://127.0.0.1:2/'],
])("the example's hint ends with a step that works with %s", (_, settings, http, dns, expected) => {
  const example = { name: 'demo', path: 'demo.hcl', url: 'http://127.0.0.1:2/' };
  const hint = exampleHint(loadSettings(settings), { program: 'node dist/portolan.js', http, dns }, example);
  expect(hint.split('\n').at(-1)).toContain(expected);
});
