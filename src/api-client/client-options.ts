/**
 * Resolves the address and connection settings of the API client. Flags override environment variables, which override
 * defaults. There is one exception, which clients rely on: a non-empty token file overrides every other token, even one
 * given by flag. Each environment variable has a `PORTOLAN_` form and a `CONSUL_` form, and the `PORTOLAN_` form takes
 * precedence.
 */
import { readFileSync } from 'node:fs';
import type { ConnectionOptions } from 'node:tls';
import { decodePem, decodeText } from '../base/codec/index.ts';
import { goErrnoText, messageOf, trimTrailing } from '../base/lib/index.ts';
import { listCaFiles } from './ca-directory.ts';

const addressDefault = '127.0.0.1:8500';
/** Matches characters that are not allowed in an HTTP header value. */
const invalidTokenCharacter = /[^\t\u0020-\u007e\u0080-\u00ff]/;

/** The values of the client flags. A flag that was not given is undefined or "". */
export interface ClientFlags {
  /** The agent's address, as `host:port`, `http://…`, `https://…` or `unix://PATH`. A URL can have a path. */
  readonly httpAddr?: string | undefined;
  readonly token?: string | undefined;
  readonly tokenFile?: string | undefined;
  readonly caFile?: string | undefined;
  readonly caPath?: string | undefined;
  readonly clientCert?: string | undefined;
  readonly clientKey?: string | undefined;
  readonly tlsServerName?: string | undefined;
  readonly datacenter?: string | undefined;
  readonly namespace?: string | undefined;
  readonly stale?: boolean | undefined;
}

/** TLS settings, with certificates and keys loaded as PEM text. */
interface ClientTls {
  /** The CA certificates to trust instead of the system roots. */
  readonly ca: readonly string[] | undefined;
  readonly cert: string | undefined;
  readonly key: string | undefined;
  readonly serverName: string | undefined;
  /** Whether to verify the server's certificate. */
  readonly verify: boolean;
  /** Returns a client certificate that is renewed while the client runs. It is called for each connection. */
  readonly issuedIdentity?: () => { readonly cert: string; readonly key: string } | undefined;
}

export interface ClientOptions {
  readonly scheme: 'http' | 'https';
  /** `host[:port]`, or the socket path if `unix` is set. */
  readonly address: string;
  readonly unix: boolean;
  /** The path below which a reverse proxy serves the API, such as `/consul`. It has no trailing slash. */
  readonly pathPrefix?: string;
  /** The ACL token, or "" for none. */
  readonly token: string;
  /** `user:password` for basic authentication. */
  readonly auth: string | undefined;
  /** The datacenter that is sent as the `dc` query parameter with every request. */
  readonly datacenter: string | undefined;
  /** The Consul Enterprise namespace that is sent as the `ns` query parameter with every request. */
  readonly namespace: string | undefined;
  /** Whether the `stale` query parameter is sent with every request. */
  readonly stale?: true;
  readonly tls: ClientTls;
  /** A warning about a probable mistake in the settings that does not prevent requests. */
  readonly warning?: string;
  /** Returns the options that trust the system's CAs, for HTTPS without `tls.ca`. By default, Node.js's CAs apply. */
  readonly systemTrust?: () => Pick<ConnectionOptions, 'ca' | 'secureContext'>;
}

/**
 * Returns the value of `PORTOLAN_name`, falling back to `CONSUL_name`. An empty value counts as unset. A trailing line
 * break is removed, because an environment file saved on Windows leaves a carriage return in every value.
 */
function clientEnv(env: NodeJS.ProcessEnv, name: string): string | undefined {
  const read = (prefix: string): string | undefined => env[`${prefix}_${name}`]?.replace(/[\r\n]+$/, '');
  return read('PORTOLAN') || read('CONSUL') || undefined;
}

/**
 * Merges flags, environment variables and defaults, and reads the files that they refer to.
 * @throws Error `Error loading token file: open F: no such file or directory` or `Unknown protocol scheme: S`. It also
 * throws for an unreadable certificate, an invalid boolean variable, or an invalid character in the address or token.
 */
export function resolveClientOptions(env: NodeJS.ProcessEnv, flags: ClientFlags = {}): ClientOptions {
  const pick = (flag: string | undefined, name: string): string | undefined => flag || clientEnv(env, name);
  const destination = parseAddress(
    pick(flags.httpAddr, 'HTTP_ADDR')?.trim() || addressDefault,
    boolEnv(env, 'HTTP_SSL') ?? false,
  );
  const tokenFile = pick(flags.tokenFile, 'HTTP_TOKEN_FILE');
  const fileToken = tokenFile === undefined ? '' : readTextOrThrow('token file', tokenFile, decodeText).trim();
  const token = fileToken || (pick(flags.token, 'HTTP_TOKEN')?.trim() ?? '');
  if (invalidTokenCharacter.test(token)) {
    const source = fileToken === '' ? '-token or CONSUL_HTTP_TOKEN' : tokenFile;
    throw new Error(`the ACL token in ${source} contains a line break or another invalid character`);
  }
  const flagToken = flags.token?.trim() ?? '';
  const isFlagOverridden = flagToken !== '' && flagToken !== token;
  return {
    ...destination,
    token,
    ...(isFlagOverridden && { warning: overriddenTokenWarning(env, flags) }),
    // An empty token file causes only a warning, because Consul accepts it and clusters without ACLs need no token.
    ...(tokenFile !== undefined &&
      token === '' && { warning: `the token file ${tokenFile} is empty, so requests are sent without an ACL token` }),
    auth: clientEnv(env, 'HTTP_AUTH'),
    datacenter: flags.datacenter || undefined,
    namespace: pick(flags.namespace, 'NAMESPACE'),
    ...(flags.stale === true && { stale: true }),
    tls: readTls(
      pick(flags.caFile, 'CACERT'),
      pick(flags.caPath, 'CAPATH'),
      pick(flags.clientCert, 'CLIENT_CERT'),
      pick(flags.clientKey, 'CLIENT_KEY'),
      pick(flags.tlsServerName, 'TLS_SERVER_NAME'),
      boolEnv(env, 'HTTP_SSL_VERIFY') ?? true,
    ),
  };
}

