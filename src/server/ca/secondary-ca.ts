/**
 * The mesh authority of a datacenter that is not the primary. It has no root of its own: the primary's root signs its
 * certificate, so that services of all datacenters trust each other. The leader asks for the primary's roots, which is
 * answered when they change, and has its authority signed anew by another root or long before the signature ends.
 */
import { X509Certificate } from 'node:crypto';
import { makeCertificateRequest, x509KeyId } from '../../codec/index.ts';
import type { Logger, Random } from '../../interfaces/index.ts';
import { CallError, type CAProviderState, type CARoot, type CARoots, type RaftIndex } from '../../model/index.ts';
import type { Endpoint } from '../endpoint-context.ts';
import type { Primary } from '../primary-datacenter.ts';
import type { Followed } from '../replication/replicators.ts';
import { isOutOfUse } from './ca-config.ts';
import { hexPairs, newCaKey, rfc3339 } from './ca-root.ts';

/** How long the primary may keep a question for news, ns; after each the age of the signature is looked at. */
const waitNs = 300e9;
/** The authority is signed anew when this part of its certificate's life is over. */
const renewAfter = 0.5;

type Root = Omit<CARoot, keyof RaftIndex>;

export class SecondaryCa implements Followed {
  readonly what = "the mesh's roots";
  readonly #endpoint: Endpoint;
  readonly #primary: Primary;
  readonly #random: Random;
  readonly #logger: Logger;

  constructor(
    endpoint: Endpoint,
    { primary, random, logger }: { readonly primary: Primary; readonly random: Random; readonly logger: Logger },
  ) {
    this.#endpoint = endpoint;
    this.#primary = primary;
    this.#random = random;
    this.#logger = logger;
  }

  async follow(after: number, signal: AbortSignal): Promise<number> {
    const { datacenter: Datacenter, replicationToken: Token } = this.#primary;
    const wait = after === 0 ? {} : { MinQueryIndex: after, MaxQueryTime: waitNs };
    const theirs = await this.#primary.call('ConnectCA.Roots', { Datacenter, Token, ...wait }, signal);
    const active = theirs.Roots.find(({ ID, Active }) => Active && ID === theirs.ActiveRootID);
    if (active === undefined) throw new CallError('the primary datacenter has no root for its mesh yet');
    const signed = this.#isSignedBy(active) ? undefined : await this.#sign(active, theirs, signal);
    signal.throwIfAborted();
    await this.#write(theirs, active, signed);
    return theirs.Index;
  }

  /** Whether the authority need not be signed now. */
  #isSignedBy({ RootCert }: CARoot): boolean {
    const { provider } = this.#endpoint.store.connectCa;
    if (!provider?.IntermediateCert || provider.RootCert.trim() !== RootCert.trim()) return false;
    const { validFrom, validTo } = new X509Certificate(provider.IntermediateCert);
    const fromMs = Date.parse(validFrom);
    return this.#endpoint.clock.wallMs() < fromMs + (Date.parse(validTo) - fromMs) * renewAfter;
  }

  /** Has a new key signed by the primary's root. */
  async #sign({ RootCert }: CARoot, { TrustDomain }: CARoots, signal: AbortSignal): Promise<CAProviderState> {
    const { store } = this.#endpoint;
    const { datacenter: Datacenter, replicationToken: Token } = this.#primary;
    const key = await newCaKey(store.connectCa.config?.Config ?? {});
    const commonName = `sec-${this.#random.uuid().slice(0, 7)}.consul.ca.${TrustDomain.slice(0, 8)}.consul`;
    const CSR = await makeCertificateRequest(key.private, commonName, { uri: `spiffe://${TrustDomain}` });
    const pem = await this.#primary.call('ConnectCA.SignIntermediate', { Datacenter, Token, CSR }, signal);
    const certificate = new X509Certificate(pem);
    if (!certificate.verify(new X509Certificate(RootCert).publicKey) || !certificate.checkPrivateKey(key.private)) {
      throw new CallError('the primary datacenter signed with another root than the one it names: trying again');
    }
    const IntermediateCert = `${pem.trim()}\n`;
    return { ID: certificate.fingerprint256.toLowerCase(), PrivateKey: key.pem, RootCert, IntermediateCert };
  }

  /** Writes the primary's roots as this datacenter shows them, unless they stand there. */
  async #write(theirs: CARoots, active: CARoot, signed: CAProviderState | undefined): Promise<void> {
    const { store, log, datacenter: Datacenter } = this.#endpoint;
    const { rootsIndex, config } = store.connectCa;
    const authority = signed ?? store.connectCa.provider;
    // Both are there: a leader writes the settings before it follows anybody.
    if (authority === undefined || config === undefined) return;
    const ClusterID = theirs.TrustDomain.slice(0, theirs.TrustDomain.indexOf('.'));
    const Roots = this.#merged(theirs.Roots, shownRoot(active, authority));
    if (signed === undefined && ClusterID === config.ClusterID && isSame(Roots, store.connectCa.roots().result)) return;
    if (signed !== undefined) {
      // Not in use before the roots name it.
      await log.propose({
        type: 'ConnectCA',
        request: { Datacenter, Op: 'set-provider-state', ProviderState: signed },
      });
    }
    const isDone = await log.propose({
      type: 'ConnectCA',
      request: { Datacenter, Op: 'set-roots-config', Index: rootsIndex, Roots, Config: { ...config, ClusterID } },
    });
    if (isDone === false) throw new CallError('the authority was changed by somebody else meanwhile: trying again');
    for (const useless of store.connectCa.snapshot().providers.filter(({ ID }) => ID !== authority.ID)) {
      const request = { Datacenter, Op: 'delete-provider-state', ProviderState: useless } as const;
      await log.propose({ type: 'ConnectCA', request });
    }
    this.#logger.info('took over the roots of the primary datacenter', {
      active: active.ID,
      signed_anew: String(signed !== undefined),
    });
  }

  /**
   * All that the primary has, and own ones under which a certificate may still be valid: a leaf of any datacenter is
   * trusted until it ends.
   */
  #merged(theirs: readonly CARoot[], active: Root): readonly Root[] {
    const { clock, store } = this.#endpoint;
    const nowMs = clock.wallMs();
    const settings = store.connectCa.config?.Config ?? null;
    const own = store.connectCa
      .roots()
      .result.filter(({ ID }) => ID !== active.ID)
      .map((root) => (root.Active ? { ...root, Active: false, RotatedOutAt: rfc3339(nowMs) } : root))
      .filter((root) => theirs.some(({ ID }) => ID === root.ID) || !isOutOfUse(root, nowMs, settings));
    const known = new Set([active.ID, ...own.map(({ ID }) => ID)]);
    return [...own, ...theirs.filter(({ ID }) => !known.has(ID)), active].map(withoutIndex);
  }
}

/** The primary's root as this datacenter shows it: what signs here comes last of its intermediates. */
function shownRoot(root: CARoot, { IntermediateCert = '' }: CAProviderState): Root {
  return {
    ...withoutIndex(root),
    SigningKeyID: hexPairs(x509KeyId(new X509Certificate(IntermediateCert).publicKey)),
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
