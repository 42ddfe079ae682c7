import { generateKeyPairSync } from 'node:crypto';
import { beforeEach, describe, expect, test } from 'vitest';
import { makeCertificateRequest } from '../../../../../src/base/codec/index.ts';
import type { IssuedCert } from '../../../../../src/base/model/index.ts';
import { MemoryLog } from '../../../../../src/cluster/server/index.ts';
import { StateStore } from '../../../../../src/cluster/state/index.ts';
import { silentMetrics as metrics } from '../../../../helpers/metrics.ts';
import { certificatesIn, isTrusted } from '../../../../helpers/trust.ts';
import { waitUntil } from '../../../../helpers/wait.ts';
import { type Datacenter, Datacenters } from '../datacenters.ts';

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
/** This time is long enough for one blocking query from a secondary datacenter to the primary to time out. */
const queryTimeoutMs = 330_000;
const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const newKey = () =>
  generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({ type: 'sec1', format: 'pem' });

let all: Datacenters;
let primary: Datacenter;
let branch: Datacenter;
beforeEach(async () => {
  all = new Datacenters();
  primary = all.add('main', { connectEnabled: true });
  await primary.server.start();
  branch = all.add('branch', { connectEnabled: true, primaryDatacenter: 'main' });
});

const rootsOf = async (datacenter: Datacenter) => await datacenter.call('ConnectCA.Roots', {});
const waitForRoot = async (datacenter = branch): Promise<void> => {
  const { ActiveRootID } = await rootsOf(primary);
  await waitUntil('the primary’s root to be replicated', async () => {
    // After a failed or rate-limited attempt, replication waits on the virtual clock, so the test must advance it.
    await all.clock.advance(1_000);
    return (await rootsOf(datacenter)).ActiveRootID === ActiveRootID;
  });
};
const leafOf = async (datacenter: Datacenter): Promise<IssuedCert> => {
  const { TrustDomain } = await rootsOf(datacenter);
  const dc = datacenter === primary ? 'main' : 'branch';
  const CSR = await makeCertificateRequest(privateKey, 'web', {
    uri: `spiffe://${TrustDomain}/ns/default/dc/${dc}/svc/web`,
  });
  return await datacenter.call('ConnectCA.Sign', { CSR });
};
/** Returns whether the datacenter's services currently trust the certificate. */
const trusts = async (datacenter: Datacenter, { CertPEM }: IssuedCert): Promise<boolean> =>
  isTrusted(
    CertPEM,
    (await rootsOf(datacenter)).Roots.map(({ RootCert }) => RootCert),
    all.clock.wallMs(),
  );
const configure = (datacenter: Datacenter, Config: Readonly<Record<string, unknown>>) =>
  datacenter.call('ConnectCA.ConfigurationSet', {
    Config: { Provider: 'consul', Config, State: null, ForceWithoutCrossSigning: false },
  });

test('the primary’s root signs the secondary’s intermediate, and both datacenters trust each other’s service certificates', async () => {
  await branch.server.start();
  await waitForRoot();
  const [theirs, ours] = [await rootsOf(primary), await rootsOf(branch)];
  expect(ours).toMatchObject({ ActiveRootID: theirs.ActiveRootID, TrustDomain: theirs.TrustDomain });
  expect(ours.Roots).toHaveLength(1);
  expect(ours.Roots[0]!.RootCert).toBe(theirs.Roots[0]!.RootCert);
  expect(ours.Roots[0]!.SigningKeyID).not.toBe(theirs.Roots[0]!.SigningKeyID);
  const leaves = [await leafOf(primary), await leafOf(branch)];
  expect(leaves.map(({ CertPEM }) => certificatesIn(CertPEM).length)).toEqual([1, 2]);
  expect(certificatesIn(leaves[1]!.CertPEM)[1]!.toString().trim()).toBe(ours.Roots[0]!.IntermediateCerts![0]!.trim());
  for (const leaf of leaves) {
    for (const datacenter of [primary, branch]) expect(await trusts(datacenter, leaf)).toBe(true);
  }
});

test('while the primary is unreachable, a new secondary has no root and its error names the primary', async () => {
  all.unreachable.add('main');
  await branch.server.start();
  expect(await rootsOf(branch)).toMatchObject({ ActiveRootID: '', Roots: [] });
  await expect(leafOf(branch)).rejects.toThrow(
    'the primary datacenter main has not signed the intermediate CA of branch',
  );
  all.unreachable.clear();
  await waitForRoot();
  expect(await trusts(primary, await leafOf(branch))).toBe(true);
});

