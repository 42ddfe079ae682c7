/** Parses the argument of `doctor NAME`, which users paste from an error message or a configuration file. */

export interface CalledName {
  readonly service: string;
  readonly tag: string;
  readonly datacenter: string | undefined;
  readonly port: number | undefined;
  /** Whether the name is a `.service` name, which resolves to the instances' own addresses. */
  readonly isDirect: boolean;
}

/**
 * Accepts `db`, `db:5432`, `primary.db.virtual.dc2.consul`, `db.service.consul` and URLs with such a host.
 * @param domain The agent's DNS domain, such as `consul`.
 */
export function parseCalledName(text: string, domain: string): CalledName {
  const authority = /^[a-z][\w+.-]*:\/\/(?:[^/]*@)?([^/?#]*)/i.exec(text)?.[1] ?? text;
  const [, host = authority, portText] = /^([^:]*):(\d{1,5})$/.exec(authority) ?? [];
  const port = portText === undefined ? undefined : Number(portText);
  const name = host.replace(/\.$/, '');
  const suffix = `.${domain}`.toLowerCase();
  const labels = (name.toLowerCase().endsWith(suffix) ? name.slice(0, -suffix.length) : name).split('.');
  const kindAt = labels.findLastIndex((label) => /^(?:virtual|service)$/i.test(label));
  if (kindAt < 1) return { service: name, tag: '', datacenter: undefined, port, isDirect: false };
  return {
    service: labels[kindAt - 1]!,
    tag: labels.slice(0, kindAt - 1).join('.'),
    datacenter: labels[kindAt + 1]?.toLowerCase(),
    port,
    isDirect: labels[kindAt]!.toLowerCase() === 'service',
  };
}

export function dnsNameOf(
  { tag, service, datacenter }: CalledName,
  kind: 'virtual' | 'service',
  domain: string,
): string {
  return [tag, service, kind, datacenter, domain].filter(Boolean).join('.');
}
