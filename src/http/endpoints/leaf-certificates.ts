/**
 * Obtains and caches leaf certificates for local services. The private key is generated on this agent, and the servers
 * only sign the CSR. One certificate is cached per service and token, and it is renewed well before it expires or when
 * the root changes.
 */
import { generateKeyPairSync } from 'node:crypto';
import { makeCertificateRequest } from '../../codec/index.ts';
import type { Clock } from '../../interfaces/index.ts';
import {
  type CachedCaller,
  CallError,
  defaultNamespace,
  type IssuedCert,
  type NamedCaller,
  signingRateExceeded,
  spiffeUri,
} from '../../model/index.ts';
import { boundedKey } from '../../server/index.ts';
import type { AgentDoor } from '../agent-api.ts';

export interface LeafCertificate extends IssuedCert {
  /** PEM. */
  readonly PrivateKeyPEM: string;
}

/** The maximum number of cached certificates. The oldest is evicted first. */
const certificatesMax = 4096;
/** A certificate is renewed after this fraction of its lifetime. */
const renewAfter = 0.8;

interface Kept {
  readonly leaf: LeafCertificate;
  readonly rootId: string;
}

export class LeafCertificates {
  readonly #caller: NamedCaller;
  readonly #cache: CachedCaller;
  readonly #clock: Clock;
  readonly #agent: Pick<AgentDoor, 'acl'> | undefined;
  readonly #kept = new Map<string, Kept>();

  constructor({
    caller,
    cache,
    clock,
    agent,
  }: {
    readonly caller: NamedCaller;
    readonly cache: CachedCaller;
    readonly clock: Clock;
    readonly agent?: Pick<AgentDoor, 'acl'>;
  }) {
    this.#caller = caller;
    this.#cache = cache;
    this.#clock = clock;
    this.#agent = agent;
  }

  /**
   * Returns the certificate of a service and whether it came from the cache.
   * @throws CallError if the servers reject the request.
   */
  async get(
    service: string,
    target: { readonly Datacenter: string; readonly Token?: string },
  ): Promise<{ readonly leaf: LeafCertificate; readonly hit: boolean }> {
    const { reply } = await this.#cache.read('ConnectCA.Roots', target);
    const { ActiveRootID, TrustDomain } = reply;
    const key = boundedKey(JSON.stringify([target.Datacenter, target.Token ?? '', service]));
    // Evicting the certificate makes the servers authorize the request again, and their error becomes the response.
    if (this.#kept.has(key) && !(await this.#isPermitted(service, target.Token ?? ''))) this.#kept.delete(key);
    const kept = this.#kept.get(key);
    if (kept !== undefined && kept.rootId === ActiveRootID && !this.#isOld(kept.leaf)) {
      return { leaf: kept.leaf, hit: true };
    }
    let leaf: LeafCertificate;
    try {
      leaf = await this.#issue(service, TrustDomain, target);
    } catch (error) {
      // After a root rotation all agents renew at once and hit the rate limit. The cached certificate remains usable
      // until it expires.
      const isRefusedForNow = error instanceof CallError && error.message.includes(signingRateExceeded);
      if (!isRefusedForNow || kept === undefined || this.#hasEnded(kept.leaf)) throw error;
      return { leaf: kept.leaf, hit: true };
    }
    this.#kept.delete(key);
    if (this.#kept.size >= certificatesMax) {
      for (const oldest of this.#kept.keys()) {
        this.#kept.delete(oldest);
        break;
      }
    }
    this.#kept.set(key, { leaf, rootId: ActiveRootID });
    return { leaf, hit: false };
  }

  async #isPermitted(service: string, token: string): Promise<boolean> {
    const acl = this.#agent?.acl;
    if (acl?.enabled !== true) return true;
    return await acl.resolve(token).then(
      (authorizer) => authorizer?.may('service:write', service) !== false,
      () => false,
    );
  }

  #isOld({ ValidAfter, ValidBefore }: LeafCertificate): boolean {
    const from = Date.parse(ValidAfter);
    return this.#clock.wallMs() >= from + (Date.parse(ValidBefore) - from) * renewAfter;
  }

  #hasEnded({ ValidBefore }: LeafCertificate): boolean {
    return this.#clock.wallMs() >= Date.parse(ValidBefore);
  }

  async #issue(
    service: string,
    trustDomain: string,
    target: { readonly Datacenter: string; readonly Token?: string },
  ): Promise<LeafCertificate> {
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const uri = spiffeUri({
      kind: 'service',
      trustDomain,
      namespace: defaultNamespace,
      datacenter: target.Datacenter,
      service,
    });
    const CSR = await makeCertificateRequest(privateKey, service, { uri });
    const issued = await this.#caller.call('ConnectCA.Sign', { ...target, CSR });
    return { ...issued, PrivateKeyPEM: privateKey.export({ type: 'sec1', format: 'pem' }).toString() };
  }
}
