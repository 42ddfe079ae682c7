/**
 * Implements `ConnectCA.*`, the built-in certificate authority. The leader of the primary datacenter creates the root,
 * and the leaders of secondary datacenters get an intermediate certificate signed by it (`secondary-ca.ts`). Agents
 * send certificate signing requests (CSRs) for their services.
 */
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { commonNameLengthMax, crossSign, makeCertificate } from '../../../base/codec/index.ts';
import { type Logger, type Random, sleep, type Timer } from '../../../base/interfaces/index.ts';
import {
  type CAConfiguration,
  CallError,
  type CAProviderState,
  caStateIsReadOnly,
  type CARequest,
  type CARoot,
  type CARoots,
  type IssuedCert,
  type RaftIndex,
  signingRateExceeded,
  spiffeUri,
} from '../../../base/model/index.ts';
import type { CommandResult } from '../../state/index.ts';
import { type EndpointDependencies, type Handlers, queryMeta } from '../endpoint-context.ts';
import {
  hasDifferentRoot,
  type CaSettings,
  certificatesPerSecond,
  clusterIdOf,
  initialCaSettings,
  intermediateTtlMs,
  isPrunableRoot,
  oldRootRetentionMs,
  leafTtlMs,
  differingSettings,
  requireValidCaSettings,
  withoutRoot,
} from './ca-config.ts';
import { consulProviderId, backdatingMs, hexPairs, makeCaRoot, type NewCaRoot, rfc3339 } from './ca-root.ts';
import {
  type LeafCsr,
  parseCsr,
  parseLeafCsr,
  requireDefaultNamespace,
  requireSameDatacenter,
  requireTrustDomain,
} from './csr.ts';
import { rejectServerNames, type ServerNameScope } from './reserved-server-names.ts';

/** The interval at which the leader prunes expired roots, in ms. */
const pruneIntervalMs = 3_600_000;
/** The longest time that the `CSRMaxPerSecond` rate limit delays a request before rejecting it, in ms. */
const signingDelayMsMax = 500;
/** The serial number of the first root. All other certificates use a log index, which is greater. */
const rootSerial = 1;
const connectDisabled = 'Connect must be enabled in order to use this endpoint';

type CaMethod = 'ConnectCA.Roots' | 'ConnectCA.ConfigurationGet' | 'ConnectCA.ConfigurationSet' | 'ConnectCA.Sign';
/** A CA command without its datacenter. */
type CaOperation = WithoutDatacenter<CARequest>;
type WithoutDatacenter<T> = T extends unknown ? Omit<T, 'Datacenter'> : never;
type NewConfiguration = Omit<CAConfiguration, keyof RaftIndex>;

interface ConnectCaOptions {
  readonly random: Random;
  readonly enabled: boolean;
  /** The primary datacenter, which owns the root. */
  readonly primary: string;
  /** The initial settings of a new CA (`connect.ca_config`), already validated by `ca-config.ts`. */
  readonly settings: CaSettings;
  readonly logger: Logger;
  /**
   * Whether to create the root on first use instead of at startup. The root may never be needed, and creating it uses
   * as much memory as registering many services.
   */
  readonly lazyRoot: boolean;
  /** Returns the domain and datacenters in `server.<dc>.<domain>`. No leaf certificate may contain such a name. */
  readonly serverNames: () => ServerNameScope;
}

interface CertificateTemplate {
  readonly commonName: string;
  readonly uri: string;
  readonly publicKey: KeyObject;
  readonly dnsNames?: readonly string[];
  readonly ipAddresses?: readonly string[];
  readonly isAuthority: boolean;
  readonly authoritiesBelow?: number;
  readonly ttlMs: number;
}

interface SignedCertificate {
  /** The serial number, which is a log index. */
  readonly index: number;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  readonly pem: string;
  /** The certificate followed by its intermediates, in PEM format. */
  readonly chain: string;
}

export class ConnectCa {
  readonly #endpoint: EndpointDependencies;
  readonly #options: ConnectCaOptions;
  readonly #isPrimary: boolean;
  /** The root creation in flight, which concurrent callers share. */
  #pendingRoot: Promise<void> | undefined;
  #pruneTimer: Timer | undefined;
  /** The earliest time at which the rate limit allows the next signature, in monotonic ms. */
  #nextSigningMs = 0;

  constructor(endpoint: EndpointDependencies, options: ConnectCaOptions) {
    this.#endpoint = endpoint;
    this.#options = options;
    this.#isPrimary = options.primary === endpoint.datacenter;
  }

