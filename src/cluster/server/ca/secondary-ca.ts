/**
 * Maintains the Connect CA of a secondary datacenter. It has no root of its own: the primary's root signs its
 * intermediate certificate, so that services in all datacenters trust each other. The leader watches the primary's
 * roots with a blocking query, and renews the intermediate when the root changes or well before it expires.
 */
import { X509Certificate } from 'node:crypto';
import { makeCertificateRequest, signingKeyId } from '../../../base/codec/index.ts';
import type { Logger, Random } from '../../../base/interfaces/index.ts';
import { isIssuedInFuture } from '../../../base/lib/index.ts';
import {
  CallError,
  type CAProviderState,
  type CARoot,
  type CARoots,
  type RaftIndex,
} from '../../../base/model/index.ts';
import type { EndpointDependencies } from '../endpoint-context.ts';
import type { Primary } from '../primary/routing.ts';
import type { Replicator } from '../replication/replicator-runner.ts';
import { isPrunableRoot } from './ca-config.ts';
import { hexPairs, newCaKey, rfc3339 } from './ca-root.ts';

/**
 * The wait time of the blocking query for the primary's roots, in ns. After each response, the leader also checks
 * whether the intermediate certificate is due for renewal.
 */
const waitNs = 300e9;
/** The fraction of its lifetime after which the intermediate is renewed. */
const renewAfter = 0.5;

type Root = Omit<CARoot, keyof RaftIndex>;

export class SecondaryCa implements Replicator {
  readonly name = 'CA roots';
  readonly #endpoint: EndpointDependencies;
  readonly #primary: Primary;
  readonly #random: Random;
  readonly #logger: Logger;

  constructor(
    endpoint: EndpointDependencies,
    { primary, random, logger }: { readonly primary: Primary; readonly random: Random; readonly logger: Logger },
  ) {
    this.#endpoint = endpoint;
    this.#primary = primary;
    this.#random = random;
    this.#logger = logger;
  }

  async replicate(after: number, signal: AbortSignal): Promise<number> {
    const { datacenter: Datacenter, replicationToken: Token } = this.#primary;
    const wait = after === 0 ? {} : { MinQueryIndex: after, MaxQueryTime: waitNs };
    const primaryRoots = await this.#primary.call('ConnectCA.Roots', { Datacenter, Token, ...wait }, signal);
    const active = primaryRoots.Roots.find(({ ID, Active }) => Active && ID === primaryRoots.ActiveRootID);
    if (active === undefined) throw new CallError('the primary datacenter has no CA root yet');
    const signed = this.#isSignedBy(active) ? undefined : await this.#sign(active, primaryRoots, signal);
    signal.throwIfAborted();
    await this.#write(primaryRoots, active, signed);
    return primaryRoots.Index;
  }

