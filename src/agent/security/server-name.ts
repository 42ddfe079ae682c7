import type { Config } from '../../config/index.ts';

/** The name that a server's certificate must have with `verify_server_hostname`. */
export function serverNameOf({ dns }: Config, datacenter: string): string {
  return `server.${datacenter}.${dns.domain.replace(/\.$/, '')}`;
}
