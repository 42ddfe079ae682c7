/** Resolves address settings and templates to the addresses that the agent binds, advertises and joins. */
import { ipFamily } from '../model/index.ts';
import { expandTemplate, TemplateError, type TemplateHost } from './address-templates.ts';
import type { Config } from './config.ts';
import type { Conversions } from './conversions.ts';
import type { FilledConfig } from './schema/defaults.ts';
import { ConfigError, type Warn } from './schema/types-and-merging.ts';

type AdvertiseKey =
  | 'advertise_addr'
  | 'advertise_addr_ipv4'
  | 'advertise_addr_ipv6'
  | 'advertise_addr_wan'
  | 'advertise_addr_wan_ipv4'
  | 'advertise_addr_wan_ipv6';

export function buildAddresses(
  c: FilledConfig,
  problems: Conversions,
  host: TemplateHost,
  warn: Warn,
): Config['addresses'] {
  // Returns null with a warning if the setting's template fails, so that the agent falls back to the bind address.
  const advertised = (key: AdvertiseKey): string | null => {
    const text = c[key];
    if (text === undefined) return null;
    try {
      return problems.oneAddress(key, expandTemplate(text, host));
    } catch (error) {
      if (!(error instanceof TemplateError)) throw error;
      warn(`${key} is ignored: ${error.message}`, key);
      return null;
    }
  };
  const bind = bindAddress(c.bind_addr, host);
  const client = problems.addresses('client_addr', c.client_addr).filter((address) => {
    if (!address.startsWith('unix://')) return true;
    problems.add('client_addr cannot be a unix socket', { key: 'client_addr' });
    return false;
  });
  const listeners = (key: 'dns' | 'http' | 'https' | 'grpc'): readonly string[] => {
    const text = c.addresses?.[key];
    return text === undefined ? client : problems.addresses(`addresses.${key}`, text);
  };
  return {
    bind,
    advertise: advertised('advertise_addr'),
    advertiseIpv4: advertised('advertise_addr_ipv4'),
    advertiseIpv6: advertised('advertise_addr_ipv6'),
    advertiseWan: advertised('advertise_addr_wan'),
    advertiseWanIpv4: advertised('advertise_addr_wan_ipv4'),
    advertiseWanIpv6: advertised('advertise_addr_wan_ipv6'),
    client,
    dns: listeners('dns'),
    http: listeners('http'),
    https: listeners('https'),
    grpc: listeners('grpc'),
    serfLan: problems.oneAddress('serf_lan', c.serf_lan) ?? bind,
    serfWan: problems.oneAddress('serf_wan', c.serf_wan) ?? bind,
    serfLanAllowedCidrs: problems.cidrs('serf_lan_allowed_cidrs', c.serf_lan_allowed_cidrs ?? []),
    serfWanAllowedCidrs: problems.cidrs('serf_wan_allowed_cidrs', c.serf_wan_allowed_cidrs ?? []),
    tagged: c.tagged_addresses ?? {},
    translateWan: c.translate_wan_addrs,
  };
}

/**
 * Resolves the bind address. Consul reports every problem with that address as "cannot be empty". The error keeps that
 * text and adds the real reason on a second line.
 */
function bindAddress(text: string, host: TemplateHost): string {
  const empty = (reason: string): ConfigError =>
    new ConfigError(
      `bind_addr cannot be empty${reason === '' ? '' : `\n  (bind_addr is ${JSON.stringify(text)}: ${reason})`}`,
      'bind_addr',
    );
  let words: string[];
  try {
    words = expandTemplate(text, host)
      .split(/\s+/)
      .filter((word) => word !== '');
  } catch (error) {
    if (error instanceof TemplateError) throw empty(error.message);
    throw error;
  }
  const [word] = words;
  if (word === undefined) throw empty(text === '' ? '' : 'the template returned no address');
  if (words.some((address) => address.startsWith('unix://')))
    throw new ConfigError('bind_addr cannot be a unix socket', 'bind_addr');
  if (words.length > 1) {
    throw new ConfigError(
      "bind_addr cannot contain multiple addresses. Use 'addresses.{dns,http,https}' instead.",
      'bind_addr',
    );
  }
  if (ipFamily(word) === 0) throw empty(`${JSON.stringify(word)} is not an IP address`);
  return word;
}

export function joinAddresses(texts: readonly string[] | undefined, key: string, problems: Conversions): string[] {
  return (texts ?? []).flatMap((text) => (text.includes('{{') ? problems.words(key, text) : [text]));
}
