import type { Config } from '../../base/config/index.ts';
import { parseCertificates } from './certificate-validity.ts';

/** The name that a server's certificate must have with `verify_server_hostname`. */
export function serverNameOf({ dns }: Config, datacenter: string): string {
  return `server.${datacenter}.${dns.domain.replace(/\.$/, '')}`;
}

/** Returns a warning if other agents will reject this server's certificate (PEM) because of its names. */
export function serverNameWarnings(config: Config, cert: string): readonly string[] {
  if (!config.server.enabled || !config.tls.verifyServerHostname) return [];
  const name = serverNameOf(config, config.datacenter);
  const [leaf] = parseCertificates(cert);
  if (leaf === undefined || leaf.checkHost(name) !== undefined) return [];
  return [
    `The certificate in cert_file is not valid for ${name}, so other agents will reject this server. ` +
      `Create one with "portolan tls cert create -server -dc=${config.datacenter}".`,
  ];
}
