/**
 * Implements `ConnectCA.*`, the built-in certificate authority. The leader of the primary datacenter creates the root,
 * and the leaders of secondary datacenters get an intermediate certificate signed by it (`secondary-ca.ts`). Agents
 * send certificate signing requests (CSRs) for their services.
 */
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { CertificateError, crossSign, makeCertificate, readCertificateRequest } from '../../codec/index.ts';
import { type Logger, type Random, sleep, type Timer } from '../../interfaces/index.ts';
import {
  type CAConfiguration,
  CallError,
  type CAProviderState,
  type CARoot,
  type CARoots,
  type IssuedCert,
  parseSpiffeId,
  type RaftIndex,
  signingRateExceeded,
  type SpiffeId,
  spiffeUri,
} from '../../model/index.ts';
import { type Endpoint, type Handlers, queryMeta, requireDatacenter } from '../endpoint-context.ts';
import {
  bringsOtherRoot,
  type CaSettings,
  certificatesPerSecond,
  clusterIdOf,
  initialCaSettings,
  intermediateTtlMs,
  isOutOfUse,
  keepsOldRootMs,
  leafTtlMs,
  overruledSettings,
  requireValidCaSettings,
  withoutRoot,
} from './ca-config.ts';
import { backdatingMs, hexPairs, makeCaRoot, type NewCaRoot, rfc3339 } from './ca-root.ts';
import { refuseServerNames, type ServerNameScope } from './server-names.ts';

/** The interval at which the leader prunes expired roots, in ms. */
const pruneEveryMs = 3_600_000;
/** The longest time that the `CSRMaxPerSecond` rate limit delays a request before rejecting it, in ms. */
const turnWaitMs = 500;
/** The serial number of the first root. All other certificates use a log index, which is greater. */
const rootSerial = 1;
const connectOff = 'Connect must be enabled in order to use this endpoint';

export interface ConnectCa {
  readonly handlers: Handlers<
    'ConnectCA.Roots' | 'ConnectCA.ConfigurationGet' | 'ConnectCA.ConfigurationSet' | 'ConnectCA.Sign'
  >;
  /**
   * Signs the intermediate certificate of another datacenter. The caller must check permissions.
   * @returns the certificate in PEM format.
   * @throws CallError
   */
  signIntermediate(csr: string): Promise<string>;
  /** Returns the SPIFFE trust domain, or undefined if Connect is disabled. */
  readonly trustDomain: () => string | undefined;
  /** Initializes the CA configuration and the root if they do not exist. It runs on the leader. */
  start(): Promise<void>;
  /** Stops pruning roots. */
  stop(): void;
}

