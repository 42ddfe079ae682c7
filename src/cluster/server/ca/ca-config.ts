/**
 * Validates the settings of the built-in certificate authority, with Consul's error messages. If the settings contain a
 * root certificate and key, both are moved to the provider state before the settings are stored.
 */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import {
  CertificateError,
  formatGoDurationMs,
  GoDurationError,
  parseGoDurationMs,
  requireSigningKey,
} from '../../../base/codec/index.ts';
import { nsPerMs } from '../../../base/lib/index.ts';
import { type CAConfiguration, CallError, type CAProviderState, type CARoot } from '../../../base/model/index.ts';
import { isUuid } from '../../state/index.ts';

type StoredCaSettings = CAConfiguration['Config'];
export type CaSettings = Readonly<Record<string, unknown>>;

const defaultSettings = { LeafCertTTL: '72h', RotationPeriod: '2160h', IntermediateCertTTL: '8760h' };
/** The settings that contain a root certificate and its private key. They are never returned to clients. */
const rootKeys = ['PrivateKey', 'RootCert'] as const;

const hourMs = 3_600_000;
const leafTtlMsDefault = 72 * hourMs;
const leafTtlMsMin = hourMs;
const leafTtlMsMax = 365 * 24 * hourMs;
const intermediateTtlMsDefault = 365 * 24 * hourMs;
const intermediateTtlMsMin = 3 * hourMs;
const durationKeys = ['LeafCertTTL', 'RotationPeriod', 'IntermediateCertTTL'] as const;
const keyBits: Readonly<Record<string, { readonly allowed: readonly number[]; readonly problem: string }>> = {
  ec: { allowed: [224, 256, 384, 521], problem: 'EC key length must be one of (224, 256, 384, 521) bits' },
  rsa: { allowed: [2048, 4096], problem: 'RSA key length must be 2048 or 4096 bits' },
};

/** Returns the configured lifetime of service and agent certificates, in ms. */
export function leafTtlMs(settings: StoredCaSettings): number {
  return storedMs(settings, 'LeafCertTTL', leafTtlMsDefault);
}

/** Returns the configured lifetime of the secondary datacenters' intermediate certificates, in ms. */
export function intermediateTtlMs(settings: StoredCaSettings): number {
  return storedMs(settings, 'IntermediateCertTTL', intermediateTtlMsDefault);
}

/** Returns how long a root is retained after a rotation, in ms, which is twice the lifetime of a leaf certificate. */
export function oldRootRetentionMs(settings: StoredCaSettings): number {
  return 2 * leafTtlMs(settings);
}

/** Returns whether a root may be deleted because it was retired so long ago that all its certificates have expired. */
export function isPrunableRoot(
  { Active, RotatedOutAt = '' }: Pick<CARoot, 'Active' | 'RotatedOutAt'>,
  nowMs: number,
  settings: StoredCaSettings,
): boolean {
  const outMs = Date.parse(RotatedOutAt);
  return !Active && outMs > 0 && outMs < nowMs - oldRootRetentionMs(settings);
}

function storedMs(settings: StoredCaSettings, key: (typeof durationKeys)[number], defaultMs: number): number {
  const given = settings?.[key];
  return given === undefined || given === '' ? defaultMs : durationMs(key, given, []);
}

/** Returns the configured signing rate limit per second, or 0 for no limit. */
export function certificatesPerSecond(settings: StoredCaSettings): number {
  return Math.max(0, Number(settings?.['CSRMaxPerSecond'] ?? 0)) || 0;
}

/** @throws CallError if the settings are invalid. */
export function requireValidCaSettings(settings: StoredCaSettings): void {
  const problems: string[] = [];
  const durations = new Map(
    durationKeys.flatMap((key) => {
      const given = settings?.[key];
      return given === undefined || given === '' ? [] : [[key, durationMs(key, given, problems)] as const];
    }),
  );
  const rate = settings?.['CSRMaxPerSecond'];
  if (typeof rate === 'string' && (rate.trim() === '' || Number.isNaN(Number(rate)))) {
    problems.push(
      `cannot parse 'CSRMaxPerSecond' as float: strconv.ParseFloat: parsing ${JSON.stringify(rate)}: invalid syntax`,
    );
  }
  const bits = settings?.['PrivateKeyBits'];
  if (typeof bits === 'object' && bits !== null) problems.push(unconvertible('PrivateKeyBits', 'int', bits));
  if (problems.length > 0) {
    const lines = problems.toSorted().map((problem) => `* ${problem}`);
    throw providerError(`error decoding config: ${lines.length} error(s) decoding:\n\n${lines.join('\n')}`);
  }
  const leaf = durations.get('LeafCertTTL') ?? leafTtlMsDefault;
  if (leaf < leafTtlMsMin)
    throw providerError(`leaf cert TTL must be greater or equal than ${formatGoDurationMs(leafTtlMsMin)}`);
  if (leaf > leafTtlMsMax) throw providerError(`leaf cert TTL must be less than ${formatGoDurationMs(leafTtlMsMax)}`);
  if ((durations.get('IntermediateCertTTL') ?? Infinity) < intermediateTtlMsMin) {
    throw providerError('Intermediate Cert TTL must be greater or equal than 3h');
  }
  requireKeyKind(settings);
  requireUsableRoot(settings ?? {});
}

