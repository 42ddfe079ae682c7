// A throwaway certificate authority for tests.
import { generateKeyPairSync, type KeyObject } from 'node:crypto';
import { makeCertificate } from '../../src/base/codec/index.ts';

export interface KeyPair {
  /** The certificate in PEM format. */
  readonly cert: string;
  readonly key: string;
}

/** The validity period of a certificate. By default it began an hour ago and ends in a day. */
interface Validity {
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

export class TestAuthority {
  readonly cert: string;
  readonly #key: KeyObject;
  #serial = 2n;

  private constructor(cert: string, key: KeyObject) {
    this.cert = cert;
    this.#key = key;
  }

  static async create(name = 'test authority', validity?: Validity): Promise<TestAuthority> {
    const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const cert = await makeCertificate({
      ...certificateFields(name),
      ...validity,
      serial: 1n,
      publicKey,
      signingKey: privateKey,
      isAuthority: true,
    });
    return new TestAuthority(cert, privateKey);
  }

  async issue(name: string, validity?: Validity): Promise<KeyPair> {
    const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const cert = await makeCertificate({
      ...certificateFields(name),
      ...validity,
      serial: this.#serial++,
      issuer: this.cert,
      publicKey,
      signingKey: this.#key,
      isAuthority: false,
    });
    return { cert, key: privateKey.export({ type: 'sec1', format: 'pem' }) };
  }
}

function certificateFields(commonName: string) {
  const hourMs = 3_600_000;
  return {
    commonName,
    uri: `spiffe://test/${encodeURIComponent(commonName)}`,
    notBeforeMs: Date.now() - hourMs,
    notAfterMs: Date.now() + 24 * hourMs,
  };
}
