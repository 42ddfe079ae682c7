/**
 * `ConnectCA.*`: the built-in certificate authority. The leader of the primary datacenter makes one root for all; those
 * of the others have it sign theirs (`secondary-ca.ts`). Agents send requests for the certificates of their services
 * and get them signed.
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

/** How often the leader looks for roots that are out of use, ms. */
const pruneEveryMs = 3_600_000;
/** How long a request waits for its turn where `CSRMaxPerSecond` is set, ms. */
const turnWaitMs = 500;
/** Number of the first root: those of all other certificates are log indexes, which are greater. */
const rootSerial = 1;
const connectOff = 'Connect must be enabled in order to use this endpoint';

export interface ConnectCa {
  readonly handlers: Handlers<
    'ConnectCA.Roots' | 'ConnectCA.ConfigurationGet' | 'ConnectCA.ConfigurationSet' | 'ConnectCA.Sign'
  >;
  /** Signs the authority of another datacenter; rights are looked at elsewhere. @returns PEM. @throws CallError */
  signIntermediate(csr: string): Promise<string>;
  /** The domain that certificates are valid in; undefined while Connect is off. */
  readonly trustDomain: () => string | undefined;
  /** Names the trust domain, and makes the root unless there is one; a duty of the leader. */
  start(): Promise<void>;
  /** Ends what {@link start} began. */
  stop(): void;
}

export function createConnectCa(
  endpoint: Endpoint,
  options: {
    readonly random: Random;
    readonly enabled: boolean;
    /** The primary datacenter, which has the root; left out: this one. */
    readonly primary?: string;
    /** What a new authority begins with (`connect.ca_config`): `ca-config.ts` has looked at it. */
    readonly settings?: CaSettings;
    readonly logger: Logger;
    /** Not before somebody asks for it, which nobody may: making it takes as much memory as many services. */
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
  /** With a root, wherever one is made on request. */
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
    // Elsewhere the primary's roots are followed.
    if (!isPrimary) return;
    pruneLater();
    if (!options.makesRootWhenAsked) await requireRoot();
  };

  /** Everybody who comes while it is made waits for the same. */
  let making: Promise<void> | undefined;
  const requireRoot = async (): Promise<void> => {
    // Who was a secondary has no key of the root, only one that it signed.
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

  /** The roots when another takes over. */
  const retired = (roots: readonly CARoot[]): readonly CARoot[] =>
    roots.map((root) => (root.Active ? { ...root, Active: false, RotatedOutAt: rfc3339(clock.wallMs()) } : root));

  /** A number that no other certificate has. */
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
   * Another root takes over by these settings. The old one signs it, and stays in the list until the last certificate
   * under it has ended: whoever knows only one of them still trusts everybody.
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

  /** Forgets the roots under which no certificate can be valid any more. */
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

  /** Signs with the authority's key: the root's, or one that the root has signed. */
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
    // What outlives its issuer is refused by everybody, and would not be renewed in time.
    const notAfterMs = Math.min(nowMs + wanted.ttlMs, issuerEndsMs);
    const pem = await makeCertificate({
      ...wanted,
      serial: BigInt(index),
      issuer,
      notBeforeMs,
      notAfterMs,
      signingKey: createPrivateKey(provider.PrivateKey),
    });
    // The nearest issuer first, as it is sent in a handshake; then what leads to older roots.
    const others = (activeRoot()?.IntermediateCerts ?? []).filter((each) => each !== provider.IntermediateCert);
    const chain = [pem, provider.IntermediateCert ?? '', ...others].join('');
    return { index, notBeforeMs, notAfterMs, pem, chain };
  };

  /** When the next certificate may be signed (`CSRMaxPerSecond`), ms on the monotonic clock. */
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
      // The peer never says it knows a leader here, and clients have got used to it.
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
        // Only who brings a root needs the one before.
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
        // An agent does not know the trust domain before it has its first certificate.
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

/** A request for a certificate, with whom it is to be for. */
interface RequestFor<Id extends SpiffeId> {
  readonly id: Id;
  readonly uri: string;
  readonly publicKey: KeyObject;
  readonly dnsNames: readonly string[];
  readonly ipAddresses: readonly string[];
}

/** @throws CallError when it is no request, or for somebody else than a service or an agent. */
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