  get handlers(): Handlers<CaMethod> {
    const endpoint = this.#endpoint;
    return {
      'ConnectCA.Roots': async (request, signal) => {
        await this.#requireReady();
        return await endpoint.queries.run(request, (watch) => this.#readRoots(watch), signal);
      },
      'ConnectCA.ConfigurationGet': async () => this.#requireEnabled(),
      'ConnectCA.ConfigurationSet': async (request) => {
        const { ClusterID, State } = this.#requireEnabled();
        requireUnchangedState(request.Config.State, State);
        await this.#setConfiguration({ ...request.Config, ClusterID, State: null });
        return null;
      },
      'ConnectCA.Sign': async (request) => {
        await this.#requireReady();
        return await this.#issueLeaf(this.#validateLeafCsr(await parseLeafCsr(request.CSR)));
      },
    };
  }

  /** Returns the SPIFFE trust domain, or undefined if Connect is disabled. */
  trustDomain(): string | undefined {
    const { config } = this.#state;
    return this.#options.enabled && config !== undefined ? `${config.ClusterID}.consul` : undefined;
  }

  /** Initializes the CA configuration and the root if they do not exist. It runs on the leader. */
  async start(): Promise<void> {
    if (!this.#options.enabled) return;
    const { config } = this.#state;
    if (config === undefined) await this.#writeInitialConfiguration();
    else this.#warnAboutIgnoredSettings(config);
    // Only the primary datacenter creates and prunes roots. A secondary replicates them.
    if (!this.#isPrimary) return;
    this.#schedulePrune();
    if (!this.#options.lazyRoot) await this.#ensureRoot();
    await this.#useConsulProviderId();
  }

  /** Stops pruning roots. */
  stop(): void {
    this.#pruneTimer?.cancel();
  }

  /**
   * Signs the intermediate certificate of another datacenter. The caller must check permissions.
   * @returns the certificate in PEM format.
   * @throws CallError
   */
  async signIntermediate(csr: string): Promise<string> {
    const { primary, random } = this.#options;
    if (!this.#isPrimary)
      throw new CallError(`not the primary datacenter: only ${primary} signs intermediate CA certificates`);
    const config = await this.#requireReady();
    const { id, uri, publicKey } = await parseCsr(csr);
    if (id?.kind !== 'authority') throw new CallError('SPIFFE ID in CSR must be a CA ID');
    requireTrustDomain(id, this.trustDomain() ?? '');
    const { pem } = await this.#sign({
      commonName: `sec-${random.uuid().slice(0, 7)}.consul.ca.${config.ClusterID.slice(0, 8)}.consul`,
      uri,
      publicKey,
      isAuthority: true,
      authoritiesBelow: 0,
      ttlMs: intermediateTtlMs(config.Config),
    });
    return pem;
  }

  /** The CA tables of the store. They are looked up on every use, because a snapshot restore replaces them. */
  get #state(): EndpointDependencies['store']['connectCa'] {
    return this.#endpoint.store.connectCa;
  }

  #requireEnabled(): CAConfiguration {
    const { config } = this.#state;
    if (!this.#options.enabled || config === undefined) throw new CallError(connectDisabled);
    return config;
  }

  /** Like `#requireEnabled`, but also creates the root if it is created lazily. */
  async #requireReady(): Promise<CAConfiguration> {
    const config = this.#requireEnabled();
    if (this.#options.lazyRoot && this.#isPrimary) await this.#ensureRoot();
    return config;
  }

  #requireProvider(): CAProviderState {
    const { provider } = this.#state;
    if (provider !== undefined) return provider;
    const { primary } = this.#options;
    const { datacenter } = this.#endpoint;
    throw new CallError(
      this.#isPrimary
        ? 'no active CA root: retry when the cluster has a leader'
        : `no active CA root: the primary datacenter ${primary} has not signed the intermediate CA of ${datacenter} yet`,
    );
  }

  #activeRoot(): CARoot | undefined {
    return this.#state.roots().result.find(({ Active }) => Active);
  }

  #readRoots(watch?: string[]): CARoots {
    const { index, result } = this.#state.roots(watch);
    return {
      ...queryMeta(this.#endpoint, index),
      // Consul always reports false here, and clients expect that.
      KnownLeader: false,
      ActiveRootID: this.#activeRoot()?.ID ?? '',
      TrustDomain: this.trustDomain() ?? '',
      Roots: result,
    };
  }