  /** Returns whether the intermediate is signed by this root and not yet due for renewal. */
  #isSignedBy({ RootCert }: CARoot): boolean {
    const { provider } = this.#endpoint.store.connectCa;
    if (!provider?.IntermediateCert || provider.RootCert.trim() !== RootCert.trim()) return false;
    const { validFrom, validTo } = new X509Certificate(provider.IntermediateCert);
    const fromMs = Date.parse(validFrom);
    const nowMs = this.#endpoint.clock.wallMs();
    return !isIssuedInFuture(fromMs, nowMs) && nowMs < fromMs + (Date.parse(validTo) - fromMs) * renewAfter;
  }

  /** Generates a new key and requests an intermediate certificate for it from the primary. */
  async #sign({ RootCert }: CARoot, { TrustDomain }: CARoots, signal: AbortSignal): Promise<CAProviderState> {
    const { store } = this.#endpoint;
    const { datacenter: Datacenter, replicationToken: Token } = this.#primary;
    const key = await newCaKey(store.connectCa.config?.Config ?? {});
    const commonName = `sec-${this.#random.uuid().slice(0, 7)}.consul.ca.${TrustDomain.slice(0, 8)}.consul`;
    const CSR = await makeCertificateRequest(key.private, commonName, { uri: `spiffe://${TrustDomain}` });
    const pem = await this.#primary.call('ConnectCA.SignIntermediate', { Datacenter, Token, CSR }, signal);
    const certificate = new X509Certificate(pem);
    if (!certificate.verify(new X509Certificate(RootCert).publicKey) || !certificate.checkPrivateKey(key.private)) {
      throw new CallError('the primary datacenter signed with a root other than its active root: retrying');
    }
    const IntermediateCert = `${pem.trim()}\n`;
    return { ID: certificate.fingerprint256.toLowerCase(), PrivateKey: key.pem, RootCert, IntermediateCert };
  }

  /** Stores the primary's roots together with the local intermediate, unless nothing has changed. */
  async #write(primaryRoots: CARoots, active: CARoot, signed: CAProviderState | undefined): Promise<void> {
    const { store, log, datacenter: Datacenter } = this.#endpoint;
    const { rootsIndex, config } = store.connectCa;
    const authority = signed ?? store.connectCa.provider;
    // This check only narrows the types. Both values exist in practice, because the leader writes the CA configuration
    // before it starts replication.
    if (authority === undefined || config === undefined) return;
    const ClusterID = primaryRoots.TrustDomain.slice(0, primaryRoots.TrustDomain.indexOf('.'));
    const Roots = this.#merged(primaryRoots.Roots, await withLocalIntermediate(active, authority));
    if (signed === undefined && ClusterID === config.ClusterID && isSame(Roots, store.connectCa.roots().result)) return;
    if (signed !== undefined) {
      // The new key can safely be written before the roots, because it is not used until the `set-roots-config` command
      // below makes the active root refer to it.
      await log.propose({
        type: 'ConnectCA',
        request: { Datacenter, Op: 'set-provider-state', ProviderState: signed },
      });
    }
    const isDone = await log.propose({
      type: 'ConnectCA',
      request: { Datacenter, Op: 'set-roots-config', Index: rootsIndex, Roots, Config: { ...config, ClusterID } },
    });
    if (isDone === false) throw new CallError('the CA was modified concurrently: retrying');
    for (const unused of store.connectCa.snapshot().providers.filter(({ ID }) => ID !== authority.ID)) {
      const request = { Datacenter, Op: 'delete-provider-state', ProviderState: unused } as const;
      await log.propose({ type: 'ConnectCA', request });
    }
    this.#logger.info('updated the CA roots from the primary datacenter', {
      active: active.ID,
      intermediate_renewed: String(signed !== undefined),
    });
  }

  /**
   * Returns the primary's roots and the local roots that may still have valid certificates, so that a leaf certificate
   * from any datacenter is trusted until it expires.
   */
  #merged(primaryRoots: readonly CARoot[], active: Root): readonly Root[] {
    const { clock, store } = this.#endpoint;
    const nowMs = clock.wallMs();
    const settings = store.connectCa.config?.Config ?? null;
    const localRoots = store.connectCa
      .roots()
      .result.filter(({ ID }) => ID !== active.ID)
      .map((root) => (root.Active ? { ...root, Active: false, RotatedOutAt: rfc3339(nowMs) } : root))
      .filter((root) => primaryRoots.some(({ ID }) => ID === root.ID) || !isPrunableRoot(root, nowMs, settings));
    const known = new Set([active.ID, ...localRoots.map(({ ID }) => ID)]);
    return [...localRoots, ...primaryRoots.filter(({ ID }) => !known.has(ID)), active].map(withoutIndex);
  }
}

/**
 * Returns the primary's root as this datacenter reports it, with this datacenter's intermediate certificate appended to
 * `IntermediateCerts`.
 */
async function withLocalIntermediate(root: CARoot, { IntermediateCert = '' }: CAProviderState): Promise<Root> {
  return {
    ...withoutIndex(root),
    SigningKeyID: hexPairs(await signingKeyId(IntermediateCert)),
    IntermediateCerts: [...(root.IntermediateCerts ?? []), IntermediateCert],
  };
}

function withoutIndex<T extends Root>(root: T): Root {
  const { CreateIndex: _, ModifyIndex: __, ...rest }: Root & Partial<RaftIndex> = root;
  return rest;
}

function isSame(a: readonly Root[], b: readonly Root[]): boolean {
  const text = (roots: readonly Root[]): string =>
    JSON.stringify(
      roots
        .map(({ ID, Active, IntermediateCerts, SigningKeyID }) => [ID, Active, SigningKeyID, IntermediateCerts])
        .toSorted(([id = ''], [other = '']) => (String(id) < String(other) ? -1 : 1)),
    );
  return text(a) === text(b);
}
