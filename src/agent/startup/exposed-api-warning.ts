/** Detects whether other hosts or containers can use the HTTP API without credentials. */
import type { Config } from '../../config/index.ts';
import { isLoopbackLiteral } from '../../environment/index.ts';
import type { Logger } from '../../interfaces/index.ts';
import { hostPort } from '../../lib/index.ts';
import { httpListeners } from '../component-options.ts';

/** Logs a warning if a listener on a non-loopback address is protected by neither ACLs nor client certificates. */
export function warnOfExposedApi(config: Config, logger: Logger): void {
  const { acl, tls } = config;
  if (acl.enabled && acl.defaultPolicy === 'deny') return;
  const verifiesClients = tls.verifyIncoming || tls.verifyIncomingHttps;
  const addresses = httpListeners(config).flatMap((listener) =>
    listener.kind !== 'tcp' || isLoopbackLiteral(listener.host) || (listener.tls && verifiesClients)
      ? []
      : [hostPort(listener.host, listener.port)],
  );
  if (addresses.length === 0) return;
  const protection = acl.enabled ? 'and ACLs allow requests by default' : 'without ACLs';
  logger.warn(`the HTTP API listens beyond loopback ${protection}: anyone who can connect can read and change data`, {
    addresses: addresses.join(','),
    fix: 'enable ACLs with default_policy = "deny", or restrict access with -client=127.0.0.1 or a firewall',
  });
}