export function createConnectCa(
  endpoint: Endpoint,
  options: {
    readonly random: Random;
    readonly enabled: boolean;
    /** The primary datacenter, which owns the root. Defaults to the local datacenter. */
    readonly primary?: string;
    /** The initial settings of a new CA (`connect.ca_config`), already validated by `ca-config.ts`. */
    readonly settings?: CaSettings;
    readonly logger: Logger;
    /**
     * Whether to create the root on first use. It may never be needed, and creating it uses as much memory as many
     * services.
     */
    readonly makesRootWhenAsked: boolean;
    /** Defines the names that no leaf certificate may have. */
    readonly serverNames: () => ServerNameScope;
  },
): ConnectCa {
  const { store, log, queries, clock, datacenter } = endpoint;
  const { random, enabled, logger, primary = datacenter } = options;
  const isPrimary = primary === datacenter;
  const requireEnabled = (): CAConfiguration => {
    if (!enabled || store.connectCa.config === undefined) throw new CallError(connectOff);
    return store.connectCa.config;
  };
  /** Like `requireEnabled`, but also creates the root if it is created lazily. */
  const requireReady = async (): Promise<CAConfiguration> => {
    const config = requireEnabled();
    if (options.makesRootWhenAsked && isPrimary) await requireRoot();
    return config;
  };
  const trustDomain = (): string | undefined =>
    enabled && store.connectCa.config !== undefined ? `${store.connectCa.config.ClusterID}.consul` : undefined;

  const start = async (): Promise<void> => {
    if (!enabled) return;
    const known = store.connectCa.config;
    if (known !== undefined) {
      const others = overruledSettings(options.settings ?? {}, known.Config, store.connectCa.provider?.RootCert);
      if (others.length > 0) {
        logger.warn('connect.ca_config is for a new authority; change this one with "connect ca set-config"', {
          differs: others.join(','),
        });
      }
    } else {
      const Config = {
        ClusterID: clusterIdOf(options.settings ?? {}) || random.uuid(),
        Provider: 'consul',
        Config: initialCaSettings(options.settings ?? {}),
        State: null,
        ForceWithoutCrossSigning: false,
      };
      await log.propose({ type: 'ConnectCA', request: { Datacenter: datacenter, Op: 'set-config', Config } });
    }
    // A secondary datacenter replicates the primary's roots.
    if (!isPrimary) return;
    pruneLater();
    if (!options.makesRootWhenAsked) await requireRoot();
  };

  /** The root creation in flight, which concurrent callers share. */
  let making: Promise<void> | undefined;
  const requireRoot = async (): Promise<void> => {
    // A former secondary has only an intermediate certificate and lacks the root's key, so it needs a new root.
    if (store.connectCa.roots().result.length > 0 && !store.connectCa.provider?.IntermediateCert) return;
    making ??= makeRoot(requireEnabled()).finally(() => (making = undefined));
    await making;
  };

  const makeRoot = async ({ ClusterID }: CAConfiguration): Promise<void> => {
    const made = await makeCaRoot(ClusterID, options.settings ?? {}, random, clock, rootSerial);
    const write = { Datacenter: datacenter };
    const ProviderState = providerState(made);
    const { rootsIndex: Index } = store.connectCa;
    const Roots = [...retired(store.connectCa.roots().result), made.root];
    await log.propose({ type: 'ConnectCA', request: { ...write, Op: 'set-provider-state', ProviderState } });
    await log.propose({ type: 'ConnectCA', request: { ...write, Op: 'set-roots', Index, Roots } });
  };

  /** Marks the active root as rotated out. */
  const retired = (roots: readonly CARoot[]): readonly CARoot[] =>
    roots.map((root) => (root.Active ? { ...root, Active: false, RotatedOutAt: rfc3339(clock.wallMs()) } : root));

  /** Allocates a unique serial number. */
  const nextSerial = (): Promise<number> =>
    log.propose({ type: 'ConnectCALeaf', request: { Datacenter: datacenter, Op: 'increment-index' } });

  const requireProvider = (): CAProviderState => {
    const { provider } = store.connectCa;
    if (provider === undefined) {
      throw new CallError(
        isPrimary
          ? 'no active CA root: ask again when there is a leader'
          : `no active CA root: the primary datacenter ${primary} has not signed the authority of ${datacenter} yet`,
      );
    }
    return provider;
  };

  /**
   * Rotates to a new root. The old root cross-signs it and stays in the list until its last certificate has expired, so
   * a peer that has only one of the two roots still trusts all certificates.
   */
  const rotate = async (config: Omit<CAConfiguration, keyof RaftIndex>, old: CAProviderState): Promise<void> => {
    const write = { Datacenter: datacenter };
    const { rootsIndex, config: before } = store.connectCa;
    const made = await makeCaRoot(config.ClusterID, config.Config ?? {}, random, clock, await nextSerial());
    const { root } = made;
    const provider = providerState(made);
    const roots = store.connectCa.roots().result;
    const nowMs = clock.wallMs();
    const signedByOld = await crossSign(root.RootCert, {
      issuer: old.RootCert,
      signingKey: createPrivateKey(old.PrivateKey),
      serial: BigInt(await nextSerial()),
      notBeforeMs: nowMs - backdatingMs,
      notAfterMs: nowMs + keepsOldRootMs(config.Config) + pruneEveryMs,
    });
    await log.propose({ type: 'ConnectCA', request: { ...write, Op: 'set-provider-state', ProviderState: provider } });
    const isDone = await log.propose({
      type: 'ConnectCA',
      request: {
        ...write,
        Op: 'set-roots-config',
        Index: rootsIndex,
        Roots: [...retired(roots.filter(({ ID }) => ID !== root.ID)), { ...root, IntermediateCerts: [signedByOld] }],
        Config: { ...config, Config: withoutRoot(config.Config ?? {}), ModifyIndex: before?.ModifyIndex ?? 0 },
      },
    });
    const useless = isDone === false ? provider : old;
    await log.propose({
      type: 'ConnectCA',
      request: { ...write, Op: 'delete-provider-state', ProviderState: useless },
    });
    if (isDone === false) throw new CallError('the authority was changed by somebody else meanwhile: try again');
    logger.info('CA rotated to new root', { id: root.ID });
  };

  /** Removes the retired roots whose certificates have all expired. */
  const prune = async (): Promise<void> => {
    const { config, rootsIndex } = store.connectCa;
    const roots = store.connectCa.roots().result;
    const nowMs = clock.wallMs();
    const kept = roots.filter((root) => !isOutOfUse(root, nowMs, config?.Config ?? null));
    if (kept.length === roots.length) return;
    const Roots = kept.length > 1 ? kept : kept.map((root) => ({ ...root, IntermediateCerts: null }));
    await log.propose({
      type: 'ConnectCA',
      request: { Datacenter: datacenter, Op: 'set-roots', Index: rootsIndex, Roots },
    });
    logger.info('forgot CA roots that are out of use', { count: roots.length - kept.length });
  };
  let pruning: Timer | undefined;
  const pruneLater = (): void => {
    pruning?.cancel();
    pruning = clock.after(pruneEveryMs, () => {
      pruneLater();
      prune().catch((error: unknown) => logger.warn('cannot forget CA roots that are out of use', { error }));
    });
  };

  /** Signs a certificate with the CA's key, which belongs to the root or to an intermediate certificate. */
  const certify = async (wanted: {
    readonly commonName: string;
    readonly uri: string;
    readonly publicKey: KeyObject;
    readonly dnsNames?: readonly string[];
    readonly ipAddresses?: readonly string[];
    readonly isAuthority: boolean;
    readonly authoritiesBelow?: number;
    readonly ttlMs: number;
  }) => {
    const index = await nextSerial();
    const provider = requireProvider();
    const issuer = provider.IntermediateCert || provider.RootCert;
    const nowMs = clock.wallMs();
    const issuerEndsMs = Date.parse(new X509Certificate(issuer).validTo);
    if (issuerEndsMs <= nowMs) {
      throw new CallError(`the authority of ${datacenter} ended on ${rfc3339(issuerEndsMs)}: ${primary} must sign it`);
    }
    const notBeforeMs = nowMs - backdatingMs;
    // A certificate must not outlive its issuer: peers would reject it, and it would not be renewed in time.
    const notAfterMs = Math.min(nowMs + wanted.ttlMs, issuerEndsMs);
    const pem = await makeCertificate({
      ...wanted,
      serial: BigInt(index),
      issuer,
      notBeforeMs,
      notAfterMs,
      signingKey: createPrivateKey(provider.PrivateKey),
    });
    // The chain is in TLS handshake order: the direct issuer comes first, then the cross-signed certificates for older
    // roots.
    const others = (activeRoot()?.IntermediateCerts ?? []).filter((each) => each !== provider.IntermediateCert);
    const chain = [pem, provider.IntermediateCert ?? '', ...others].join('');
    return { index, notBeforeMs, notAfterMs, pem, chain };
  };

  /** The earliest time at which the rate limit allows the next signature, in monotonic ms. */
  let nextTurnMs = 0;
  const waitForTurn = async (perSecond: number): Promise<void> => {
    if (perSecond === 0) return;
    const nowMs = clock.monotonicMs();
    const turnMs = Math.max(nowMs, nextTurnMs);
    if (turnMs - nowMs > turnWaitMs) throw new CallError(signingRateExceeded);
    nextTurnMs = turnMs + 1000 / perSecond;
    if (turnMs > nowMs) await sleep(clock, turnMs - nowMs);
  };

  const issue = async ({ id, ...wanted }: RequestFor<LeafId>): Promise<IssuedCert> => {
    const config = requireEnabled();
    refuseServerNames(wanted.dnsNames, options.serverNames());
    await waitForTurn(certificatesPerSecond(config.Config));
    const domain = `${config.ClusterID.slice(0, 8)}.consul`;
    const { index, notBeforeMs, notAfterMs, chain } = await certify({
      ...wanted,
      commonName: id.kind === 'service' ? `${id.service}.svc.${id.namespace}.${domain}` : `${id.agent}.agnt.${domain}`,
      isAuthority: false,
      ttlMs: leafTtlMs(config.Config),
    });
    return {
      SerialNumber: hexPairs(bytesOf(index)),
      CertPEM: chain,
      ...(id.kind === 'service'
        ? { Service: id.service, ServiceURI: wanted.uri }
        : { Service: '', ServiceURI: '', Agent: id.agent, AgentURI: wanted.uri }),
      ValidAfter: rfc3339(notBeforeMs),
      ValidBefore: rfc3339(notAfterMs),
      CreateIndex: index,
      ModifyIndex: index,
    };
  };

  const activeRoot = (): CARoot | undefined => store.connectCa.roots().result.find(({ Active }) => Active);

  const rootsOf = (watch?: string[]): CARoots => {
    const { index, result } = store.connectCa.roots(watch);
    return {
      ...queryMeta(endpoint, index),
      // Consul always reports false here, and clients expect that.
      KnownLeader: false,
      ActiveRootID: activeRoot()?.ID ?? '',
      TrustDomain: trustDomain() ?? '',
      Roots: result,
    };
  };

  const signIntermediate: ConnectCa['signIntermediate'] = async (csr) => {
    if (!isPrimary) throw new CallError(`not the primary datacenter: ${primary} is, which signs authorities`);
    const config = await requireReady();
    const { id, uri, publicKey } = await readAnyRequest(csr);
    if (id?.kind !== 'authority') throw new CallError('SPIFFE ID in CSR must be that of an authority');
    const domain = trustDomain() ?? '';
    if (id.trustDomain.toLowerCase() !== domain.toLowerCase()) throw otherDomain(id, domain);
    const { pem } = await certify({
      commonName: `sec-${random.uuid().slice(0, 7)}.consul.ca.${config.ClusterID.slice(0, 8)}.consul`,
      uri,
      publicKey,
      isAuthority: true,
      authoritiesBelow: 0,
      ttlMs: intermediateTtlMs(config.Config),
    });
    return pem;
  };

  return {
    trustDomain,
    start,
    stop: () => pruning?.cancel(),
    signIntermediate,
    handlers: {
      'ConnectCA.Roots': async (request, signal) => {
        requireDatacenter(endpoint, request);
        await requireReady();
        return await queries.run(request, rootsOf, signal);
      },
      'ConnectCA.ConfigurationGet': async (request) => {
        requireDatacenter(endpoint, request);
        return requireEnabled();
      },
      'ConnectCA.ConfigurationSet': async (request) => {
        requireDatacenter(endpoint, request);
        const { ClusterID } = requireEnabled();
        const { Provider, Config } = request.Config;
        if (Provider !== 'consul') {
          throw new CallError(`could not initialize provider: unknown CA provider ${JSON.stringify(Provider)}`);
        }
        requireValidCaSettings(Config);
        const wanted = { ...request.Config, ClusterID };
        // The current root is needed only if the request supplies a new one.
        if (Config?.['PrivateKey']) {
          if (!isPrimary) {
            throw new CallError(
              `error configuring provider: all datacenters have the root of ${primary}; give PrivateKey and RootCert there`,
            );
          }
          await requireRoot();
          const inUse = requireProvider();
          if (bringsOtherRoot(Config, inUse)) {
            await rotate(wanted, inUse);
            return null;
          }
        }
        await log.propose({
          type: 'ConnectCA',
          request: {
            Datacenter: datacenter,
            Op: 'set-config',
            Config: { ...wanted, Config: Config && withoutRoot(Config) },
          },
        });
        return null;
      },
      'ConnectCA.Sign': async (request) => {
        requireDatacenter(endpoint, request);
        await requireReady();
        const wanted = await readRequest(request.CSR);
        // An agent does not have the trust domain until it receives its first certificate.
        const id = wanted.id.kind === 'agent' ? { ...wanted.id, trustDomain: trustDomain() ?? '' } : wanted.id;
        refuseStrangers(id, trustDomain() ?? '', datacenter);
        return await issue({ ...wanted, id, uri: id.kind === 'agent' ? spiffeUri(id) : wanted.uri });
      },
    },
  };
}

