/**
 * Obtains and renews a client agent's certificate from the servers (`auto_encrypt.tls`). The agent requests it in the
 * background, over TLS without a client certificate. It does so again whenever the certificate is invalid or the
 * servers reject it, for example because they have a new CA.
 */
import { generateKeyPairSync } from 'node:crypto';
import { makeCertificateRequest } from '../../base/codec/index.ts';
import {
  type Clock,
  type SocketAddress,
  type LogFields,
  type Logger,
  type ProblemReporter,
  type Random,
  sleep,
} from '../../base/interfaces/index.ts';
import { Backoff, hostPort, isIssuedInFuture, messageOf, parseIp, withTimeout } from '../../base/lib/index.ts';
import {
  type AutoEncryptReply,
  type CARoot,
  failedWith,
  isAclDenial,
  type IssuedCert,
  type NamedCaller,
  noPathToDatacenter,
  spiffeUri,
} from '../../base/model/index.ts';

/** The backoff after all servers have failed, in ms. It doubles up to the maximum, which is that of `retry_join`. */
const firstPauseMs = 1_000;
const longestPauseMs = 30_000;
/** How long a connection waits for the first certificate, in ms. Signing usually takes a fraction of this time. */
const connectionWaitMs = 3_000;
/** A missing certificate is normal during the servers' first election, which takes up to this long, in ms. */
const problemGraceMs = 15_000;
const unreachableFix = 'start the servers, or open their RPC port (8300, TCP) in the firewall';
/** A certificate is renewed after this fraction of its lifetime. */
const renewAfter = 0.7;
/**
 * The interval at which the agent checks whether the renewal is due, in ms. A single timer for the renewal time would
 * fire at the wrong time if the system clock were changed.
 */
const checkIntervalMs = 10_000;

/**
 * A placeholder for the cluster's SPIFFE trust domain in the first signing request. The agent does not know the trust
 * domain yet, and the servers replace the placeholder.
 */
const unknownTrustDomain = 'unknown';
const loopback = ['127.0.0.1', '::1'];

/** A join address has no `port`, because it names the gossip port. The configured `ports.server` is used then. */
interface SigningServer {
  readonly address: string;
  readonly port?: number;
}

