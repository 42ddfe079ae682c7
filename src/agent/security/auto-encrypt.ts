/**
 * Obtains and renews a client agent's certificate from the servers (`auto_encrypt.tls`). Before gossip starts, the
 * agent requests it from one of its join addresses, over TLS without a client certificate. The certificate is used for
 * all later connections and is renewed well before it expires.
 */
import { generateKeyPairSync } from 'node:crypto';
import { makeCertificateRequest } from '../../codec/index.ts';
import { type Config, parseIp } from '../../config/index.ts';
import {
  type Clock,
  type Logger,
  type Random,
  sleep,
  type StreamNetwork,
  type TlsClient,
} from '../../interfaces/index.ts';
import { isIssuedInFuture } from '../../lib/index.ts';
import {
  type AutoEncryptReply,
  type CARoot,
  isAclDenial,
  type IssuedCert,
  type NamedCaller,
  spiffeUri,
} from '../../model/index.ts';
import { callOnce, createRpcDialer, insecureMethods, selectors } from '../../rpc/index.ts';
import { serverNameOf } from './server-name.ts';

/** The backoff after all servers have failed, in ms. It doubles up to the maximum. */
const firstPauseMs = 1_000;
const longestPauseMs = 60_000;
/** A certificate is renewed after this fraction of its lifetime. */
const renewAfter = 0.7;
/**
 * The interval at which the agent checks whether the renewal is due, in ms. A single timer for the renewal time would
 * fire at the wrong time if the system clock were changed.
 */
const checkIntervalMs = 30_000;

/**
 * A placeholder for the cluster's SPIFFE trust domain in the first signing request. The agent does not know the trust
 * domain yet, and the servers replace the placeholder.
 */
const unknownTrustDomain = 'unknown';
const loopback = ['127.0.0.1', '::1'];

export interface AutoEncryptOptions {
  readonly nodeName: string;
  readonly datacenter: string;
  readonly dnsNames: readonly string[];
  /** The addresses from `auto_encrypt.ip_san`. Invalid addresses are omitted with a warning. */
  readonly ipAddresses: readonly string[];
  /** Returns the addresses of the servers to try. */
  readonly servers: () => Promise<readonly string[]>;
  /** Sends the signing request to one server, over TLS without a client certificate. */
  readonly sign: (address: string, request: SigningRequest, signal: AbortSignal) => Promise<AutoEncryptReply>;
  readonly token: () => string;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

export interface SigningRequest {
  readonly Datacenter: string;
  /** The certificate signing request, as PEM. */
  readonly CSR: string;
  readonly Token?: string;
}

export interface AutoEncryptIdentity {
  /** The CA certificates, as concatenated PEM blocks. */
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

export class AutoEncrypt {
  readonly #options: AutoEncryptOptions;
  readonly #stop = new AbortController();
  readonly #ipAddresses: readonly string[];
  #identity: AutoEncryptIdentity | undefined;
  #verifyServerHostname = false;
  /** The CA certificates that are configured manually on the servers, as PEM. */
  #manualRoots: readonly string[] = [];
  #validity = { fromMs: 0, toMs: 0 };

  constructor(options: AutoEncryptOptions) {
    this.#options = options;
    this.#ipAddresses = options.ipAddresses.filter((address) => {
      if (parseIp(address) !== undefined) return true;
      options.logger.warn(`auto_encrypt.ip_san: ignoring ${JSON.stringify(address)}, which is not an IP address`);
      return false;
    });
  }

  /** The signed certificate with its key and CAs. It is undefined until {@link obtain} has succeeded. */
  get identity(): AutoEncryptIdentity | undefined {
    return this.#identity;
  }

  /** Whether the servers require `verify_server_hostname`, according to their response. */
  get verifyServerHostname(): boolean {
    return this.#verifyServerHostname;
  }

