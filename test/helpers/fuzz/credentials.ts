/** The keys and tokens of a fuzzer run. */
import { generateKeyPairSync, sign } from 'node:crypto';
import { TestAuthority } from '../certificates.ts';

export const managementToken = 'fuzz-management-token';
export const gossipKey = Buffer.alloc(32, 1).toString('base64');
/** The JWT auth method that every round starts with. */
export const loginMethod = 'fuzz-login';

export interface Credentials {
  readonly publicKey: string;
  readonly caCertificate: string;
  /** Returns a JWT with the given claims (JSON text) that {@link publicKey} verifies. */
  readonly signJwt: (claims: string) => string;
}

export async function createCredentials(): Promise<Credentials> {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const encode = (text: string): string => Buffer.from(text).toString('base64url');
  return {
    publicKey: publicKey.export({ type: 'spki', format: 'pem' }),
    caCertificate: (await TestAuthority.create()).cert,
    signJwt: (claims) => {
      const content = `${encode('{"alg":"ES256","typ":"JWT"}')}.${encode(claims)}`;
      const signature = sign('sha256', Buffer.from(content), { key: privateKey, dsaEncoding: 'ieee-p1363' });
      return `${content}.${signature.toString('base64url')}`;
    },
  };
}
