/** The trusted CAs and the client certificate for checks that use TLS. */
import { constants } from 'node:crypto';
import { isIP } from 'node:net';
import { checkServerIdentity, type ConnectionOptions, createSecureContext, type SecureContext } from 'node:tls';

export interface CheckTls {
  /** The agent's own CA and certificate, given only with `enable_agent_tls_for_checks`. A reload changes them. */
  readonly ca?: string | Buffer | readonly (string | Buffer)[] | undefined;
  readonly cert?: string | Buffer | undefined;
  readonly key?: string | Buffer | undefined;
  /**
   * Returns the root certificates (PEM) to trust if `ca` is not set, or undefined to use the built-in roots of Node.js.
   * It is called only when a TLS check first needs the roots.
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
  const files = [tls.ca, tls.cert, tls.key];
  if (known?.files.every((file, index) => file === files[index]) === true) return known.context;
  const { ca = skipVerify ? undefined : tls.roots?.(), cert, key } = tls;
  const context = createSecureContext({
    ca: ca === undefined ? undefined : [ca].flat(),
    cert,
    key,
    // As in Go, a trusted certificate need not be a root.
    allowPartialTrustChain: true,
    ...(skipVerify && {
      minVersion: 'TLSv1',
      ciphers: 'DEFAULT:@SECLEVEL=0',
      secureOptions: constants.SSL_OP_LEGACY_SERVER_CONNECT,
    }),
  });
  cached.set(skipVerify, { context, files });
  return context;
}

/**
 * Returns the options that require a certificate for `name`. An IP address is verified but not sent as the server name
 * (SNI), because TLS forbids that and newer versions of Node.js throw an error.
 */
export function serverNameOptions(name: string): Pick<ConnectionOptions, 'servername' | 'checkServerIdentity'> {
  // A server name has no final dot (RFC 6066 §3), and HAProxy finds no certificate for one that has.
  if (isIP(name) === 0) return { servername: name.replace(/\.$/, '') };
  return { servername: '', checkServerIdentity: (_host, certificate) => checkServerIdentity(name, certificate) };
}
