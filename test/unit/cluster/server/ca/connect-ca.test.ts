import { generateKeyPairSync, type KeyObject, X509Certificate } from 'node:crypto';
import { beforeEach, describe, expect, test } from 'vitest';
import { makeCertificate, makeCertificateRequest } from '../../../../../src/base/codec/index.ts';
import { LeafCertificateCache } from '../../../../../src/http/endpoints/agent/leaf-certificate-cache.ts';
import type { Logger } from '../../../../../src/base/interfaces/index.ts';
import { requireUsableCaSettings } from '../../../../../src/cluster/server/index.ts';
import { uncached } from '../../../../helpers/uncached.ts';
import { noopLogger, type SingleServer, singleServer } from '../../../../helpers/sim/single-server.ts';

let single: SingleServer;
beforeEach(async () => {
  single = singleServer({ connectEnabled: true });
  await single.server.start();
});

const roots = () => single.call('ConnectCA.Roots', {});
const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const pem = (key: KeyObject): string => key.export({ type: 'pkcs8', format: 'pem' });
/** An external root CA, such as a company's. */
const authority = await (async () => {
  const signingKey = generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey;
  const cert = await makeCertificate({
    serial: 2n ** 100n,
    commonName: 'Example Root',
    notBeforeMs: 0,
    notAfterMs: Date.parse('2049-01-01'),
    publicKey: signingKey,
    signingKey,
    isAuthority: true,
  });
  return { cert, key: pem(signingKey) };
})();
async function sign(uri: string) {
  const CSR = await makeCertificateRequest(privateKey, 'web', { uri });
  return single.call('ConnectCA.Sign', { CSR });
}

test('the first leader creates exactly one root', async () => {
  const { ActiveRootID, TrustDomain, Roots, Index } = await roots();
  expect(Roots).toMatchObject([{ ID: ActiveRootID, Active: true, CreateIndex: Index, ModifyIndex: Index }]);
  const certificate = new X509Certificate(Roots[0]!.RootCert);
  expect(certificate.ca).toBe(true);
  expect(certificate.subjectAltName).toBe(`URI:spiffe://${TrustDomain}`);
  expect(certificate.verify(certificate.publicKey)).toBe(true);
  await single.server.start();
  expect((await roots()).Index).toBe(Index);
});

test('CA and discovery chain calls fail while Connect is disabled', async () => {
  single = singleServer();
  await single.server.start();
  const message = 'Connect must be enabled in order to use this endpoint';
  await expect(roots()).rejects.toThrow(message);
  await expect(single.call('ConnectCA.ConfigurationGet', {})).rejects.toThrow(message);
  await expect(single.call('DiscoveryChain.Get', { Name: 'web' })).rejects.toThrow(message);
});

describe('signing', () => {
  test('signing issues service certificates with unique serial numbers', async () => {
    const { TrustDomain, Roots } = await roots();
    const uri = `spiffe://${TrustDomain}/ns/default/dc/dc1/svc/web`;
    const first = await sign(uri);
    const second = await sign(uri);
    expect(first).toMatchObject({ Service: 'web', ServiceURI: uri, CreateIndex: first.ModifyIndex });
    expect(second.SerialNumber).not.toBe(first.SerialNumber);
    const certificate = new X509Certificate(first.CertPEM);
    expect(certificate.checkIssued(new X509Certificate(Roots[0]!.RootCert))).toBe(true);
    expect(certificate.verify(new X509Certificate(Roots[0]!.RootCert).publicKey)).toBe(true);
    expect(certificate.checkPrivateKey(privateKey)).toBe(true);
    expect(Date.parse(first.ValidBefore) - single.clock.wallMs()).toBe(72 * 3_600_000);
  });

  test.each([
    ['spiffe://other.consul/ns/default/dc/dc1/svc/web', 'from a different trust domain: other.consul'],
    ['spiffe://TRUST/ns/default/dc/dc2/svc/web', 'from a different datacenter: dc2'],
    ['spiffe://TRUST', 'must be a service ID'],
    ['http://x', 'must be a service ID'],
  ])('signing rejects the URI %s', async (uri, message) => {
    const { TrustDomain } = await roots();
    await expect(sign(uri.replace('TRUST', TrustDomain))).rejects.toThrow(message);
  });

  test.each(['', '-----BEGIN CERTIFICATE REQUEST-----\nMA==\n-----END CERTIFICATE REQUEST-----\n'])(
    'signing rejects the malformed CSR %j',
    async (CSR) => {
      await expect(single.call('ConnectCA.Sign', { CSR })).rejects.toThrow('failed to parse CSR');
    },
  );
});

