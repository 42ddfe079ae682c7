/** Translates `connect.ca_config`, the settings of the mesh CA, to the names that the HTTP API uses. */
import type { Settings } from './keys/table.ts';
import type { Warn } from './schema/types-and-merging.ts';

/** The settings that Portolan supports. */
const names = [
  'LeafCertTTL',
  'RotationPeriod',
  'IntermediateCertTTL',
  'PrivateKeyType',
  'PrivateKeyBits',
  'PrivateKey',
  'RootCert',
  'CSRMaxPerSecond',
  'ClusterID',
] as const;

/** Returns the API name for a key. Files use either snake case (`leaf_cert_ttl`) or the API name in any letter case. */
const nameOf = (key: string): string | undefined =>
  names.find((name) => name.toLowerCase() === key.replaceAll('_', '').toLowerCase());

/**
 * Returns the supported settings under their API names, and warns about the others. The settings of a CA provider other
 * than the built-in one are dropped without a warning, because that provider already causes one.
 */
export function caSettings(settings: Settings, warn: Warn): Readonly<Record<string, unknown>> {
  if (!['', 'consul'].includes(settings['connect.ca_provider'])) return {};
  const entries = Object.entries(settings['connect.ca_config'] ?? {});
  const unsupported = entries.flatMap(([key]) => (nameOf(key) === undefined ? [key] : []));
  if (unsupported.length > 0) {
    const key = 'connect.ca_config';
    warn(`no effect in this version: ${key}: the built-in CA does not support ${unsupported.join(', ')}`, key);
  }
  return Object.fromEntries(entries.flatMap(([key, value]) => [[nameOf(key) ?? '', value]]).filter(([key]) => key));
}
