import { expect, test } from 'vitest';
import { isSecondaryServer, registratorOptionsOf } from '../../../src/agent/component-options.ts';
import {
  changedSettings,
  type Config,
  debugConfigSliced,
  effectiveConfig,
  loadConfig,
  type LoadedConfig,
} from '../../../src/base/config/index.ts';
import { runSync } from '../../../src/base/lib/index.ts';

const known = { nodeId: 'i', advertise: '10.0.0.5', advertiseWan: '10.0.0.5', tagged: {} };

function loadAll(text: string): LoadedConfig {
  const files = [{ path: 'a.hcl', text, format: 'hcl' }] as const;
  return loadConfig({ flags: { dev: true }, files, host: { hostname: 'box', interfaces: [] } });
}

const load = (text: string): Config => loadAll(text).config;

test('the ACL tokens for containers are passed to the registrator and are hidden from the reported configuration', () => {
  const config = load('registrator { tokens { shop = "sesame" } }');
  const host = { hostname: 'box', hostAddress: () => expect.fail(), ownContainerIds: [] };
  expect(registratorOptionsOf(config, host).tokens).toEqual({ shop: 'sesame' });
  expect(JSON.stringify([config.registrator, runSync(debugConfigSliced(config, known))])).not.toContain('sesame');
});

test('after a reload, DebugConfig shows the reloaded settings but not those that need a restart', () => {
  const text = (at: number): string => `
    service { name = "s${at}" }
    node_meta { at = "${at}" }
    dns_config { node_ttl = "${at}s" }
    log_level = "${at === 1 ? 'info' : 'warn'}"
    ports { http = ${9500 + at} }
    limits { http_max_conns_per_client = ${100 + at} rpc_max_conns_per_client = ${100 + at} }`;
  expect(runSync(debugConfigSliced(effectiveConfig(load(text(1)), load(text(2))), known))).toMatchObject({
    Services: [{ Name: 's2' }],
    NodeMeta: { at: '2' },
    DNSNodeTTL: '2s',
    Logging: { LogLevel: 'warn' },
    HTTPPort: 9501,
    HTTPMaxConnsPerClient: 102,
    RPCMaxConnsPerClient: 101,
  });
});

test.each([
  'cache { entry_fetch_max_burst = 9 }',
  'performance { service_view = false remember_answers = false resident_check_shell = true }',
  'limits { rpc_rate = 5 rpc_max_burst = 9 https_handshake_timeout = "9s" }',
  'ca_file = "a" ca_path = "b" cert_file = "c" key_file = "d"',
  'translate_wan_addrs = true',
])('a change to %s takes effect on reload and needs no restart', (text) => {
  const [first, next] = [loadAll(''), loadAll(text)];
  expect(changedSettings(first.restartSettings, next.restartSettings)).toEqual([]);
  expect(effectiveConfig(first.config, next.config)).toEqual(next.config);
});

test.each([
  ['default_query_time', '"9s"'],
  ['max_query_time', '"9s"'],
  ['domain', '"example"'],
  ['alt_domain', '"example"'],
  ['ui', 'false'],
  ['ui_dir', '"/ui"'],
  ['ui_content_path', '"/other/"'],
])('a change of %s needs a restart', (key, value) => {
  const [first, next] = [loadAll(''), loadAll(`${key} = ${value}`)];
  expect(changedSettings(first.restartSettings, next.restartSettings)).toEqual([key]);
  expect(effectiveConfig(first.config, next.config)).toEqual(first.config);
});

test('only a server outside the primary datacenter counts as a secondary server', () => {
  expect(isSecondaryServer(load('primary_datacenter = "other"'))).toBe(true);
  expect(isSecondaryServer(load('primary_datacenter = "other" server = false'))).toBe(false);
  expect(isSecondaryServer(load(''))).toBe(false);
});
