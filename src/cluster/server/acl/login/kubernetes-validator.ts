/**
 * Implements `kubernetes` auth methods. A container presents its service account token, and the Kubernetes API
 * validates the token and returns its account. An annotation on the account can override the service name.
 */
import { GoJsonError, parseGoJson } from '../../../../base/codec/index.ts';
import type { Clock, HttpClient } from '../../../../base/interfaces/index.ts';
import { messageOf, redactUrlAndQuery, trimTrailing, withTimeout } from '../../../../base/lib/index.ts';
import { CallError } from '../../../../base/model/index.ts';
import type { Identity, Validator } from './auth-method-validator.ts';
import { invalidMethod } from './jwt-settings.ts';
import { parseSignedToken, withoutWhitespace } from './jwt-parser.ts';
import { parseCertificate } from './parse-certificate.ts';

/** The timeout of a request to the Kubernetes API, in ms. */
const requestTimeoutMs = 10_000;
/** The annotation on a service account whose value replaces the account's name in the login identity. */
const nameAnnotation = 'consul.hashicorp.com/service-name';
const settingNames = ['Host', 'CACert', 'ServiceAccountJWT'] as const;

interface KubernetesSettings {
  readonly host: string;
  /** The CA certificate of the API server, in PEM format. */
  readonly ca: string;
  /** The token of a service account that may review tokens and read service accounts. */
  readonly token: string;
}

/** @throws CallError if the configuration is invalid. */
export function kubernetesValidator(
  config: Readonly<Record<string, unknown>> | null,
  deps: { readonly clock: Clock; readonly http: HttpClient },
): Validator {
  const settings = readSettings(config ?? {});
  return {
    fields: { serviceaccount: { struct: { namespace: 'string', name: 'string', uid: 'string' } } },
    variables: ['namespace', 'name', 'uid'].map((name) => `serviceaccount.${name}`),
    check: () => Promise.resolve(),
    validate: async (bearer) => {
      const token = withoutWhitespace(bearer);
      parseSignedToken(token, 'failed to parse and validate JWT: ');
      const account = await reviewToken(settings, deps, token);
      return identityOf({ ...account, name: await annotatedName(settings, deps, account) });
    },
  };
}

interface Account {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
}

function identityOf(account: Account): Identity {
  return {
    selectable: { serviceaccount: account },
    variables: Object.fromEntries(Object.entries(account).map(([name, value]) => [`serviceaccount.${name}`, value])),
  };
}