function providerState({ root, privateKey }: NewCaRoot): CAProviderState {
  return { ID: root.ID, PrivateKey: privateKey, RootCert: root.RootCert };
}

type LeafId = Exclude<SpiffeId, { readonly kind: 'authority' }>;

/** A parsed CSR and the SPIFFE ID that it requests. */
interface RequestFor<Id extends SpiffeId> {
  readonly id: Id;
  readonly uri: string;
  readonly publicKey: KeyObject;
  readonly dnsNames: readonly string[];
  readonly ipAddresses: readonly string[];
}

/** @throws CallError if the CSR is malformed or is not for a service or an agent. */
export async function readRequest(csr: string): Promise<RequestFor<LeafId>> {
  const request = await readAnyRequest(csr);
  const { id } = request;
  if (id === null || id.kind === 'authority') throw new CallError('SPIFFE ID in CSR must be a service ID');
  return { ...request, id };
}

/** @throws CallError unless `csr` is a valid request for the certificate of an agent. */
export async function requireAgentRequest(csr: string): Promise<void> {
  const { id } = await readAnyRequest(csr);
  if (id?.kind !== 'agent') throw new CallError('SPIFFE ID in CSR must be an agent ID');
}

async function readAnyRequest(
  csr: string,
): Promise<Omit<RequestFor<SpiffeId>, 'id'> & { readonly id: SpiffeId | null }> {
  try {
    const { uris, ...request } = await readCertificateRequest(csr);
    if (uris.length > 1) throw new CallError(`CSR SAN contains an invalid number of URIs: ${uris.length}`);
    const [uri = ''] = uris;
    return { ...request, id: parseSpiffeId(uri), uri };
  } catch (error) {
    if (!(error instanceof CertificateError)) throw error;
    throw new CallError(`failed to parse CSR: ${error.message}`, { cause: error });
  }
}

function refuseStrangers(id: LeafId, trustDomain: string, datacenter: string): void {
  if (id.trustDomain.toLowerCase() !== trustDomain.toLowerCase()) throw otherDomain(id, trustDomain);
  if (id.datacenter !== datacenter) throw otherDatacenter(id, datacenter);
}

function otherDomain(id: SpiffeId, trustDomain: string): CallError {
  return new CallError(`SPIFFE ID in CSR from a different trust domain: ${id.trustDomain}, we are ${trustDomain}`);
}

function otherDatacenter(id: LeafId, datacenter: string): CallError {
  return new CallError(`SPIFFE ID in CSR from a different datacenter: ${id.datacenter}, we are ${datacenter}`);
}

function bytesOf(number: number): Uint8Array {
  const hex = number.toString(16);
  return Buffer.from(hex.length % 2 === 0 ? hex : `0${hex}`, 'hex');
}
