/** Checks the validity periods of the agent's certificate and of the CA that it depends on. */
import { X509Certificate } from 'node:crypto';
import type { ProblemReport } from '../../base/interfaces/index.ts';

/** A certificate is reported when less than this time remains, in ms (30 days). */
const expiryWarningMs = 30 * 24 * 3_600_000;
/**
 * A short-lived certificate is reported only when less than this fraction of its lifetime remains. Automatic renewal
 * replaces a certificate before that point, so it causes no warning.
 */
const expiryWarningFraction = 0.2;

/** The `setting` of the service mesh CA's root, and of the intermediate certificate of a secondary datacenter. */
const meshSettings = { root: 'connect_root', intermediate: 'connect_intermediate' } as const;

/** What to do about the certificates that do not come from a file, by setting. */
const remedies: Readonly<Record<string, string>> = {
  auto_encrypt:
    'The agent renews it automatically. Check that the servers are reachable, and search the log for auto_encrypt.',
  [meshSettings.root]:
    'Replace the root with "portolan connect ca rotate", or supply your own with "portolan connect ca set-config".',
  [meshSettings.intermediate]:
    'The leader renews it automatically. Check that the primary datacenter is reachable and that its root is valid.',
};

const pemBlock = /-----BEGIN (?:TRUSTED |X509 )?CERTIFICATE-----[^-]+-----END (?:TRUSTED |X509 )?CERTIFICATE-----/g;

/** A certificate and its trusted CAs as PEM. `cert` is "" if the agent has no certificate. */
export interface CertificateSource {
  readonly cert: string;
  readonly ca: readonly string[];
  /** The names of the settings that provide the certificate and the CAs, such as `cert_file`. */
  readonly certSetting: string;
  readonly caSetting: string;
}

/** The certificates with which the service mesh CA currently signs, as PEM. Each is "" if it does not exist. */
export interface MeshCertificates {
  readonly root: string;
  readonly intermediate: string;
}

export interface CertificateValidity {
  readonly role: 'agent' | 'ca';
  readonly setting: string;
  readonly name: string;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

/**
 * Returns the validity periods of the agent's certificate and of its CA. The CA bundle can contain unused or replaced
 * certificates, so one CA is selected as follows:
 * 1. Keep the CAs that issued the agent's certificate. If there is none, keep all CAs.
 * 2. Prefer the CAs whose validity period has begun.
 * 3. Select the CA that expires last.
 */
export function readValidity(source: CertificateSource, nowMs: number): readonly CertificateValidity[] {
  const chain = parseCertificates(source.cert);
  const authorities = source.ca.flatMap(parseCertificates);
  const issuers = authorities.filter((authority) => chain.some((cert) => cert.checkIssued(authority)));
  const [authority] = (issuers.length > 0 ? issuers : authorities)
    .map((cert) => validityOf(cert, 'ca', source.caSetting))
    .sort((a, b) => Number(a.notBeforeMs > nowMs) - Number(b.notBeforeMs > nowMs) || b.notAfterMs - a.notAfterMs);
  // A chain is valid only while all of its certificates are, including the intermediate ones. Report a certificate that
  // is not yet valid, if there is one. Otherwise, report the one that expires first.
  const [own] = chain
    .map((cert) => validityOf(cert, 'agent', source.certSetting))
    .sort((a, b) => Number(b.notBeforeMs > nowMs) - Number(a.notBeforeMs > nowMs) || a.notAfterMs - b.notAfterMs);
  return [own, authority].filter((validity) => validity !== undefined);
}

/**
 * Returns the validity period of a certificate from `auto_encrypt`. The rest of its chain is ignored. A cross-signed
 * root in it is needed only for some days after a rotation, and may expire first.
 */
export function readSignedValidity(chain: string): readonly CertificateValidity[] {
  return parseCertificates(chain)
    .slice(0, 1)
    .map((leaf) => validityOf(leaf, 'agent', 'auto_encrypt'));
}

export function readMeshValidity(mesh: MeshCertificates): readonly CertificateValidity[] {
  return (['root', 'intermediate'] as const).flatMap((kind) =>
    parseCertificates(mesh[kind])
      .slice(0, 1)
      .map((cert) => validityOf(cert, 'ca', meshSettings[kind])),
  );
}

/** Returns the problem of a certificate that is invalid at `nowMs` or expires soon. */
export function validityProblem(validity: CertificateValidity, nowMs: number): ProblemReport | undefined {
  const { role, setting, name, notBeforeMs, notAfterMs } = validity;
  const certificate = `The ${role === 'ca' ? 'CA certificate' : 'certificate'} "${name}" (${setting})`;
  const remedy =
    remedies[setting] ?? `Install a new certificate${role === 'ca' ? ' on all agents' : ''} and run "portolan reload".`;
  if (nowMs > notAfterMs) {
    const cause = `${certificate} expired at ${formatTime(notAfterMs)}, so TLS connections fail.`;
    return { code: 'certificate_expired', subject: setting, cause, remedy };
  }
  if (nowMs < notBeforeMs) {
    return {
      code: 'certificate_not_yet_valid',
      subject: setting,
      cause: `${certificate} is not valid before ${formatTime(notBeforeMs)}, so new TLS connections fail.`,
      remedy: 'Check the clocks of this host and of the host that issued the certificate.',
    };
  }
  // Nothing renews the mesh root, so the full warning time applies however short its lifetime is.
  const lifetimeMs = setting === meshSettings.root ? Infinity : notAfterMs - notBeforeMs;
  if (notAfterMs - nowMs > warningPeriodMs(lifetimeMs)) return undefined;
  return {
    code: 'certificate_expiring',
    subject: setting,
    cause: `${certificate} expires at ${formatTime(notAfterMs)}.`,
    remedy,
  };
}

/** Returns how long before its expiry a credential with this lifetime is reported, in ms. */
export function warningPeriodMs(lifetimeMs: number): number {
  return Math.min(expiryWarningMs, lifetimeMs * expiryWarningFraction);
}

/**
 * Parses the certificates in a PEM text. Malformed blocks are skipped, because the TLS library ignores them or has
 * already rejected them.
 */
export function parseCertificates(pem: string): readonly X509Certificate[] {
  return (pem.match(pemBlock) ?? []).flatMap((block) => {
    try {
      return [new X509Certificate(block)];
    } catch {
      return [];
    }
  });
}

function validityOf(cert: X509Certificate, role: CertificateValidity['role'], setting: string): CertificateValidity {
  // The alternative names are used instead if the certificate has no subject.
  const subject = (cert.subject as string | undefined) ?? cert.subjectAltName ?? '';
  const name = /^CN=(.*)$/m.exec(subject)?.[1] ?? subject.replaceAll('\n', ', ');
  return { role, setting, name, notBeforeMs: Date.parse(cert.validFrom), notAfterMs: Date.parse(cert.validTo) };
}

export function formatTime(ms: number): string {
  return new Date(ms).toISOString().replace('.000Z', 'Z');
}