  /**
   * Writes a CA command to the log. Resolves to false if a check-and-set operation failed because its index was
   * outdated.
   */
  #propose(operation: CaOperation): Promise<CommandResult<'ConnectCA'>> {
    const { log, datacenter } = this.#endpoint;
    return log.propose({ type: 'ConnectCA', request: { Datacenter: datacenter, ...operation } });
  }

  /** Allocates a unique serial number by writing a log entry and returning its index. */
  #nextSerial(): Promise<number> {
    const { log, datacenter } = this.#endpoint;
    return log.propose({ type: 'ConnectCALeaf', request: { Datacenter: datacenter, Op: 'increment-index' } });
  }

  async #writeInitialConfiguration(): Promise<void> {
    const { settings, random } = this.#options;
    const Config = {
      ClusterID: clusterIdOf(settings) || random.uuid(),
      Provider: 'consul',
      Config: initialCaSettings(settings),
      State: null,
      ForceWithoutCrossSigning: false,
    };
    await this.#propose({ Op: 'set-config', Config });
  }

  #warnAboutIgnoredSettings(stored: CAConfiguration): void {
    const { settings, logger } = this.#options;
    const ignored = differingSettings(settings, stored.Config, this.#state.provider?.RootCert);
    if (ignored.length === 0) return;
    logger.warn('connect.ca_config only applies to a new CA; change the existing CA with "connect ca set-config"', {
      ignored_settings: ignored.join(','),
    });
  }

  async #setConfiguration(config: NewConfiguration): Promise<void> {
    const { Provider, Config } = config;
    if (Provider !== 'consul') {
      throw new CallError(`could not initialize provider: unknown CA provider ${JSON.stringify(Provider)}`);
    }
    requireValidCaSettings(Config);
    // Only a request with a private key can rotate the root, so the current root is loaded, or created, only in that
    // case.
    if (Config?.['PrivateKey']) {
      this.#requireRootOwner();
      await this.#ensureRoot();
      const current = this.#requireProvider();
      if (hasDifferentRoot(Config, current)) return await this.#rotateRoot(config, current);
    }
    await this.#propose({ Op: 'set-config', Config: { ...config, Config: Config && withoutRoot(Config) } });
    await this.#useConsulProviderId();
  }

  /**
   * Moves the root's private key to the ID that Consul derives from the configuration. Otherwise a Consul server that
   * becomes the leader or restores a snapshot finds no key and fails.
   */
  async #useConsulProviderId(): Promise<void> {
    const { provider, config } = this.#state;
    if (!this.#isPrimary || provider === undefined || provider.IntermediateCert || config === undefined) return;
    const ID = consulProviderId(config.Config);
    if (provider.ID === ID) return;
    await this.#propose({ Op: 'set-provider-state', ProviderState: { ...provider, ID } });
    await this.#propose({ Op: 'delete-provider-state', ProviderState: provider });
  }

  #requireRootOwner(): void {
    if (this.#isPrimary) return;
    const { primary } = this.#options;
    throw new CallError(
      `error configuring provider: all datacenters share the root certificate of ${primary}; set PrivateKey and RootCert in that datacenter`,
    );
  }

  async #ensureRoot(): Promise<void> {
    // An existing root is kept, unless this datacenter used to be a secondary. It then has only an intermediate
    // certificate and lacks the root's key, so it needs a new root.
    if (this.#state.roots().result.length > 0 && !this.#state.provider?.IntermediateCert) return;
    this.#pendingRoot ??= this.#createRoot(this.#requireEnabled()).finally(() => (this.#pendingRoot = undefined));
    await this.#pendingRoot;
  }

  async #createRoot({ ClusterID, Config }: CAConfiguration): Promise<void> {
    const { settings, random } = this.#options;
    const created = await makeCaRoot(ClusterID, settings, random, this.#endpoint.clock, rootSerial);
    const Index = this.#state.rootsIndex;
    const Roots = [...this.#retire(this.#state.roots().result), created.root];
    await this.#propose({
      Op: 'set-provider-state',
      ProviderState: { ...providerState(created), ID: consulProviderId(Config) },
    });
    await this.#propose({ Op: 'set-roots', Index, Roots });
  }

  /**
   * Rotates to a new root. The old root cross-signs it and stays in the list until its last certificate has expired, so
   * a peer that has only one of the two roots still trusts all certificates.
   */
  async #rotateRoot(config: NewConfiguration, oldProvider: CAProviderState): Promise<void> {
    const { random, logger } = this.#options;
    const { rootsIndex, config: oldConfig } = this.#state;
    const settings = config.Config ?? {};
    const created = await makeCaRoot(
      config.ClusterID,
      settings,
      random,
      this.#endpoint.clock,
      await this.#nextSerial(),
    );
    const { root } = created;
    const provider = providerState(created);
    const oldRoots = this.#state.roots().result.filter(({ ID }) => ID !== root.ID);
    const crossSigned = await this.#crossSign(root.RootCert, oldProvider, config);
    await this.#propose({ Op: 'set-provider-state', ProviderState: provider });
    const applied = await this.#propose({
      Op: 'set-roots-config',
      Index: rootsIndex,
      Roots: [...this.#retire(oldRoots), { ...root, IntermediateCerts: [crossSigned] }],
      Config: { ...config, Config: withoutRoot(settings), ModifyIndex: oldConfig?.ModifyIndex ?? 0 },
    });
    await this.#propose({ Op: 'delete-provider-state', ProviderState: applied === false ? provider : oldProvider });
    if (applied === false) throw new CallError('the CA was modified concurrently: try again');
    await this.#useConsulProviderId();
    logger.info('CA rotated to new root', { id: root.ID });
  }

  /** Signs the new root certificate with the old root's key. The result is valid until the old root is pruned. */
  async #crossSign(rootCert: string, oldProvider: CAProviderState, config: NewConfiguration): Promise<string> {
    const nowMs = this.#endpoint.clock.wallMs();
    return await crossSign(rootCert, {
      issuer: oldProvider.RootCert,
      signingKey: createPrivateKey(oldProvider.PrivateKey),
      serial: BigInt(await this.#nextSerial()),
      notBeforeMs: nowMs - backdatingMs,
      notAfterMs: nowMs + oldRootRetentionMs(config.Config) + pruneIntervalMs,
    });
  }

  /** Marks the active root as rotated out. */
  #retire(roots: readonly CARoot[]): readonly CARoot[] {
    const { clock } = this.#endpoint;
    return roots.map((root) =>
      root.Active ? { ...root, Active: false, RotatedOutAt: rfc3339(clock.wallMs()) } : root,
    );
  }

  #schedulePrune(): void {
    const { logger } = this.#options;
    this.#pruneTimer?.cancel();
    this.#pruneTimer = this.#endpoint.clock.after(pruneIntervalMs, () => {
      this.#schedulePrune();
      this.#pruneRoots().catch((error: unknown) => logger.warn('failed to prune unused CA roots', { error }));
    });
  }

  /** Removes the retired roots whose certificates have all expired. */
  async #pruneRoots(): Promise<void> {
    const { config, rootsIndex } = this.#state;
    const roots = this.#state.roots().result;
    const nowMs = this.#endpoint.clock.wallMs();
    const remaining = roots.filter((root) => !isPrunableRoot(root, nowMs, config?.Config ?? null));
    if (remaining.length === roots.length) return;
    const Roots = remaining.length > 1 ? remaining : remaining.map((root) => ({ ...root, IntermediateCerts: null }));
    await this.#propose({ Op: 'set-roots', Index: rootsIndex, Roots });
    this.#options.logger.info('pruned unused CA roots', { count: roots.length - remaining.length });
  }

  /** Checks that the CSR belongs to this trust domain, datacenter and namespace, and returns it in the form to sign. */
  #validateLeafCsr(csr: LeafCsr): LeafCsr {
    const trustDomain = this.trustDomain() ?? '';
    // The trust domain in an agent's CSR is overwritten, because an agent does not learn it until it receives its first
    // certificate.
    const id = csr.id.kind === 'agent' ? { ...csr.id, trustDomain } : csr.id;
    requireTrustDomain(id, trustDomain);
    requireSameDatacenter(id, this.#endpoint.datacenter);
    requireDefaultNamespace(id);
    return { ...csr, id, uri: id.kind === 'agent' ? spiffeUri(id) : csr.uri };
  }

  async #issueLeaf(csr: LeafCsr): Promise<IssuedCert> {
    const { id, ...subject } = csr;
    const config = this.#requireEnabled();
    rejectServerNames(subject.dnsNames, this.#options.serverNames());
    await this.#throttle(certificatesPerSecond(config.Config));
    const domain = `${config.ClusterID.slice(0, 8)}.consul`;
    const [name, suffix] =
      id.kind === 'service' ? [id.service, `.svc.${id.namespace}.${domain}`] : [id.agent, `.agnt.${domain}`];
    const signed = await this.#sign({
      ...subject,
      commonName:
        Array.from(name)
          .slice(0, commonNameLengthMax - suffix.length)
          .join('') + suffix,
      isAuthority: false,
      ttlMs: leafTtlMs(config.Config),
    });
    return issuedCert(csr, signed);
  }

  /** Delays a request to keep within `CSRMaxPerSecond`. @throws CallError if the delay would be too long. */
  async #throttle(perSecond: number): Promise<void> {
    if (perSecond === 0) return;
    const { clock } = this.#endpoint;
    const nowMs = clock.monotonicMs();
    const slotMs = Math.max(nowMs, this.#nextSigningMs);
    if (slotMs - nowMs > signingDelayMsMax) throw new CallError(signingRateExceeded);
    this.#nextSigningMs = slotMs + 1000 / perSecond;
    if (slotMs > nowMs) await sleep(clock, slotMs - nowMs);
  }

  /** Signs a certificate with the CA's key, which belongs to the root or to an intermediate certificate. */
  async #sign(template: CertificateTemplate): Promise<SignedCertificate> {
    const index = await this.#nextSerial();
    const provider = this.#requireProvider();
    const issuer = provider.IntermediateCert || provider.RootCert;
    const validity = this.#validityPeriod(issuer, template.ttlMs);
    const signingKey = createPrivateKey(provider.PrivateKey);
    const pem = await makeCertificate({ ...template, ...validity, serial: BigInt(index), issuer, signingKey });
    return { ...validity, index, pem, chain: this.#chainOf(pem, provider, validity) };
  }

  /** @throws CallError if the issuer has expired. */
  #validityPeriod(issuer: string, ttlMs: number): Pick<SignedCertificate, 'notBeforeMs' | 'notAfterMs'> {
    const { clock, datacenter } = this.#endpoint;
    const { primary } = this.#options;
    const nowMs = clock.wallMs();
    const issuerExpiryMs = Date.parse(new X509Certificate(issuer).validTo);
    if (issuerExpiryMs <= nowMs) {
      const expiry = rfc3339(issuerExpiryMs);
      throw new CallError(
        this.#isPrimary
          ? `the root CA of ${datacenter} expired on ${expiry}: replace it with "portolan connect ca rotate"`
          : `the intermediate CA of ${datacenter} expired on ${expiry}: ${primary} must renew it`,
      );
    }
    // A certificate must not outlive its issuer: peers would reject it, and it would not be renewed in time.
    return { notBeforeMs: nowMs - backdatingMs, notAfterMs: Math.min(nowMs + ttlMs, issuerExpiryMs) };
  }

  /**
   * Builds the chain in TLS handshake order: the direct issuer, then the cross-signed certificates for older roots. One
   * that would expire before the leaf is omitted once it is a leaf's lifetime old. By then, every peer has renewed its
   * certificate and has received the new root with it.
   */
  #chainOf(
    pem: string,
    { IntermediateCert }: CAProviderState,
    leaf: Pick<SignedCertificate, 'notBeforeMs' | 'notAfterMs'>,
  ): string {
    const isObsolete = ({ validFrom, validTo }: X509Certificate): boolean =>
      Date.parse(validTo) < leaf.notAfterMs &&
      leaf.notBeforeMs - Date.parse(validFrom) >= leaf.notAfterMs - leaf.notBeforeMs;
    const crossSigned = (this.#activeRoot()?.IntermediateCerts ?? []).filter(
      (cert) => cert !== IntermediateCert && !isObsolete(new X509Certificate(cert)),
    );
    return [pem, IntermediateCert ?? '', ...crossSigned].join('');
  }
}

