import { expect, test } from 'vitest';
import { usageHint } from '../../../../src/agent/startup/usage-hint.ts';
import { loadConfig } from '../../../../src/base/config/index.ts';

const hintFor = (settings: object, ...served: string[]): string | undefined => {
  const files = [{ path: 'c.json', text: JSON.stringify(settings), format: 'json' }] as const;
  const host = { hostname: 'box', interfaces: [] };
  return usageHint(loadConfig({ flags: { dev: true }, files, host }).config, served);
};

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
    'http://[::1]:8500/look/ or portolan ps -http-addr=[::1]:8500',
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