const set = (Provider: string, Config: Readonly<Record<string, unknown>>) =>
  single.call('ConnectCA.ConfigurationSet', {
    Config: { Provider, Config, State: null, ForceWithoutCrossSigning: false },
  });

describe('configuration', () => {
  test('the CA configuration is replaced as a whole, and keeps the cluster ID and the root', async () => {
    const before = await single.call('ConnectCA.ConfigurationGet', {});
    const { ActiveRootID } = await roots();
    await set('consul', { LeafCertTTL: '1h' });
    const after = await single.call('ConnectCA.ConfigurationGet', {});
    expect(after).toMatchObject({ ClusterID: before.ClusterID, CreateIndex: before.CreateIndex });
    expect(after.Config).toEqual({ LeafCertTTL: '1h' });
    expect((await roots()).ActiveRootID).toBe(ActiveRootID);
  });

  test.each([
    ['nope', {}, 'could not initialize provider: unknown CA provider "nope"'],
    ['consul', { LeafCertTTL: '1m' }, 'error configuring provider: leaf cert TTL must be greater or equal than 1h0m0s'],
    ['consul', { LeafCertTTL: '9000h' }, 'error configuring provider: leaf cert TTL must be less than 8760h0m0s'],
    [
      'consul',
      { LeafCertTTL: 'x', RotationPeriod: {}, CSRMaxPerSecond: 'many' },
      'error configuring provider: error decoding config: 3 error(s) decoding:\n\n' +
        "* 'RotationPeriod' expected type 'time.Duration', got unconvertible type 'map[string]interface {}'\n" +
        `* cannot parse 'CSRMaxPerSecond' as float: strconv.ParseFloat: parsing "many": invalid syntax\n` +
        `* error decoding 'LeafCertTTL': time: invalid duration "x"`,
    ],
    [
      'consul',
      { IntermediateCertTTL: '1h' },
      'error configuring provider: Intermediate Cert TTL must be greater or equal than 3h',
    ],
    ['consul', { PrivateKeyType: 'rsa', PrivateKeyBits: 1 }, 'RSA key length must be 2048 or 4096 bits'],
    ['consul', { PrivateKeyType: 'ec', PrivateKeyBits: 5 }, 'EC key length must be one of (224, 256, 384, 521) bits'],
    [
      'consul',
      { PrivateKeyType: 'ec', PrivateKeyBits: Object.create(null) as object },
      "'PrivateKeyBits' expected type 'int', got unconvertible type 'map[string]interface {}'",
    ],
    ['consul', { PrivateKeyType: 'x' }, "private key type must be either 'ec' or 'rsa'"],
    ['consul', { PrivateKey: 'x' }, 'error configuring provider: PrivateKey must be PEM text'],
  ])('the provider %s with %j is rejected', async (provider, config, message) => {
    await expect(set(provider, config)).rejects.toThrow(message);
  });
});

describe('the initial CA settings', () => {
  const begin = async (connectSettings: Readonly<Record<string, unknown>>): Promise<void> => {
    single = singleServer({ connectEnabled: true, connectSettings });
    await single.server.start();
  };
  const leafFor = async () => await sign(`spiffe://${(await roots()).TrustDomain}/ns/default/dc/dc1/svc/web`);

  test('the initial CA settings set the lifetimes and the key type', async () => {
    await begin({ LeafCertTTL: '24h', PrivateKeyType: 'rsa', PrivateKeyBits: 2048 });
    const { Config } = await single.call('ConnectCA.ConfigurationGet', {});
    expect(Config).toMatchObject({ LeafCertTTL: '24h', RotationPeriod: '2160h' });
    expect((await roots()).Roots).toMatchObject([{ PrivateKeyType: 'rsa', PrivateKeyBits: 2048 }]);
    expect(Date.parse((await leafFor()).ValidBefore) - single.clock.wallMs()).toBe(24 * 3_600_000);
  });

  test('the initial CA settings set the cluster ID, which determines the trust domain', async () => {
    const ClusterID = '11111111-2222-3333-4444-555555555555';
    await begin({ ClusterID });
    expect((await roots()).TrustDomain).toBe(`${ClusterID}.consul`);
    expect(() => requireUsableCaSettings({ ClusterID: 'mine' })).toThrow('cluster_id must be a UUID');
  });

  test('the initial CA settings can supply a root, whose key is never returned', async () => {
    const { cert, key } = authority;
    requireUsableCaSettings({ RootCert: cert, PrivateKey: key });
    await begin({ RootCert: cert, PrivateKey: key });
    const [root] = (await roots()).Roots;
    expect(root).toMatchObject({ RootCert: cert, Active: true });
    expect(new X509Certificate((await leafFor()).CertPEM).verify(new X509Certificate(cert).publicKey)).toBe(true);
    expect(JSON.stringify(await single.call('ConnectCA.ConfigurationGet', {}))).not.toContain('PRIVATE');
  });

  test('the initial CA settings are ignored with a warning once the CA exists', async () => {
    const warnings: unknown[] = [];
    const warn = (text: string, fields?: object): void => void warnings.push([text, fields]);
    const logger: Logger = { ...noopLogger, warn, named: () => logger };
    const { store } = single;
    single = singleServer({ connectEnabled: true, connectSettings: { LeafCertTTL: '24h' }, store, logger });
    await single.server.start();
    expect((await single.call('ConnectCA.ConfigurationGet', {})).Config).toMatchObject({ LeafCertTTL: '72h' });
    expect(warnings).toEqual([[expect.stringContaining('connect ca set-config'), { ignored_settings: 'LeafCertTTL' }]]);
  });

  test.each([
    [{ LeafCertTTL: '10m' }, 'leaf cert TTL must be greater or equal than 1h0m0s'],
    [{ RootCert: 'x' }, 'must provide a private key when providing a root cert'],
    [{ RootCert: 'x', PrivateKey: '/etc/ca.key' }, 'PrivateKey must be PEM text, not the name of a file'],
    [{ RootCert: authority.cert, PrivateKey: pem(privateKey) }, 'PrivateKey does not match RootCert'],
  ])('the initial CA setting %j is rejected', (settings, message) => {
    expect(() => requireUsableCaSettings(settings)).toThrow(message);
  });
});