export interface AutoEncryptOptions {
  readonly nodeName: string;
  readonly datacenter: string;
  readonly dnsNames: readonly string[];
  /** The addresses from `auto_encrypt.ip_san`. Invalid addresses are omitted with a warning. */
  readonly ipAddresses: readonly string[];
  /** Whether `ca_file` or `ca_path` is set. */
  readonly hasConfiguredCa: boolean;
  /** Returns the IP addresses of the join entries. */
  readonly joinAddresses: () => Promise<readonly string[]>;
  /** Sends the signing request to one server, over TLS without a client certificate. */
  readonly sign: (
    server: SigningServer,
    request: SigningRequest,
    options: { readonly verify: boolean; readonly verifyHostname: boolean; readonly signal: AbortSignal },
  ) => Promise<AutoEncryptReply>;
  readonly problems: ProblemReporter;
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
  /** The servers to which the agent has opened a connection since the last request or check, by address. */
  readonly #contacted = new Map<string, SocketAddress>();
  #onIssued: () => void = () => undefined;
  /** Resolves when the agent has its first certificate. */
  readonly issued = new Promise<void>((resolve) => (this.#onIssued = resolve));

  constructor(options: AutoEncryptOptions) {
    this.#options = options;
    this.#ipAddresses = usableIpSans(options.ipAddresses, options.logger);
  }

  /** The signed certificate with its key and CAs. It is undefined until {@link issued} resolves. */
  get identity(): AutoEncryptIdentity | undefined {
    return this.#identity;
  }

  /** Whether the servers require `verify_server_hostname`, according to their response. */
  get verifyServerHostname(): boolean {
    return this.#verifyServerHostname;
  }

  /**
   * Must be called before each connection to a server. Gossip can find the servers before the join entries do, so the
   * server is also asked for the next certificate.
   * @throws Error if the agent has no certificate yet.
   */
  async beforeConnecting({ address, port }: SocketAddress): Promise<void> {
    this.#contacted.set(hostPort(address, port), { address, port });
    if (this.#identity !== undefined) return;
    const error = (): Error => new Error('this agent has not received its TLS certificate from the servers yet');
    await withTimeout(this.#options.clock, connectionWaitMs, error, this.#stop.signal, () => this.issued);
  }

  /** Keeps the agent supplied with a certificate that the servers accept, until {@link stop} is called. */
  async run(caller: NamedCaller): Promise<void> {
    const { clock, random, logger } = this.#options;
    const { signal } = this.#stop;
    const backoff = new Backoff(random, firstPauseMs, longestPauseMs);
    // Behind a firewall, the first round of requests lasts until the connection to every server has timed out.
    this.#reportMissing({ error: 'none has responded yet', fix: unreachableFix });
    while (!signal.aborted) {
      let pauseMs = checkIntervalMs;
      try {
        const { fromMs, toMs } = this.#validity;
        if (this.#isValid() && !(await this.#mayBeRejected(caller))) {
          backoff.reset();
          if (clock.wallMs() >= fromMs + (toMs - fromMs) * renewAfter) await this.#renew(caller, signal);
        } else if (!(await this.#tryAllServers())) pauseMs = backoff.next();
      } catch (error) {
        if (!signal.aborted) logger.error('auto_encrypt: cannot renew the certificate', { error });
      }
      await sleep(clock, pauseMs, signal).catch(() => undefined);
    }
  }

  stop(): void {
    this.#stop.abort();
  }

  #isValid(): boolean {
    const nowMs = this.#options.clock.wallMs();
    return nowMs < this.#validity.toMs && !isIssuedInFuture(this.#validity.fromMs, nowMs);
  }

  /**
   * A server that rejects a certificate only closes the connection, which looks like any other failure. The agent
   * therefore asks for a new one whenever no server responds. Servers that are really down do not sign it either.
   */
  async #mayBeRejected(caller: NamedCaller): Promise<boolean> {
    if (this.#contacted.size === 0) return false;
    try {
      await caller.call('Status.Ping', {}, this.#stop.signal);
    } catch {
      return true;
    }
    this.#contacted.clear();
    return false;
  }

  async #tryAllServers(): Promise<boolean> {
    const { hasConfiguredCa, sign, logger, problems } = this.#options;
    const { signal } = this.#stop;
    const { key, signingRequest } = await this.#createSigningRequest(unknownTrustDomain);
    // Without any CA, the first join address that responds is trusted.
    const verify = hasConfiguredCa || this.#isValid();
    // While the certificate is valid, a failure most likely means that the servers are down, which is already reported.
    const log = (message: string, fields: LogFields): void =>
      logger[this.#isValid() ? 'debug' : 'warn'](message, fields);
    let failure = { error: 'no server is known', fix: 'set retry_join to the addresses of the servers' };
    try {
      for await (const server of this.#candidates(verify)) {
        try {
          const reply = await sign(server, signingRequest, {
            verify,
            verifyHostname: verify && this.#verifyServerHostname,
            signal,
          });
          this.#verifyServerHostname = reply.VerifyServerHostname;
          this.#install(key, reply.IssuedCert, reply.ConnectCARoots.Roots, reply.ManualCARoots ?? []);
          logger.info('auto_encrypt: received a signed certificate from a server', { server: server.address });
          problems.clear('certificate_missing');
          return true;
        } catch (error) {
          if (signal.aborted) return false;
          const fix = fixForSigningError(error, this.#options);
          failure = { error: `${server.address}: ${messageOf(error)}`, fix };
          log('auto_encrypt: a certificate request to a server failed', { server: server.address, error, fix });
        }
      }
    } catch (error) {
      failure = { error: messageOf(error), fix: 'check the entries of retry_join' };
      log('auto_encrypt: failed to discover servers', { error });
    }
    log('auto_encrypt: no server has signed a certificate; retrying', {});
    if (!this.#isValid()) this.#reportMissing(failure);
    return false;
  }

  #reportMissing({ error, fix }: { readonly error: string; readonly fix: string }): void {
    this.#options.problems.raise({
      code: 'certificate_missing',
      cause: `No server has signed a TLS certificate for this agent (${error}). It can serve only its own host.`,
      remedy: `To fix this, ${fix}.`,
      graceMs: problemGraceMs,
    });
  }

  /** @param verify whether servers are verified. Otherwise, gossip alone must not choose who receives the token. */
  async *#candidates(verify: boolean): AsyncGenerator<SigningServer> {
    const contacted = verify ? [...this.#contacted.values()] : [];
    this.#contacted.clear();
    yield* contacted;
    for (const address of await this.#options.joinAddresses()) {
      if (!contacted.some((server) => server.address === address)) yield { address };
    }
  }

  async #renew(caller: NamedCaller, signal: AbortSignal): Promise<void> {
    const { datacenter } = this.#options;
    const { Roots, TrustDomain } = await caller.call('ConnectCA.Roots', { Datacenter: datacenter }, signal);
    const { key, signingRequest } = await this.#createSigningRequest(TrustDomain);
    const issued = await caller.call('ConnectCA.Sign', signingRequest, signal);
    this.#install(key, issued, Roots, this.#manualRoots);
    this.#options.logger.info('auto_encrypt: renewed the certificate');
  }

  #install(key: string, issued: IssuedCert, roots: readonly CARoot[], manualRoots: readonly string[]): void {
    this.#manualRoots = manualRoots;
    const ca = [...roots.map(({ RootCert }) => RootCert), ...manualRoots].join('\n');
    this.#identity = { ca, cert: issued.CertPEM, key };
    this.#validity = { fromMs: Date.parse(issued.ValidAfter), toMs: Date.parse(issued.ValidBefore) };
    this.#onIssued();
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
      key: privateKey.export({ type: 'sec1', format: 'pem' }),
      signingRequest: {
        Datacenter: datacenter,
        CSR,
        ...(secret === '' ? {} : { Token: secret }),
      },
    };
  }
}

function fixForSigningError(error: unknown, { nodeName, datacenter }: AutoEncryptOptions): string {
  if (isAclDenial(error)) {
    return `set acl.tokens.agent in the configuration to a token with node:write on "${nodeName}", or use a cluster secret that has not been revoked`;
  }
  const message = messageOf(error);
  // The first error is a server certificate for another name, and the second comes from a server that was not verified.
  if (failedWith(message, "does not match certificate's altnames", noPathToDatacenter)) {
    return `set datacenter, which is "${datacenter}", and domain to the values that the servers use`;
  }
  if (/timeout|timed out|refused|no route to host|unreachable/i.test(message)) return unreachableFix;
  if (/unknown authority|self.signed|unable to (verify|get)|signature failure/i.test(message)) {
    return 'use the secret or the CA of these servers, because the configured one belongs to another cluster';
  }
  return 'check that the servers have a leader, that their RPC port (8300) is reachable, and that the CA or secret belongs to their cluster';
}

/** Returns the entries of `auto_encrypt.ip_san` that are IP addresses, and warns of the others. */
export function usableIpSans(addresses: readonly string[], logger: Pick<Logger, 'warn'>): readonly string[] {
  return addresses.filter((address) => {
    if (parseIp(address) !== undefined) return true;
    logger.warn(`auto_encrypt.ip_san: ignoring ${JSON.stringify(address)}, which is not an IP address`);
    return false;
  });
}
