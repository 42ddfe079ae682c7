import { expect, test } from 'vitest';
import { serverNameWarnings } from '../../../../src/agent/security/server-name.ts';
import type { Config } from '../../../../src/base/config/index.ts';
import { TestAuthority } from '../../../helpers/certificates.ts';

const serverIn = (datacenter: string) =>
  ({
    datacenter,
    server: { enabled: true },
    tls: { verifyServerHostname: true },
    dns: { domain: 'consul.' },
  }) as Config;

test('a server certificate for another datacenter causes a warning with the command that creates a correct one', async () => {
  const { cert } = await (await TestAuthority.create()).issue('server.main.consul');
  expect(serverNameWarnings(serverIn('main'), cert)).toEqual([]);
  expect(serverNameWarnings(serverIn('branch'), cert).join()).toContain('tls cert create -server -dc=branch');
});
