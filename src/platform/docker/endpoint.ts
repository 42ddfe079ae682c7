/**
 * Where the Docker engine is, as the docker command finds it: DOCKER_HOST with DOCKER_TLS_VERIFY, DOCKER_TLS and
 * DOCKER_CERT_PATH, else the context in force, else the system's socket. Two habits of our own stay: without a port, TLS
 * means 2376; and TLS variables alone do not turn away from a socket that is there.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { EngineError } from '../../interfaces/index.ts';
import { trimTrailing } from '../../lib/index.ts';
import { type ChosenContext, chosenContext, dockerConfigDir, readContext, readOptional } from './context.ts';

export interface EngineTls {
  /** undefined: what Node trusts. */
  readonly ca: Buffer | undefined;
  readonly cert: Buffer | undefined;
  readonly key: Buffer | undefined;
  /** Whether the engine's certificate must be of `ca`. */
  readonly verify: boolean;
}

export type EngineEndpoint = (
  | { readonly kind: 'unix'; readonly url: string; readonly socketPath: string }
  | {
      readonly kind: 'tcp';
      readonly url: string;
      readonly host: string;
      readonly port: number;
      /** Goes before the path of each request; "" or with a leading slash. */
      readonly basePath: string;
      readonly tls: EngineTls | undefined;
    }
) & {
  /** Why it is another engine than the docker command's, where it is. */
  readonly departure?: string;
};

type Env = Readonly<Record<string, string | undefined>>;

const socketDefault = '/var/run/docker.sock';
export const engineUrlDefault = `unix://${socketDefault}`;
const hostDefault = 'localhost';
const portPlain = 2375;
const portTls = 2376;

/**
 * @param url overrides DOCKER_HOST (a configuration key or flag).
 * @throws EngineError when the address cannot be used, or a certificate file cannot be read.
 */
export function engineEndpoint(env: Env, url?: string): EngineEndpoint {
  const given = (url || env['DOCKER_HOST'] || '').trim();
  if (given !== '') return endpointAt(given, (scheme) => tlsOfEnvironment(env, scheme));
  let departure: string | undefined;
  try {
    const context = chosenContext(env);
    if (context !== undefined) return endpointOfContext(env, context);
  } catch (error) {
    // A variable is meant for this process. config.json is its user's: an agent that watches this machine's engine goes
    // on doing so, and says why.
    if (env['DOCKER_CONTEXT']) throw error;
    departure = (error as Error).message;
  }
  const isTlsOnly = asksForTls(env) && !existsSync(socketDefault);
  const endpoint = endpointAt(isTlsOnly ? 'tcp://' : engineUrlDefault, (scheme) => tlsOfEnvironment(env, scheme));
  return departure === undefined ? endpoint : { ...endpoint, departure };
}

function endpointOfContext(env: Env, { name, source }: ChosenContext): EngineEndpoint {
  try {
    const { host, skipVerify, ca, cert, key } = readContext(env, name);
    const hasTls = ca !== undefined || cert !== undefined || skipVerify;
    return endpointAt(host || engineUrlDefault, () => (hasTls ? { ca, cert, key, verify: !skipVerify } : undefined));
  } catch (cause) {
    throw new EngineError(
      `the docker context "${name}" (${source}) cannot be used: ${(cause as Error).message}`,
      undefined,
      { cause },
    );
  }
}

function endpointAt(given: string, tlsOf: (scheme: string) => EngineTls | undefined): EngineEndpoint {
  // `host:port` is TCP. A path is none of docker's forms; the text is Consul's own.
  const match = /^([a-z]+):\/\/(.*)$/i.exec(/^[^/]+$/.test(given) ? `tcp://${given}` : given);
  const unparsable = (cause?: unknown): EngineError =>
    new EngineError(`unable to parse docker host \`${given}\``, undefined, { cause });
  if (match === null) throw unparsable();
  const scheme = match[1]!.toLowerCase();
  const rest = match[2]!;
  if (scheme === 'unix') return { kind: 'unix', url: given, socketPath: rest || socketDefault };
  if (scheme === 'ssh' || scheme === 'npipe' || scheme === 'fd') {
    throw new EngineError(
      `${given}: ${scheme}:// is not supported here; use unix:///path/docker.sock or tcp://host:port`,
      undefined,
    );
  }
  let parsed: URL;
  try {
    parsed = new URL(`tcp://${/^(?:[:/]|$)/.test(rest) ? hostDefault : ''}${rest}`);
  } catch (cause) {
    throw unparsable(cause);
  }
  const tls = tlsOf(scheme);
  return {
    kind: 'tcp',
    url: match[0],
    host: parsed.hostname.replace(/^\[|\]$/g, ''),
    port: parsed.port === '' ? (tls === undefined ? portPlain : portTls) : Number(parsed.port),
    basePath: trimTrailing(parsed.pathname, '/'),
    tls,
  };
}

function asksForTls(env: Env): boolean {
  return Boolean(env['DOCKER_TLS_VERIFY'] || env['DOCKER_TLS']);
}

function tlsOfEnvironment(env: Env, scheme: string): EngineTls | undefined {
  const verify = Boolean(env['DOCKER_TLS_VERIFY']);
  if (!asksForTls(env) && scheme !== 'https') return undefined;
  const dir = env['DOCKER_CERT_PATH'] || dockerConfigDir(env);
  const read = (name: string): Buffer | undefined => {
    const path = join(dir, name);
    try {
      const content = readOptional(path);
      if (content !== undefined || name !== 'ca.pem' || !verify) return content;
      throw new Error('no such file');
    } catch (cause) {
      throw new EngineError(
        `cannot read ${path}: ${(cause as Error).message}; DOCKER_TLS_VERIFY is set, so DOCKER_CERT_PATH must name a folder with ca.pem, and cert.pem and key.pem where the engine asks for them`,
        undefined,
        { cause },
      );
    }
  };
  return { ca: read('ca.pem'), cert: read('cert.pem'), key: read('key.pem'), verify };
}
