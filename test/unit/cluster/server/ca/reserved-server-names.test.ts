import { expect, test } from 'vitest';
import { rejectServerNames } from '../../../../../src/cluster/server/ca/reserved-server-names.ts';

const scope = { domain: 'consul.', datacenters: ['dc1'] };

test.each([
  'server.dc1.consul',
  'Server.DC1.Consul',
  'server.dc1.consul.',
  'server.not-joined-yet.consul',
  '*.dc1.consul',
  's*r.dc1.consul',
  'server.*.consul',
  '*.*.*',
  'node-1.server.dc1.consul',
  '*.server.dc1.consul',
])('a certificate request for the name %s is rejected, because it could match a server’s name', (name) => {
  expect(() => rejectServerNames(['localhost', name], scope)).toThrow('reserved for servers');
});

test.each(['server.dc1.consul\0.example.com', 'a, DNS:server.dc1.consul', 'server.dc1.consul\n', ''])(
  'a certificate request for the malformed name %j is rejected',
  (name) => {
    expect(() => rejectServerNames([name], scope)).toThrow('invalid DNS name');
  },
);

test.each([
  'localhost',
  'client.dc1.consul',
  'server.service.consul',
  'server.node.dc1.consul',
  '*.ingress.consul',
  '*.ingress.dc1.consul',
  'server.example.com',
  '*.example.com',
])('a certificate request for the name %s is allowed', (name) => {
  expect(() => rejectServerNames([name], scope)).not.toThrow();
});

test('server names are reserved under a custom domain, even for a datacenter named "service"', () => {
  const other = { domain: 'sd.Example.com', datacenters: ['service'] };
  expect(() => rejectServerNames(['server.dc1.sd.example.com'], other)).toThrow('reserved for servers');
  expect(() => rejectServerNames(['*.service.sd.example.com'], other)).toThrow('reserved for servers');
  expect(() => rejectServerNames(['*.sd.example.com'], other)).not.toThrow();
});
