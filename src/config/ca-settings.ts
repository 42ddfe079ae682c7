/** `connect.ca_config`: the settings of the mesh's certificate authority, which the HTTP API calls by other names. */
import type { FilledConfig } from './schema/defaults.ts';

/** Settings that do something here. */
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

/** Files have `leaf_cert_ttl`, or the name of the API in any letter case. */
const nameOf = (key: string): string | undefined =>
  names.find((name) => name.toLowerCase() === key.replaceAll('_', '').toLowerCase());

const isOwn = ({ connect }: FilledConfig): boolean => ['', 'consul'].includes(connect?.ca_provider ?? '');

/** Under the names of the API. */
export function caSettings(c: FilledConfig): Readonly<Record<string, unknown>> {
  if (!isOwn(c)) return {};
  const entries = Object.entries(c.connect?.ca_config ?? {});
  return Object.fromEntries(entries.flatMap(([key, value]) => [[nameOf(key) ?? '', value]]).filter(([key]) => key));
}

/** Settings that have no counterpart here; those of another provider go with it. */
export function idleCaSettings(c: FilledConfig): readonly string[] {
  return isOwn(c) ? Object.keys(c.connect?.ca_config ?? {}).filter((key) => nameOf(key) === undefined) : [];
}