function overriddenTokenWarning(env: NodeJS.ProcessEnv, { tokenFile }: ClientFlags): string {
  if (tokenFile) return '-token is ignored, because -token-file takes precedence.';
  const variable = `${env.PORTOLAN_HTTP_TOKEN_FILE?.trim() ? 'PORTOLAN' : 'CONSUL'}_HTTP_TOKEN_FILE`;
  return `-token is ignored, because ${variable} takes precedence. Unset the variable, or use -token-file.`;
}

function parseAddress(text: string, ssl: boolean): Pick<ClientOptions, 'scheme' | 'address' | 'unix' | 'pathPrefix'> {
  if (/[\p{Cc}\p{Zl}\p{Zp}]/u.test(text)) {
    throw new Error(
      `the address ${JSON.stringify(text)} contains a control character; check -http-addr or CONSUL_HTTP_ADDR`,
    );
  }
  const at = text.indexOf('://');
  const prefix = at === -1 ? 'http' : text.slice(0, at);
  const address = at === -1 ? text : text.slice(at + 3);
  switch (prefix) {
    case 'http': // With `CONSUL_HTTP_SSL=true`, HTTPS is used even if the address starts with `http://`.
      return { scheme: ssl ? 'https' : 'http', ...splitPath(address), unix: false };
    case 'https':
      return { scheme: 'https', ...splitPath(address), unix: false };
    case 'unix':
      return { scheme: ssl ? 'https' : 'http', address, unix: true };
    default:
      throw new Error(`Unknown protocol scheme: ${prefix}`);
  }
}

/** Splits `host:port/path`. A trailing slash is removed, because addresses copied from a browser often have one. */
function splitPath(text: string): Pick<ClientOptions, 'address' | 'pathPrefix'> {
  const trimmed = trimTrailing(text, '/');
  const slash = trimmed.indexOf('/');
  // Text that starts with a slash has no host. It is probably the path of a socket, and must not reach the default host.
  return slash < 1 ? { address: trimmed } : { address: trimmed.slice(0, slash), pathPrefix: trimmed.slice(slash) };
}

function readTls(
  caFile: string | undefined,
  caPath: string | undefined,
  certFile: string | undefined,
  keyFile: string | undefined,
  serverName: string | undefined,
  verify: boolean,
): ClientTls {
  if ((certFile === undefined) !== (keyFile === undefined)) {
    throw new Error(
      'both client cert and client key must be provided: set -client-cert and -client-key (or CONSUL_CLIENT_CERT and CONSUL_CLIENT_KEY)',
    );
  }
  let ca: string[] | undefined;
  if (caFile !== undefined) ca = [readTextOrThrow('CA file', caFile, decodePem)];
  else if (caPath !== undefined) ca = listCaFiles(caPath).map((path) => readTextOrThrow('CA file', path, decodePem));
  return {
    ca,
    cert: certFile === undefined ? undefined : readTextOrThrow('client cert', certFile, decodePem),
    key: keyFile === undefined ? undefined : readTextOrThrow('client key', keyFile, decodePem),
    serverName,
    verify,
  };
}

function readTextOrThrow(description: string, path: string, decode: typeof decodeText): string {
  // The errors below quote the path, so they would print a private key that was given in place of a path.
  if (path.includes('PRIVATE KEY-----')) {
    throw new Error(`Error loading ${description}: expected the path of a file, but got a private key`);
  }
  let bytes: Buffer;
  try {
    bytes = readFileSync(path);
  } catch (error) {
    throw new Error(`Error loading ${description}: ${goFileError('open', path, error)}`, { cause: error });
  }
  try {
    return decode(bytes);
  } catch (error) {
    throw new Error(`Error loading ${description}: ${path}: ${messageOf(error)}`, { cause: error });
  }
}

/** Formats a file error like Go: `open F: no such file or directory`. */
export function goFileError(operation: string, path: string, error: unknown): string {
  return `${operation} ${path}: ${goErrnoText(error)}`;
}

const booleans: Readonly<Record<string, boolean>> = {
  1: true,
  t: true,
  T: true,
  true: true,
  TRUE: true,
  True: true,
  0: false,
  f: false,
  F: false,
  false: false,
  FALSE: false,
  False: false,
};

function boolEnv(env: NodeJS.ProcessEnv, name: string): boolean | undefined {
  const text = clientEnv(env, name);
  if (text === undefined) return undefined;
  const value = booleans[text];
  if (value === undefined) throw new Error(`CONSUL_${name}: "${text}" is not a boolean; use true or false`);
  return value;
}