describe('root rotation', () => {
  const hourMs = 3_600_000;
  const webCertificate = async () => {
    const { TrustDomain } = await roots();
    return await sign(`spiffe://${TrustDomain}/ns/default/dc/dc1/svc/web`);
  };
  const chainOf = (pem: string) =>
    (pem.match(/-----BEGIN[^]+?-----END CERTIFICATE-----/g) ?? []).map((part) => new X509Certificate(part));

  test('root rotation cross-signs the new root, so that peers with either root trust new certificates', async () => {
    const before = await roots();
    await set('consul', { PrivateKey: pem(privateKey) });
    expect(JSON.stringify(await single.call('ConnectCA.ConfigurationGet', {}))).not.toContain('PRIVATE');
    const after = await roots();
    expect(after.TrustDomain).toBe(before.TrustDomain);
    expect(new Map(after.Roots.map(({ ID, Active }) => [ID, Active]))).toEqual(
      new Map([
        [before.ActiveRootID, false],
        [after.ActiveRootID, true],
      ]),
    );
    const byId = (id: string) => new X509Certificate(after.Roots.find(({ ID }) => ID === id)!.RootCert);
    const [own, crossed] = chainOf((await webCertificate()).CertPEM);
    expect(own!.verify(byId(after.ActiveRootID).publicKey)).toBe(true);
    expect(byId(after.ActiveRootID).checkPrivateKey(privateKey)).toBe(true);
    expect(own!.checkIssued(crossed!)).toBe(true);
    expect(crossed!.checkIssued(byId(before.ActiveRootID))).toBe(true);
    expect(crossed!.verify(byId(before.ActiveRootID).publicKey)).toBe(true);
  });

  test('after a root rotation, the chain of a new certificate contains nothing that expires before it', async () => {
    await set('consul', { PrivateKey: pem(privateKey) });
    single.clock.jumpWall(72 * hourMs);
    expect(chainOf((await webCertificate()).CertPEM)).toHaveLength(2);
    single.clock.jumpWall(2 * hourMs);
    expect(chainOf((await webCertificate()).CertPEM)).toHaveLength(1);
  });

  test('root rotation accepts an external root', async () => {
    const own = generateKeyPairSync('rsa', { modulusLength: 2048 });
    const RootCert = await makeCertificate({
      serial: 0xffff_ffff_ffff_ffff_ffffn,
      commonName: 'ours',
      notBeforeMs: single.clock.wallMs(),
      notAfterMs: single.clock.wallMs() + 24 * hourMs,
      publicKey: own.publicKey,
      signingKey: own.privateKey,
      isAuthority: true,
    });
    const PrivateKey = own.privateKey.export({ type: 'pkcs8', format: 'pem' });
    await set('consul', { PrivateKey, RootCert });
    const { ActiveRootID, Roots } = await roots();
    expect(Roots.find(({ ID }) => ID === ActiveRootID)).toMatchObject({ RootCert, PrivateKeyType: 'rsa' });
    const [certificate] = chainOf((await webCertificate()).CertPEM);
    expect(certificate!.verify(own.publicKey)).toBe(true);
    await set('consul', { PrivateKey, RootCert, LeafCertTTL: '2h' });
    expect((await roots()).ActiveRootID).toBe(ActiveRootID);
  });

  test('root rotation keeps the old root until its last certificate has expired', async () => {
    await set('consul', { PrivateKey: pem(privateKey), LeafCertTTL: '1h' });
    await single.clock.advance(hourMs);
    expect((await roots()).Roots).toHaveLength(2);
    await single.clock.advance(3 * hourMs);
    expect((await roots()).Roots).toMatchObject([{ Active: true, IntermediateCerts: null }]);
  });
});