/**
 * Rejects changes to `State`, which only the CA provider may write. The built-in provider does not use that field.
 * @throws CallError
 */
function requireUnchangedState(given: CAConfiguration['State'], stored: CAConfiguration['State']): void {
  if (Object.entries(given ?? {}).some(([key, value]) => stored?.[key] !== value))
    throw new CallError(caStateIsReadOnly);
}

function providerState({ root, privateKey }: NewCaRoot): CAProviderState {
  return { ID: root.ID, PrivateKey: privateKey, RootCert: root.RootCert };
}

function issuedCert({ id, uri }: LeafCsr, { index, notBeforeMs, notAfterMs, chain }: SignedCertificate): IssuedCert {
  return {
    SerialNumber: hexPairs(bytesOf(index)),
    CertPEM: chain,
    ...(id.kind === 'service'
      ? { Service: id.service, ServiceURI: uri }
      : { Service: '', ServiceURI: '', Agent: id.agent, AgentURI: uri }),
    ValidAfter: rfc3339(notBeforeMs),
    ValidBefore: rfc3339(notAfterMs),
    CreateIndex: index,
    ModifyIndex: index,
  };
}

function bytesOf(number: number): Uint8Array {
  const hex = number.toString(16);
  return Buffer.from(hex.length % 2 === 0 ? hex : `0${hex}`, 'hex');
}
