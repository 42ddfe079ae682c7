import { X509Certificate } from 'node:crypto';

/** Returns the first certificate in a PEM text, or undefined if it cannot be parsed. */
export function parseCertificate(pem: string): X509Certificate | undefined {
  try {
    return new X509Certificate(pem);
  } catch {
    return undefined;
  }
}
