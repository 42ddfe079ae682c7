import { expect, test } from 'vitest';
import { createOutgoingRpc, rpcTlsLimits } from '../../../../src/agent/cluster/outgoing-rpc.ts';
import { type Config, loadConfig } from '../../../../src/base/config/index.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

const defaults = loadConfig({ flags: { dev: true }, files: [], host: { hostname: 'box', interfaces: [] } }).config;
const withTls = (tls: Partial<Config['tls']>): Config => ({ ...defaults, tls: { ...defaults.tls, ...tls } });
const autoEncrypt = (verifyServerHostname: boolean) => ({
  verifyServerHostname,
  beforeConnecting: async () => undefined,
});

test.each([
  ['verify_outgoing', { verifyOutgoing: true }, undefined, null],
  ['verify_server_hostname', { verifyOutgoing: true, verifyServerHostname: true }, undefined, 'server.dc2.consul'],
  ['auto_encrypt', {}, autoEncrypt(false), null],
  ['auto_encrypt from servers that require names', {}, autoEncrypt(true), 'server.dc2.consul'],
])("with %s, a connection verifies the server's certificate", async (_, settings, auto, serverName) => {
  const stream = { write: () => true, destroy: () => undefined };
  const tls = {
    certificate: '',
    connect: (_stream: unknown, options: object) => Promise.reject(Object.assign(new Error('handshake'), { options })),
  };
  const deps = { clock: new VirtualClock(), streams: { connect: async () => stream }, tls };
  const { dial } = createOutgoingRpc(withTls(settings), deps as never, auto);
  const server = { address: '192.0.2.1', port: 8300, datacenter: 'dc2' };
  await expect(dial(server as never, 0)).rejects.toMatchObject({ options: { verify: true, serverName } });
});

test('the minimum TLS version is passed on', () => {
  expect(rpcTlsLimits(defaults)).toEqual({ minVersion: 'TLSv1.2' });
});