function readSettings(config: Readonly<Record<string, unknown>>): KubernetesSettings {
  const known = settingNames.map((name) => name.toLowerCase());
  const unknown = Object.keys(config).filter((name) => !known.includes(name.toLowerCase()));
  if (unknown.length > 0) {
    const problem = `* '' has invalid keys: ${unknown.toSorted().join(', ')}`;
    throw invalidMethod(`error decoding config: 1 error(s) decoding:\n\n${problem}`);
  }
  const given = new Map(Object.entries(config).map(([name, value]) => [name.toLowerCase(), value]));
  const setting = (name: (typeof settingNames)[number]): string => {
    const value = given.get(name.toLowerCase());
    if (typeof value === 'string' && value !== '') return value;
    throw invalidMethod(`Config.${name} is required`);
  };
  // Consul also accepts `host` and `host:port` instead of a URL, so a missing scheme defaults to HTTPS.
  const host = trimTrailing(`${setting('Host').includes('://') ? '' : 'https://'}${setting('Host')}`, '/');
  const ca = setting('CACert');
  if (parseCertificate(ca) === undefined) {
    throw invalidMethod('error parsing kubernetes ca cert: data does not contain any valid RSA or ECDSA certificates');
  }
  if (!/^https?:\/\//i.test(host) || !URL.canParse(host))
    throw invalidMethod('Config.Host must be a host, host:port, or an http or https URL');
  const token = withoutWhitespace(setting('ServiceAccountJWT'));
  try {
    parseSignedToken(token, 'Config.ServiceAccountJWT is not a valid JWT: ');
  } catch (error) {
    throw invalidMethod(messageOf(error));
  }
  return { host, ca, token };
}

type Document = Readonly<Record<string, unknown>>;

/**
 * Returns the token's service account, using a `TokenReview`.
 * @throws CallError
 */
async function reviewToken(
  settings: KubernetesSettings,
  deps: { readonly clock: Clock; readonly http: HttpClient },
  token: string,
): Promise<Account> {
  const review = { kind: 'TokenReview', apiVersion: 'authentication.k8s.io/v1', spec: { token } };
  const response = await callApi(settings, deps, 'POST', '/apis/authentication.k8s.io/v1/tokenreviews', review);
  const status = objectOf(response['status']);
  const failed = (reason: string): CallError => new CallError(`lookup failed: ${reason}`);
  const error = textOf(status['error']);
  if (error !== '') throw failed(error);
  if (status['authenticated'] !== true) throw failed('service account jwt not valid');
  const user = objectOf(status['user']);
  const [system, kind, namespace, name, ...more] = textOf(user['username']).split(':');
  if (system !== 'system' || kind !== 'serviceaccount' || !namespace || !name || more.length > 0) {
    throw failed('unexpected username format');
  }
  return { namespace, name, uid: textOf(user['uid']) };
}

/**
 * Returns the name from the service account's annotation, or the account's own name if it has no such annotation.
 * @throws CallError if the account cannot be read.
 */
async function annotatedName(
  settings: KubernetesSettings,
  deps: { readonly clock: Clock; readonly http: HttpClient },
  { namespace, name }: Account,
): Promise<string> {
  const path = `/api/v1/namespaces/${encodeURIComponent(namespace)}/serviceaccounts/${encodeURIComponent(name)}`;
  try {
    const { metadata } = await callApi(settings, deps, 'GET', path);
    return textOf(objectOf(objectOf(metadata)['annotations'])[nameAnnotation]) || name;
  } catch (error) {
    if (!(error instanceof CallError)) throw error;
    throw new CallError(`annotation lookup failed: ${error.message}`, { cause: error });
  }
}

/** @throws CallError with the API's error message, if the response has one. */
async function callApi(
  { host, ca, token }: KubernetesSettings,
  { clock, http }: { readonly clock: Clock; readonly http: HttpClient },
  method: 'GET' | 'POST',
  path: string,
  body?: object,
): Promise<Document> {
  const url = `${host}${path}`;
  const late = (): Error => new Error('context deadline exceeded');
  const { status, ...response } = await withTimeout(clock, requestTimeoutMs, late, undefined, (signal) =>
    http({
      method,
      url,
      headers: {
        Authorization: `Bearer ${token}`,
        Accept: 'application/json',
        ...(body === undefined ? {} : { 'Content-Type': 'application/json' }),
      },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
      ca,
      signal,
    }),
  ).catch((error: unknown) => {
    const verb = method === 'GET' ? 'Get' : 'Post';
    // Credentials in the URL are redacted, because unauthenticated callers receive this error.
    throw new CallError(`${verb} ${JSON.stringify(redactUrlAndQuery(url))}: ${messageOf(error)}`, {
      cause: error,
    });
  });
  const document = parseDocument(response.body);
  if (status >= 200 && status <= 299) return document;
  throw new CallError(textOf(document['message']) || `the Kubernetes API returned ${status} ${response.statusText}`);
}

function parseDocument(text: string): Document {
  try {
    return objectOf(parseGoJson(Buffer.from(text)));
  } catch (error) {
    if (error instanceof GoJsonError) return {};
    throw error;
  }
}

function objectOf(value: unknown): Document {
  return typeof value === 'object' && value !== null && !Array.isArray(value) ? (value as Document) : {};
}

function textOf(value: unknown): string {
  return typeof value === 'string' ? value : '';
}
