/**
 * Parses JWTs, which consist of three base64 parts: a header, claims and a signature over both. Format errors use
 * Consul's messages. The signature is verified in jwt-keys.ts.
 */
import { GoJsonError, parseGoJson } from '../../../../base/codec/index.ts';
import { CallError } from '../../../../base/model/index.ts';

/** The maximum length of a login token, in characters. Common HTTP servers do not allow longer headers. */
const bearerMax = 64 * 1024;

export type Claims = Readonly<Record<string, unknown>>;

/** A parsed JWT (RFC 7515, compact form) whose signature has not been verified. */
export interface SignedToken {
  readonly header: Claims;
  /** Null if the payload is not a valid claims object. */
  readonly claims: Claims | null;
}

/** Removes whitespace as Consul does, because a token that is read from a file usually ends with a newline. */
export function withoutWhitespace(token: string): string {
  return token.replaceAll(/[\t\n\f\r ]/g, '');
}

/**
 * @param errorPrefix the prefix for error messages.
 * @throws CallError
 */
export function parseSignedToken(bearer: string, errorPrefix: string): SignedToken {
  const parts = bearer.length > bearerMax ? [] : bearer.split('.');
  if (parts.length !== 3) {
    throw new CallError(`${errorPrefix}square/go-jose: compact JWS format must have three parts`);
  }
  const [head = '', body = '', signature = ''] = parts;
  const bytes = (part: string): Uint8Array => {
    const invalidAt = part.search(/[^\w-]/);
    const end = invalidAt >= 0 ? invalidAt : part.length % 4 === 1 ? part.length - 1 : -1;
    if (end >= 0) throw new CallError(`${errorPrefix}illegal base64 data at input byte ${end}`);
    return Buffer.from(part, 'base64url');
  };
  let header: unknown;
  try {
    const given = bytes(head);
    header = given.length === 0 ? {} : parseGoJson(given);
  } catch (error) {
    if (!(error instanceof GoJsonError)) throw error;
    throw new CallError(`${errorPrefix}${error.message}`);
  }
  const claims = bytes(body);
  bytes(signature);
  return { header: objectOf(header) ?? {}, claims: claimsOf(claims) };
}

/** Parses the claims. Returns null unless they are a JSON object whose time claims are numbers. */
export function claimsOf(bytes: Uint8Array | null): Claims | null {
  if (bytes === null) return null;
  let claims: Claims | null;
  try {
    claims = objectOf(JSON.parse(Buffer.from(bytes).toString('utf8')));
  } catch {
    return null;
  }
  const isTime = (value: unknown): boolean => value === undefined || value === null || typeof value === 'number';
  return claims !== null && ['iat', 'nbf', 'exp'].every((name) => isTime(claims[name])) ? claims : null;
}

function objectOf(value: unknown): Claims | null {
  return typeof value === 'object' && value !== null && !Array.isArray(value) ? (value as Claims) : null;
}
