/** The trusted CAs and the client certificate for checks that use TLS. */
import { constants } from 'node:crypto';
import { isIP } from 'node:net';
import { checkServerIdentity, createSecureContext, DEFAULT_CIPHERS, type SecureContext } from 'node:tls';

export interface CheckTls {
  /** The agent's own CA and certificate, given only with `enable_agent_tls_for_checks`. A reload changes them. */
  readonly ca?: string | Buffer | readonly (string | Buffer)[] | undefined;
  readonly cert?: string | Buffer | undefined;
  readonly key?: string | Buffer | undefined;
  /** With that setting, Consul expects this name in every target's certificate, so it is accepted too. */
  readonly agentName?: string | undefined;
  /**
   * Returns the root certificates (PEM) to trust if `ca` is not set, or undefined to use the built-in roots of Node.js.
   * It is called only when a TLS check needs the roots, and must return the same list while they are unchanged.
   */
  readonly roots?: () => readonly string[] | undefined;
}

interface CachedContext {
  readonly context: SecureContext;
  /** The CA, certificate and key from which the context was created. */
  readonly files: readonly unknown[];
}

/**
 * A cache of TLS contexts that all checks share, because loading the system CAs for a new context takes about 20 ms.
 */
const contexts = new WeakMap<CheckTls, Map<boolean, CachedContext>>();

/**
 * Returns the cached TLS context for these settings.
 * @param skipVerify disables certificate verification. As in Consul, old TLS versions, old ciphers and servers without
 * secure renegotiation are then accepted too.
 */
export function secureContextOf(tls: CheckTls, skipVerify: boolean): SecureContext {
  const cached = contexts.get(tls) ?? new Map<boolean, CachedContext>();
  contexts.set(tls, cached);
  const known = cached.get(skipVerify);
  const { ca = skipVerify ? undefined : tls.roots?.(), cert, key } = tls;
  const files = [ca, cert, key];
  if (known?.files.every((file, index) => file === files[index]) === true) return known.context;
  const context = createSecureContext({
    ca: ca === undefined ? undefined : [ca].flat(),
    cert,
    key,
    // As in Go, a trusted certificate need not be a root.
    allowPartialTrustChain: true,
    // Node.js excludes DHE, but a server that offers nothing else is still healthy.
    ciphers: DEFAULT_CIPHERS.replace('!kDHE', ''),
    ...(skipVerify && {
      minVersion: 'TLSv1',
      ciphers: 'DEFAULT:@SECLEVEL=0',
      secureOptions: constants.SSL_OP_LEGACY_SERVER_CONNECT,
    }),
  });
  cached.set(skipVerify, { context, files });
  return context;
}

export interface TargetTls {
  readonly tls: CheckTls;
  readonly skipVerify: boolean;
  readonly serverName: string | undefined;
}

/** Returns the function that verifies the name in the certificate of `host`. The check's server name replaces the host. */
export function identityCheckOf(host: string, { tls, serverName }: TargetTls): typeof checkServerIdentity {
  const otherName = serverName ? undefined : tls.agentName;
  return (_sentName, certificate) => {
    const error = checkServerIdentity(serverName || host, certificate);
    return otherName === undefined || checkServerIdentity(otherName, certificate) !== undefined ? error : undefined;
  };
}

/**
 * Returns the server name to send (SNI). TLS forbids an IP address and a final dot (RFC 6066 §3). Newer versions of
 * Node.js throw an error for the first, and HAProxy finds no certificate for the second.
 */
export function sentServerName(name: string): string {
  return isIP(name) === 0 ? name.replace(/\.$/, '') : '';
}
