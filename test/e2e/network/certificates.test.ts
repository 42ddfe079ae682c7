import { execFile, spawnSync } from 'node:child_process';
import { generateKeyPairSync, X509Certificate } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { makeCertificate } from '../../../src/base/codec/index.ts';
import { bundle } from '../../helpers/agents/bundle.ts';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { portolan } from '../commands/command-process.ts';

const hasOpenssl = spawnSync('openssl', ['version']).status === 0;
let agent: TestAgent;

beforeAll(async () => {
  agent = await TestAgent.start({ mode: 'dev' });
});
afterAll(() => agent?.close());

const run = (file: string, ...args: string[]) => promisify(execFile)(file, args, { cwd: agent.directory });
const tls = (...args: string[]) => run(process.execPath, bundle, 'tls', ...args);
const read = (name: string): string => readFileSync(join(agent.directory, name), 'utf8');

/** Creates `NAME.pem` and `NAME.key` with OpenSSL, whose key identifiers differ from those of Consul and Portolan. */
async function createOpensslCa(name: string, type: 'ec' | 'ed25519'): Promise<void> {
  const { privateKey } = type === 'ec' ? generateKeyPairSync(type, { namedCurve: 'P-256' }) : generateKeyPairSync(type);
  writeFileSync(join(agent.directory, `${name}.key`), privateKey.export({ type: 'pkcs8', format: 'pem' }));
  const config =
    '[req]\ndistinguished_name=dn\n[dn]\n[ca]\nbasicConstraints=critical,CA:TRUE\nsubjectKeyIdentifier=01:02:03:04\n';
  writeFileSync(join(agent.directory, `${name}.cnf`), config);
  const options = ['-config', `${name}.cnf`, '-extensions', 'ca', '-subj', `/CN=${name}`, '-days', '30'];
  await run('openssl', 'req', '-x509', '-new', ...options, '-key', `${name}.key`, '-out', `${name}.pem`);
}

test('the common name of a leaf certificate has at most 64 characters', async () => {
  const name = 's'.repeat(60);
  const { CertPEM } = (await agent.get(`/v1/agent/connect/ca/leaf/${name}`)).json as { CertPEM: string };
  const { subject, subjectAltName } = new X509Certificate(CertPEM);
  expect(subject).toMatch(/^CN=s{36}\.svc\.default\.\w{8}\.consul$/);
  expect(subjectAltName).toContain(`/svc/${name}`);
});

test.runIf(hasOpenssl)("SigningKeyID is the root's subject key identifier", async () => {
  await createOpensslCa('root', 'ec');
  const Config = { PrivateKey: read('root.key'), RootCert: read('root.pem') };
  expect((await agent.put('/v1/connect/ca/configuration', { Provider: 'consul', Config })).status).toBe(200);
  const { Roots } = (await agent.get('/v1/connect/ca/roots')).json as { Roots: { Active: boolean }[] };
  expect(Roots.find(({ Active }) => Active)).toMatchObject({ SigningKeyID: '01:02:03:04' });
});

test('a mesh root that expires within 30 days is reported until it is replaced', async () => {
  const setRoot = async (Config: object): Promise<void> =>
    expect((await agent.put('/v1/connect/ca/configuration', { Provider: 'consul', Config })).status).toBe(200);
  const problems = async (): Promise<string> => (await agent.get('/v1/agent/problems')).text;
  const key = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey;
  const validity = { notBeforeMs: Date.now() - 3_600_000, notAfterMs: Date.now() + 20 * 86_400_000 };
  const RootCert = await makeCertificate({
    ...validity,
    serial: 1n,
    commonName: 'short',
    publicKey: key,
    signingKey: key,
    isAuthority: true,
  });
  await setRoot({ PrivateKey: key.export({ type: 'pkcs8', format: 'pem' }), RootCert, LeafCertTTL: '48h' });
  await expect.poll(problems).toMatch(/certificate_expiring[^]*short[^]*connect ca rotate/);
  expect(await portolan(agent, 'connect', 'ca', 'rotate').result()).toMatchObject({ code: 0, stderr: '' });
  await expect.poll(problems).not.toContain('certificate_expiring');
  expect((await agent.get('/v1/connect/ca/configuration')).json).toMatchObject({ Config: { LeafCertTTL: '48h' } });
});

test('tls cert create accepts IPv6 addresses that end in dotted IPv4 notation', async () => {
  await tls('ca', 'create');
  const addresses = ['64:ff9b::10.1.2.3', '::ffff:10.1.2.4', '::10.1.2.5', '1:2:3:4:5:6:10.1.2.6'];
  await tls('cert', 'create', '-cli', ...addresses.map((address) => `-additional-ipaddress=${address}`));
  const { subjectAltName } = new X509Certificate(read('dc1-cli-consul-0.pem'));
  expect(subjectAltName?.match(/(?<=IP Address:)[^,]+/g)).toEqual([
    '64:FF9B:0:0:0:0:A01:203',
    '10.1.2.4',
    '0:0:0:0:0:0:A01:205',
    '1:2:3:4:5:6:A01:206',
  ]);
});

test.runIf(hasOpenssl)(
  "tls cert create rejects another CA's key and an unsupported key type without a stack trace",
  async () => {
    await Promise.all([createOpensslCa('a', 'ec'), createOpensslCa('b', 'ec'), createOpensslCa('ed', 'ed25519')]);
    const errorOf = (ca: string, key: string): Promise<string> =>
      tls('cert', 'create', '-client', `-ca=${ca}.pem`, `-key=${key}.key`).then(
        () => '',
        (error: { stderr: string }) => error.stderr,
      );
    expect.soft(await errorOf('a', 'b')).toContain('does not belong to the CA');
    expect(await errorOf('ed', 'ed')).toMatch(/^[^\n]*must be RSA, or ECDSA[^\n]*\n$/);
  },
);
