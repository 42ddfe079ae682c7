/** Keeps the names that identify servers (`server.<dc>.<domain>`) out of the certificates that the mesh CA signs. */
import { CallError } from '../../../base/model/index.ts';

/**
 * The DNS labels that select a kind of lookup, such as `service` in `web.service.consul`. These labels must not be
 * mistaken for the `<dc>` in the reserved name `server.<dc>.<domain>`. Otherwise an ingress gateway, for example, could
 * not get its certificate for `*.ingress.<domain>`.
 */
const lookupLabels: ReadonlySet<string> = new Set(['addr', 'connect', 'ingress', 'node', 'query', 'service']);
/**
 * The characters allowed in a DNS name. Other characters, such as NUL or a comma, are rejected because TLS libraries
 * disagree on how to parse them.
 */
const hostNameCharacters = /^[\w*.-]+$/;

export interface ServerNameScope {
  /** The DNS domain, with or without the final dot. */
  readonly domain: string;
  /** The names of the known datacenters. */
  readonly datacenters: readonly string[];
}

/** @throws CallError if a name is malformed, or a TLS client could accept it as the name of a server. */
export function rejectServerNames(dnsNames: readonly string[], scope: ServerNameScope): void {
  for (const name of dnsNames) {
    if (!hostNameCharacters.test(name)) {
      throw new CallError(`CSR contains an invalid DNS name: ${JSON.stringify(name)}`);
    }
    if (matchesServerName(name, scope)) {
      throw new CallError(`CSR contains a DNS name that is reserved for servers: ${JSON.stringify(name)}`);
    }
  }
}

/**
 * Returns whether a certificate name could identify a server. Both `server.<dc>.<domain>` and
 * `<node>.server.<dc>.<domain>` do. `<dc>` does not have to be a known datacenter, because that datacenter may join
 * later.
 */
function matchesServerName(name: string, { domain, datacenters }: ServerNameScope): boolean {
  const labels = labelsOf(name).toReversed();
  const domainLabels = labelsOf(domain).toReversed();
  const [datacenter, role, ...prefix] = labels.slice(domainLabels.length);
  if (datacenter === undefined || role === undefined) return false;
  if (!domainLabels.every((label, index) => labelMatches(labels[index]!, label))) return false;
  if (lookupLabels.has(datacenter) && !datacenters.some((known) => known.toLowerCase() === datacenter)) return false;
  return prefix.length === 0 ? labelMatches(role, 'server') : role === 'server';
}

/**
 * Compares two DNS labels. A pattern that contains `*` is treated as matching every label, because some TLS libraries
 * accept partial wildcards such as `s*` and others do not.
 */
function labelMatches(pattern: string, label: string): boolean {
  return pattern === label || pattern.includes('*');
}

function labelsOf(name: string): readonly string[] {
  return name
    .toLowerCase()
    .split('.')
    .filter((label) => label !== '');
}