test('rotating the primary’s root invalidates no certificate', async () => {
  await branch.server.start();
  await waitForRoot();
  const before = [await leafOf(primary), await leafOf(branch)];
  const oldRoots = (await rootsOf(primary)).Roots.map(({ RootCert }) => RootCert);
  await configure(primary, { LeafCertTTL: '72h', PrivateKey: newKey() });
  await waitForRoot();
  const after = [await leafOf(primary), await leafOf(branch)];
  for (const leaf of [...before, ...after]) {
    for (const datacenter of [primary, branch]) expect(await trusts(datacenter, leaf)).toBe(true);
  }
  // Peers that have only the old root also trust the new certificates.
  for (const { CertPEM } of after) expect(isTrusted(CertPEM, oldRoots, all.clock.wallMs())).toBe(true);
  // A datacenter that joins after the rotation must also receive the old root.
  const late = all.add('late', { connectEnabled: true, primaryDatacenter: 'main' });
  await late.server.start();
  await waitForRoot(late);
  for (const leaf of before) expect(await trusts(late, leaf)).toBe(true);
  // All datacenters prune the old root once its certificates have expired.
  all.clock.jumpWall(7 * dayMs);
  await waitUntil('the old root to be pruned', async () => {
    await all.clock.advance(hourMs);
    return (await rootsOf(branch)).Roots.length === 1 && (await rootsOf(primary)).Roots.length === 1;
  });
});

test('an intermediate that was signed while the clock was ahead is replaced after the clock is corrected', async () => {
  all.clock.jumpWall(dayMs);
  await branch.server.start();
  await waitForRoot();
  const first = (await rootsOf(branch)).Roots[0]!.IntermediateCerts;
  all.clock.jumpWall(-dayMs);
  await all.clock.advance(queryTimeoutMs);
  await waitUntil('the intermediate to be replaced', async () => {
    await all.clock.advance(1_000);
    return (await rootsOf(branch)).Roots[0]!.IntermediateCerts?.[0] !== first?.[0];
  });
  expect(await trusts(primary, await leafOf(branch))).toBe(true);
});

test('the intermediate is renewed after half its lifetime, and a service certificate never expires later than the intermediate', async () => {
  await configure(primary, { IntermediateCertTTL: '100h' });
  await branch.server.start();
  await waitForRoot();
  const first = (await rootsOf(branch)).Roots[0]!.IntermediateCerts;
  all.clock.jumpWall(40 * hourMs);
  await all.clock.advance(queryTimeoutMs);
  const leaf = await leafOf(branch);
  expect((await rootsOf(branch)).Roots[0]!.IntermediateCerts).toEqual(first);
  expect(Date.parse(leaf.ValidBefore) - all.clock.wallMs()).toBeLessThanOrEqual(60 * hourMs);
  all.clock.jumpWall(20 * hourMs);
  await waitUntil('the intermediate to be renewed', async () => {
    await all.clock.advance(queryTimeoutMs);
    return (await rootsOf(branch)).Roots[0]!.IntermediateCerts?.[0] !== first?.[0];
  });
  expect(branch.store.connectCa.snapshot().providers).toHaveLength(1);
  expect(await trusts(primary, await leafOf(branch))).toBe(true);
});

describe('only the primary owns the root', () => {
  test('a secondary rejects a new root and does not sign intermediates', async () => {
    await branch.server.start();
    await waitForRoot();
    await configure(branch, { LeafCertTTL: '24h' });
    expect(Date.parse((await leafOf(branch)).ValidBefore) - all.clock.wallMs()).toBe(dayMs);
    await expect(configure(branch, { PrivateKey: newKey() })).rejects.toThrow(
      'set PrivateKey and RootCert in that datacenter',
    );
    const response = branch.server.rpc.handler('ConnectCA.SignIntermediate', { Datacenter: 'branch', CSR: '' }, {
      signal: new AbortController().signal,
    } as never);
    await expect(response).rejects.toThrow('not the primary datacenter');
  });

  test('a datacenter that switches between primary and secondary still trusts its earlier certificates', async () => {
    const store = new StateStore();
    const log = new MemoryLog({ store, address: '192.0.2.9:8300', clock: all.clock, metrics });
    const settings = { store, log, connectEnabled: true };
    const begin = async (primaryDatacenter: string): Promise<Datacenter> => {
      branch = all.add('branch', { ...settings, primaryDatacenter });
      await branch.server.start();
      return branch;
    };
    const own = await leafOf(await begin('branch'));
    const { ActiveRootID } = await rootsOf(branch);
    branch.server.stop();
    await begin('main');
    await waitForRoot();
    const signed = await leafOf(branch);
    expect(await trusts(branch, own)).toBe(true);
    branch.server.stop();
    await begin('branch');
    expect((await rootsOf(branch)).ActiveRootID).not.toBe(ActiveRootID);
    for (const leaf of [own, signed, await leafOf(branch)]) expect(await trusts(branch, leaf)).toBe(true);
  });
});