/** Returns the settings to store for a new CA. */
export function initialCaSettings(settings: CaSettings): CaSettings {
  return { ...defaultSettings, ...withoutCluster(withoutRoot(settings)) };
}

/** Returns the cluster ID from `connect.ca_config`, or "" if a random ID should be generated. */
export function clusterIdOf({ ClusterID }: CaSettings): string {
  return typeof ClusterID === 'string' ? ClusterID : '';
}

/** Returns whether the settings supply a root that differs from the active root. */
export function hasDifferentRoot({ PrivateKey, RootCert }: CaSettings, inUse: CAProviderState): boolean {
  if (typeof PrivateKey !== 'string' || PrivateKey === '') return false;
  if (typeof RootCert === 'string' && RootCert !== '') return RootCert.trim() !== inUse.RootCert.trim();
  return !new X509Certificate(inUse.RootCert).checkPrivateKey(createPrivateKey(PrivateKey));
}

/** Returns the names of the configured settings that differ from those of the existing CA. */
export function differingSettings(
  settings: CaSettings,
  stored: StoredCaSettings,
  root: string | undefined,
): readonly string[] {
  const others = Object.entries(withoutCluster(withoutRoot(settings))).filter(
    ([key, value]) => String(stored?.[key]) !== String(value),
  );
  // The cluster ID is not compared, because it cannot be changed.
  const { RootCert } = settings;
  const isOtherRoot = typeof RootCert === 'string' && root !== undefined && RootCert.trim() !== root.trim();
  return [...others.map(([key]) => key), ...(isOtherRoot ? ['RootCert'] : [])];
}

/**
 * Runs {@link requireValidCaSettings} and the additional checks for a new CA.
 * @throws CallError
 */
export function requireUsableCaSettings(settings: CaSettings): void {
  requireValidCaSettings(settings);
  const clusterId = settings['ClusterID'] ?? '';
  if (clusterId !== '' && !(typeof clusterId === 'string' && isUuid(clusterId))) {
    throw providerError('cluster_id must be a UUID');
  }
  if (settings['PrivateKeyType'] !== 'rsa' && Number(settings['PrivateKeyBits']) === 224) {
    throw providerError('224-bit keys are not supported for the root certificate; use 256 bits');
  }
}

function requireUsableRoot({ PrivateKey = '', RootCert = '' }: CaSettings): void {
  if (PrivateKey === '' && RootCert === '') return;
  if (PrivateKey === '') throw providerError('must provide a private key when providing a root cert');
  const key = readPem('PrivateKey', PrivateKey, createPrivateKey);
  try {
    requireSigningKey(key);
  } catch (error) {
    throw error instanceof CertificateError ? providerError(error.message) : error;
  }
  if (RootCert === '') return;
  const certificate = readPem('RootCert', RootCert, (pem) => new X509Certificate(pem));
  if (!certificate.ca) throw providerError('RootCert is not a CA certificate');
  if (!certificate.checkPrivateKey(key)) throw providerError('PrivateKey does not match RootCert');
}

/** Removes `RootCert` and `PrivateKey` from the settings, unless their value is the empty string. */
export function withoutRoot(settings: CaSettings): CaSettings {
  return Object.fromEntries(
    Object.entries(settings).filter(([key, value]) => value === '' || !rootKeys.some((each) => each === key)),
  );
}

function withoutCluster(settings: CaSettings): CaSettings {
  return Object.fromEntries(Object.entries(settings).filter(([key]) => key !== 'ClusterID'));
}

function readPem<T>(key: string, pem: unknown, read: (pem: string) => T): T {
  try {
    return read(String(pem));
  } catch (error) {
    throw new CallError(`error configuring provider: ${key} must be PEM text, not the name of a file`, {
      cause: error,
    });
  }
}

function requireKeyKind(settings: StoredCaSettings): void {
  const type = settings?.['PrivateKeyType'] ?? '';
  if (type === '') return;
  const kind = typeof type === 'string' && Object.hasOwn(keyBits, type) ? keyBits[type] : undefined;
  if (kind === undefined) throw providerError("private key type must be either 'ec' or 'rsa'");
  const bits = settings?.['PrivateKeyBits'];
  if (bits !== undefined && !kind.allowed.includes(Number(bits))) throw providerError(kind.problem);
}

function durationMs(key: string, given: unknown, problems: string[]): number {
  if (typeof given === 'number') return given / nsPerMs;
  if (typeof given === 'string') {
    try {
      return parseGoDurationMs(given);
    } catch (error) {
      if (!(error instanceof GoDurationError)) throw error;
      problems.push(`error decoding '${key}': ${error.message}`);
      return 0;
    }
  }
  problems.push(unconvertible(key, 'time.Duration', given));
  return 0;
}

function unconvertible(key: string, type: string, given: unknown): string {
  const kind = Array.isArray(given) ? '[]interface {}' : 'map[string]interface {}';
  return `'${key}' expected type '${type}', got unconvertible type '${kind}'`;
}

function providerError(text: string): CallError {
  return new CallError(`error configuring provider: ${text}`);
}
