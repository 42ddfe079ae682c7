import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { type ClusterSecret, type Config, loadConfig } from '../../../../../src/base/config/index.ts';

const root = join(import.meta.dirname, '../../../../..');
const path = /^CMD \["agent", "-config-file=([^"]+)"/m.exec(readFileSync(join(root, 'Dockerfile'), 'utf8'))![1]!;
const defaults = { path, text: readFileSync(join(root, 'docker/single-server.json'), 'utf8'), format: 'json' } as const;

function load(own: string, secret?: ClusterSecret): Config {
  const files = [defaults, { path: 'own.hcl', text: own, format: 'hcl' } as const];
  return loadConfig({ flags: { 'data-dir': '/data' }, files, secret, host: { hostname: 'box', interfaces: [] } })
    .config;
}

const common = { datacenter: 'dc1', domain: 'consul', gossipKey: 'AAAA', ca: '', join: ['10.0.0.11'] };
const token = { accessor: 'a', secret: 's' };
const member = { nodeName: 'box', addresses: { bind: '0.0.0.0' }, ui: { enabled: true } };

test.each(['', 'server = true', 'bootstrap = true', 'bootstrap_expect = 1'])(
  'with %j, the default command runs a single server on loopback',
  (own) => {
    const server = { enabled: true, bootstrap: true };
    expect(load(own)).toMatchObject({ nodeName: 'portolan', addresses: { bind: '127.0.0.1' }, server });
  },
);

test.each([
  ['server = false', { enabled: false, bootstrapExpect: 0 }],
  ['server = true\nbootstrap_expect = 3', { enabled: true, bootstrapExpect: 3 }],
])('with %j, the default command runs a member of a cluster', (own, server) => {
  expect(load(own)).toMatchObject({ ...member, server: { ...server, bootstrap: false } });
});

test('with a host secret, the default command runs a client', () => {
  const secret = { ...common, kind: 'host', token, nodeName: '' } as const;
  expect(load('', secret)).toMatchObject({ ...member, server: { enabled: false } });
});

test('with a server secret, the default command forms no cluster of its own', () => {
  const tokens = { admin: token, server: token, host: token };
  const secret = { ...common, kind: 'server', tokens, cert: '', key: '', serverCount: 3 } as const;
  expect(load('', secret)).toMatchObject({
    ...member,
    server: { enabled: true, bootstrap: false, bootstrapExpect: 3 },
  });
});
