/**
 * Implements AWS Signature Version 4, which authenticates a request without sending the secret key. The canonical form
 * of the request is hashed, and the hash is signed with a key derived from the secret, date, region and service. The
 * service repeats the computation and compares the results.
 *
 * No library is used: `aws4` would replace only this short file, and AWS's signer depends on the SDK core.
 */
import { createHash, createHmac } from 'node:crypto';

export interface AwsCredentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  /** Present for temporary credentials, such as those of a role. */
  readonly sessionToken?: string;
}

export interface SignedRequest {
  readonly method: string;
  readonly url: string;
  /** The headers other than `Host`. Names may use any case and must be unique. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

/** The region, service and time for which the signature is valid. */
export interface SignatureScope {
  readonly region: string;
  /** The service name as it appears in the endpoint, such as `ec2`. */
  readonly service: string;
  /** The current Unix time, in ms. The service tolerates a few minutes of clock skew. */
  readonly wallMs: number;
}

const algorithm = 'AWS4-HMAC-SHA256';

const sha256 = (text: string): string => createHash('sha256').update(text, 'utf8').digest('hex');
const hmac = (key: string | Buffer, text: string): Buffer => createHmac('sha256', key).update(text, 'utf8').digest();

/** Percent-encodes all but RFC 3986's unreserved characters. */
export function uriEncode(text: string): string {
  return encodeURIComponent(text).replace(
    /[!'()*]/g,
    (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}

const byText = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0);

/**
 * Returns the request's headers with the signature headers added.
 * @throws TypeError if the URL is invalid.
 */
export function signRequest(
  request: SignedRequest,
  { region, service, wallMs }: SignatureScope,
  credentials: AwsCredentials,
): Readonly<Record<string, string>> {
  const url = new URL(request.url);
  const time = new Date(wallMs).toISOString().replace(/[-:]|\.\d+/g, '');
  const added = {
    'X-Amz-Date': time,
    ...(credentials.sessionToken !== undefined && { 'X-Amz-Security-Token': credentials.sessionToken }),
  };
  const headers = Object.entries({ ...request.headers, Host: url.host, ...added })
    .map(([name, value]) => [name.toLowerCase(), value.trim().replace(/ +/g, ' ')] as const)
    .sort(([a], [b]) => byText(a, b));
  const signedHeaders = headers.map(([name]) => name).join(';');
  const canonical = [
    request.method,
    // Every service except S3 requires the path to be encoded twice. `URL` has already encoded it once.
    url.pathname.split('/').map(uriEncode).join('/'),
    canonicalQuery(url.searchParams),
    ...headers.map(([name, value]) => `${name}:${value}`),
    '',
    signedHeaders,
    sha256(request.body),
  ].join('\n');

  const day = time.slice(0, 8);
  const scope = `${day}/${region}/${service}/aws4_request`;
  const key = [day, region, service, 'aws4_request'].reduce<string | Buffer>(
    hmac,
    `AWS4${credentials.secretAccessKey}`,
  );
  const signature = hmac(key, [algorithm, time, scope, sha256(canonical)].join('\n')).toString('hex');
  return {
    ...request.headers,
    ...added,
    Authorization: `${algorithm} Credential=${credentials.accessKeyId}/${scope}, SignedHeaders=${signedHeaders}, Signature=${signature}`,
  };
}

function canonicalQuery(parameters: URLSearchParams): string {
  return [...parameters]
    .map(([name, value]) => [uriEncode(name), uriEncode(value)] as const)
    .sort(([a, x], [b, y]) => byText(a, b) || byText(x, y))
    .map(([name, value]) => `${name}=${value}`)
    .join('&');
}
