/** TLS of HTTP and gRPC checks: whom they trust, and what they show of themselves. */
import { createSecureContext, type SecureContext } from 'node:tls';

export interface CheckTls {
  /** The agent's own CA and certificate, given only with `enable_agent_tls_for_checks`. */
  readonly ca?: string | Buffer | (string | Buffer)[];
  readonly cert?: string | Buffer;
  readonly key?: string | Buffer;
  /** Who is trusted without `ca`, PEM; undefined: Node's own list. Asked with the first check that needs TLS. */
  readonly roots?: () => readonly string[] | undefined;
}

/** Reading all authorities of a system takes some 20 ms, so it is done once for all checks. */
const contexts = new WeakMap<CheckTls, Map<boolean, SecureContext>>();

/** @param skipVerify nothing is verified; then a server may also be as old as it likes, as with the peer. */
export function secureContextOf(tls: CheckTls, skipVerify: boolean): SecureContext {
  const made = contexts.get(tls) ?? new Map<boolean, SecureContext>();
  contexts.set(tls, made);
  const known = made.get(skipVerify);
  if (known !== undefined) return known;
  const { ca = skipVerify ? undefined : tls.roots?.(), cert, key } = tls;
  const context = createSecureContext({
    ca: ca === undefined ? undefined : [ca].flat(),
    cert,
    key,
    ...(skipVerify ? { minVersion: 'TLSv1', ciphers: 'DEFAULT:@SECLEVEL=0' } : {}),
  });
  made.set(skipVerify, context);
  return context;
}