test('signing is rate-limited, and an agent whose renewal is rejected for that reason keeps its current certificate', async () => {
  const leaves = new LeafCertificateCache({
    caller: single.server.caller,
    cache: uncached(single.server.caller),
    clock: single.clock,
  });
  const first = await leaves.get('web', { Datacenter: 'dc1' });
  await set('consul', { PrivateKey: pem(privateKey), CSRMaxPerSecond: 1 });
  const { TrustDomain } = await roots();
  const uri = `spiffe://${TrustDomain}/ns/default/dc/dc1/svc/db`;
  await sign(uri);
  await expect(sign(uri)).rejects.toThrow('Rate limit reached, try again later');
  expect(await leaves.get('web', { Datacenter: 'dc1' })).toEqual({ leaf: first.leaf, hit: true });
  await single.clock.advance(1000);
  expect((await leaves.get('web', { Datacenter: 'dc1' })).hit).toBe(false);
});

test('an agent caches a certificate for most of its lifetime', async () => {
  const leaves = new LeafCertificateCache({
    caller: single.server.caller,
    cache: uncached(single.server.caller),
    clock: single.clock,
  });
  const get = (service: string) => leaves.get(service, { Datacenter: 'dc1' });
  const first = await get('web');
  expect(first.hit).toBe(false);
  expect(first.leaf.PrivateKeyPEM).toMatch(/^-----BEGIN EC PRIVATE KEY-----\n/);
  expect(await get('web')).toEqual({ leaf: first.leaf, hit: true });
  expect((await get('db')).hit).toBe(false);
  await single.clock.advance(60 * 3_600_000);
  const next = await get('web');
  expect(next.hit).toBe(false);
  expect(next.leaf.SerialNumber).not.toBe(first.leaf.SerialNumber);
});

describe('a certificate that is not yet valid', () => {
  const dayMs = 24 * 3_600_000;
  /**
   * Creates an agent's certificate cache and returns a function that gets a certificate from it.
   * @param lagMs how far the agent's clock is behind the server's.
   */
  function newAgent(lagMs: number) {
    const { clock, server } = single;
    const leaves = new LeafCertificateCache({
      caller: server.caller,
      cache: uncached(server.caller),
      clock: {
        monotonicMs: () => clock.monotonicMs(),
        wallMs: () => clock.wallMs() - lagMs,
        after: (delayMs, callback) => clock.after(delayMs, callback),
      },
    });
    return () => leaves.get('web', { Datacenter: 'dc1' });
  }

  test('a certificate that is not yet valid is replaced as soon as the clock is corrected', async () => {
    const get = newAgent(0);
    single.clock.jumpWall(dayMs);
    await get();
    single.clock.jumpWall(-dayMs);
    await single.clock.advance(1_000);
    expect(Date.parse((await get()).leaf.ValidAfter)).toBeLessThan(single.clock.wallMs());
    expect((await get()).hit).toBe(true);
  });

  test("a certificate that is not yet valid is replaced only once a minute while the server's clock is ahead", async () => {
    const get = newAgent(dayMs);
    await get();
    await single.clock.advance(59_000);
    expect((await get()).hit).toBe(true);
    await single.clock.advance(1_000);
    expect((await get()).hit).toBe(false);
  });

  test('a certificate that is not yet valid is kept if the clocks differ only a little', async () => {
    const get = newAgent(240_000);
    await get();
    await single.clock.advance(60_000);
    expect((await get()).hit).toBe(true);
  });
});

test('a discovery chain gets the same customization hash for the same overrides, and none without overrides', async () => {
  const get = (more: object) => single.call('DiscoveryChain.Get', { Name: 'web', ...more });
  expect((await get({})).Chain.CustomizationHash).toBe('');
  const custom = (await get({ OverrideProtocol: 'http' })).Chain;
  expect(custom).toMatchObject({ Protocol: 'http' });
  expect(custom.CustomizationHash).toMatch(/^[0-9a-f]{8}$/);
  expect((await get({ OverrideProtocol: 'http' })).Chain.CustomizationHash).toBe(custom.CustomizationHash);
  expect((await get({ OverrideProtocol: 'grpc' })).Chain.CustomizationHash).not.toBe(custom.CustomizationHash);
});