  /** Tries the servers repeatedly until one signs the certificate or {@link stop} is called. */
  async obtain(): Promise<void> {
    const { clock, random, logger } = this.#options;
    const { signal } = this.#stop;
    for (let pauseMs = firstPauseMs; !signal.aborted; pauseMs = Math.min(2 * pauseMs, longestPauseMs)) {
      try {
        if (await this.#tryAllServers()) return;
      } catch (error) {
        if (!signal.aborted) logger.error('auto_encrypt: failed to discover servers', { error });
      }
      if (signal.aborted) return;
      logger.warn('auto_encrypt: no server has signed a certificate; retrying', { pause: `${pauseMs / 1000}s` });
      await sleep(clock, pauseMs * (1 + random.next()), signal).catch(() => undefined);
    }
  }

  /** Renews the certificate before each expiry, until {@link stop} is called. */
  async renewPeriodically(caller: NamedCaller): Promise<void> {
    const { clock, logger } = this.#options;
    const { signal } = this.#stop;
    while (!signal.aborted) {
      try {
        await sleep(clock, checkIntervalMs, signal);
        const { fromMs, toMs } = this.#validity;
        const nowMs = clock.wallMs();
        // If the certificate is expired or not yet valid, the servers would reject a renewal request that uses it. The
        // agent therefore requests a new one without a client certificate, as at start-up.
        if (nowMs >= toMs || isIssuedInFuture(fromMs, nowMs)) {
          await this.obtain();
          continue;
        }
        if (nowMs < fromMs + (toMs - fromMs) * renewAfter) continue;
        await this.#renew(caller, signal);
        logger.info('auto_encrypt: renewed the certificate');
      } catch (error) {
        if (!signal.aborted) logger.error('auto_encrypt: cannot renew the certificate', { error });
      }
    }
  }

  stop(): void {
    this.#stop.abort();
  }

  async #tryAllServers(): Promise<boolean> {
    const { nodeName, servers, sign, logger } = this.#options;
    const { key, signingRequest } = await this.#createSigningRequest(unknownTrustDomain);
    for (const address of await servers()) {
      try {
        const reply = await sign(address, signingRequest, this.#stop.signal);
        this.#verifyServerHostname = reply.VerifyServerHostname;
        this.#install(key, reply.IssuedCert, reply.ConnectCARoots.Roots, reply.ManualCARoots ?? []);
        logger.info('auto_encrypt: received a signed certificate from a server', { server: address });
        return true;
      } catch (error) {
        if (this.#stop.signal.aborted) return false;
        const isDenied = isAclDenial(error);
        const fix = `set acl.tokens.agent in the configuration to a token with node:write on "${nodeName}", or use a cluster secret that has not been revoked`;
        logger.warn('auto_encrypt: a certificate request to a server failed', {
          server: address,
          error,
          ...(isDenied ? { fix } : {}),
        });
      }
    }
    return false;
  }

  async #renew(caller: NamedCaller, signal: AbortSignal): Promise<void> {
    const { datacenter } = this.#options;
    const { Roots, TrustDomain } = await caller.call('ConnectCA.Roots', { Datacenter: datacenter }, signal);
    const { key, signingRequest } = await this.#createSigningRequest(TrustDomain);
    const issued = await caller.call('ConnectCA.Sign', signingRequest, signal);
    this.#install(key, issued, Roots, this.#manualRoots);
  }

  #install(key: string, issued: IssuedCert, roots: readonly CARoot[], manualRoots: readonly string[]): void {
    this.#manualRoots = manualRoots;
    const ca = [...roots.map(({ RootCert }) => RootCert), ...manualRoots].join('\n');
    this.#identity = { ca, cert: issued.CertPEM, key };
    this.#validity = { fromMs: Date.parse(issued.ValidAfter), toMs: Date.parse(issued.ValidBefore) };
  }

  async #createSigningRequest(
    trustDomain: string,
  ): Promise<{ readonly key: string; readonly signingRequest: SigningRequest }> {
    const { nodeName, datacenter, dnsNames, token } = this.#options;
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const CSR = await makeCertificateRequest(privateKey, `${nodeName}.agnt.${trustDomain.split('.')[0]}.consul`, {
      uri: spiffeUri({ kind: 'agent', trustDomain, datacenter, agent: nodeName }),
      dnsNames: ['localhost', ...dnsNames],
      ipAddresses: [...loopback, ...this.#ipAddresses],
    });
    const secret = token();
    return {
      key: privateKey.export({ type: 'sec1', format: 'pem' }).toString(),
      signingRequest: {
        Datacenter: datacenter,
        CSR,
        ...(secret === '' ? {} : { Token: secret }),
      },
    };
  }
}

/**
 * Returns a function that sends a certificate signing request to one server. Each call opens a new connection.
 * @param deps.tls verifies servers against the configured CAs.
 */
export function createRemoteSigner(
  config: Config,
  deps: { readonly clock: Clock; readonly streams: StreamNetwork; readonly tls: TlsClient },
): AutoEncryptOptions['sign'] {
  const { tls, datacenter } = config;
  const dial = createRpcDialer({
    network: deps.streams,
    tls: {
      client: deps.tls,
      // Without a configured CA, the server's certificate cannot be verified, so the first server that responds is
      // trusted.
      verify: tls.caFile !== '' || tls.caPath !== '',
      serverName: (dc) => (tls.verifyServerHostname ? serverNameOf(config, dc) : null),
    },
  });
  return async (address, request, signal) => {
    const to = { name: address, datacenter, address, port: config.ports.server };
    const stream = await dial(to, selectors.insecure, signal);
    const method = { name: 'AutoEncrypt.Sign', ...insecureMethods['AutoEncrypt.Sign'] };
    return callOnce(stream, method, request, { clock: deps.clock, signal });
  };
}

/**
 * Resolves join entries to the IP addresses of their hosts. Entries and hosts that cannot be resolved are skipped,
 * because the name of a stopped server often has no DNS record.
 * @param discover returns the addresses of an entry, each as `host`, `host:port` or `[v6]:port`.
 * @throws the first error if no address was found.
 */
export async function serverHosts(
  entries: readonly string[],
  discover: (entry: string) => Promise<readonly string[]>,
  resolve: (host: string) => Promise<readonly string[]>,
): Promise<readonly string[]> {
  const errors: unknown[] = [];
  const skip = (error: unknown): readonly string[] => {
    errors.push(error);
    return [];
  };
  const addresses = (await Promise.all(entries.map((entry) => discover(entry).catch(skip)))).flat();
  const hosts = addresses.map((address) => /^\[(.+)\](?::\d+)?$|^([^:]+):\d+$/.exec(address) ?? [address, address]);
  const found = (await Promise.all(hosts.map(([, v6, host]) => resolve(v6 ?? host!).catch(skip)))).flat();
  if (found.length === 0 && errors.length > 0) throw errors[0];
  return found;
}
