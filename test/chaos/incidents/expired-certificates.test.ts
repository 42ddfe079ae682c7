import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { TestAuthority } from '../../helpers/certificates.ts';
import { incidentTest } from './support/incident.ts';

const hourMs = 3_600_000;
const options = { config: { verify_outgoing: true }, serverConfig: { bootstrap_expect: 3, verify_incoming_rpc: true } };

incidentTest('servers restart with expired certificates and recover after a reload', options, async (incident) => {
  const { cluster } = incident;
  const authority = await TestAuthority.create();
  const path = (name: string): string => join(cluster.network.directory, `${name}.pem`);
  const install = async (name: string, expiresInMs: number): Promise<void> => {
    const { cert, key } = await authority.issue(name, {
      notBeforeMs: Date.now() - 10 * hourMs,
      notAfterMs: Date.now() + expiresInMs,
    });
    writeFileSync(path(name), cert);
    writeFileSync(path(`${name}-key`), key);
  };
  const files = (name: string) => ({ ca_file: path('ca'), cert_file: path(name), key_file: path(`${name}-key`) });
  writeFileSync(path('ca'), authority.cert);
  await Promise.all([install('server', 10 * hourMs), install('client', 10 * hourMs)]);
  const servers = ['s1', 's2', 's3'].map((name) =>
    cluster.add({ name, kind: 'portolan', server: true, config: files('server') }),
  );
  const server = servers[0]!;
  const client = cluster.add({ name: 'c1', kind: 'portolan', server: false, config: files('client') });
  await incident.start();

  await install('server', hourMs);
  await server.put('/v1/agent/reload');
  incident.faultBegins();
  await incident.expectProblem(server, 'certificate_expiring', /"server" \(cert_file\) expires at/);
  await incident.expectAlert(server, 'PortolanCertificateExpiring');

  await install('server', -hourMs);
  await Promise.all(servers.map((each) => each.kill()));
  for (const each of servers) each.start();
  incident.faultBegins();
  await incident.expectProblem(server, 'certificate_expired', /"server" \(cert_file\) expired at/);
  await incident.expectProblem(client, 'servers_unreachable', /certificate has expired/);
  await incident.expectAlert(server, 'PortolanCertificateInvalid');
  expect(await client.request('GET', '/v1/catalog/services')).toMatchObject({
    status: 500,
    text: expect.stringContaining('expired'),
  });

  await install('server', 10 * hourMs);
  for (const each of servers) await each.put('/v1/agent/reload');
  await incident.expectRecovery();
  await incident.until('a write to succeed', () => client.put<boolean>('/v1/kv/key', 'value').catch(() => false));
});
