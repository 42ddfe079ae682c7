/**
 * Obtains and caches leaf certificates for local services. The private key is generated on this agent, and the servers
 * only sign the CSR. One certificate is cached per service and token, and it is renewed well before it expires or when
 * the root changes.
 */
import { generateKeyPairSync } from 'node:crypto';
import { makeCertificateRequest } from '../../../base/codec/index.ts';
import type { Clock } from '../../../base/interfaces/index.ts';
import { BoundedMap, isIssuedInFuture } from '../../../base/lib/index.ts';
import {
  type CachedCaller,
  defaultNamespace,
  failedWith,
  type IssuedCert,
  type NamedCaller,
  signingRateExceeded,
  spiffeUri,
  type WriteRequest,
} from '../../../base/model/index.ts';
import { boundedKey } from '../../../cluster/server/index.ts';
import type { AgentApi } from '../../agent-api.ts';

export interface LeafCertificate extends IssuedCert {
  /** The private key in PEM. */
  readonly PrivateKeyPEM: string;
}

/** The maximum number of cached certificates. The oldest is evicted first. */
const certificatesMax = 4096;
/** A certificate is renewed after this fraction of its lifetime. */
const renewAfter = 0.8;
/**
 * The minimum delay before replacing a certificate that is not yet valid, in ms. The servers issue such certificates
 * when their clocks are ahead of this agent's.
 */
const skewRetryMs = 60_000;
/** The delay before a blocking query retries a renewal that the signing rate limit rejected, in ms. */
const renewalRetryMs = 30_000;

interface CachedLeaf {
  readonly leaf: LeafCertificate;
  readonly rootId: string;
  /** If clock skew makes the certificate not yet valid, a new one is requested after this time, in monotonic ms. */
  readonly skewRetryAtMs: number;
}

interface LeafCacheDeps {
  readonly caller: NamedCaller;
  readonly cache: CachedCaller;
  readonly clock: Clock;
  readonly agent?: Pick<AgentApi, 'acl'>;
}

export class LeafCertificateCache {
  readonly #deps: LeafCacheDeps;
  readonly #leaves = new BoundedMap<CachedLeaf>({ entriesMax: certificatesMax });

  constructor(deps: LeafCacheDeps) {
    this.#deps = deps;
  }

  /**
   * Returns the certificate of a service and whether it came from the cache.
   * @throws CallError if the servers reject the request.
   */
  async get(service: string, target: WriteRequest): Promise<{ readonly leaf: LeafCertificate; readonly hit: boolean }> {
    const { reply } = await this.#deps.cache.read('ConnectCA.Roots', target);
    const { ActiveRootID, TrustDomain } = reply;
    const key = boundedKey(JSON.stringify([target.Datacenter, target.Token ?? '', service]));
    // If the token has lost its permission, the cached certificate is evicted. A new one is then requested from the
    // servers, and their denial is returned to the client.
    if (this.#leaves.has(key) && !(await this.#isPermitted(service, target.Token ?? ''))) this.#leaves.delete(key);
    const cached = this.#leaves.get(key);
    if (cached !== undefined && cached.rootId === ActiveRootID && !this.#needsRenewal(cached)) {
      return { leaf: cached.leaf, hit: true };
    }
    let leaf: LeafCertificate;
    try {
      leaf = await this.#issue(service, TrustDomain, target);
    } catch (error) {
      // If the servers' signing rate limit rejects the renewal, the cached certificate is returned unless it has
      // expired. This happens after a root rotation, when all agents renew at once.
      const isRateLimited = failedWith(error, signingRateExceeded);
      if (!isRateLimited || cached === undefined || this.#isExpired(cached.leaf)) throw error;
      return { leaf: cached.leaf, hit: true };
    }
    const isSkewed = isIssuedInFuture(Date.parse(leaf.ValidAfter), this.#deps.clock.wallMs());
    const skewRetryAtMs = this.#deps.clock.monotonicMs() + (isSkewed ? skewRetryMs : 0);
    this.#leaves.set(key, { leaf, rootId: ActiveRootID, skewRetryAtMs });
    return { leaf, hit: false };
  }

  /** Returns the time until a certificate should be requested again, in ms. It is always positive. */
  renewalDelayMs(leaf: LeafCertificate): number {
    const remainingMs = Math.ceil(renewalTimeMs(leaf) - this.#deps.clock.wallMs());
    return remainingMs > 0 ? remainingMs : renewalRetryMs;
  }

  async #isPermitted(service: string, token: string): Promise<boolean> {
    const acl = this.#deps.agent?.acl;
    if (acl?.enabled !== true) return true;
    return await acl.resolve(token).then(
      (authorizer) => authorizer?.may('service:write', service) !== false,
      () => false,
    );
  }

  #needsRenewal({ leaf, skewRetryAtMs }: CachedLeaf): boolean {
    const nowMs = this.#deps.clock.wallMs();
    if (isIssuedInFuture(Date.parse(leaf.ValidAfter), nowMs)) return this.#deps.clock.monotonicMs() >= skewRetryAtMs;
    return nowMs >= renewalTimeMs(leaf);
  }

  #isExpired({ ValidBefore }: LeafCertificate): boolean {
    return this.#deps.clock.wallMs() >= Date.parse(ValidBefore);
  }

  async #issue(service: string, trustDomain: string, target: WriteRequest): Promise<LeafCertificate> {
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const uri = spiffeUri({
      kind: 'service',
      trustDomain,
      namespace: defaultNamespace,
      datacenter: target.Datacenter,
      service,
    });
    const CSR = await makeCertificateRequest(privateKey, service, { uri });
    const issued = await this.#deps.caller.call('ConnectCA.Sign', { ...target, CSR });
    return { ...issued, PrivateKeyPEM: privateKey.export({ type: 'sec1', format: 'pem' }) };
  }
}

/** Returns the wall-clock time at which a certificate is due for renewal, in ms. */
function renewalTimeMs({ ValidAfter, ValidBefore }: LeafCertificate): number {
  const from = Date.parse(ValidAfter);
  return from + (Date.parse(ValidBefore) - from) * renewAfter;
}
