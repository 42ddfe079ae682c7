/** Resolves address settings and templates to the addresses that the agent binds and advertises. */
import { expandTemplate, TemplateError, type TemplateHost } from './address-templates.ts';
import { ipFamily } from '../lib/index.ts';
import type { ComputedFields } from './config.ts';
import type { Conversions } from './conversions.ts';
import type { Settings } from './keys/table.ts';
import { ConfigError, type Warn } from './schema/types-and-merging.ts';

export function buildAddresses(
  settings: Settings,
  problems: Conversions,
  host: TemplateHost,
  warn: Warn,
): ComputedFields['addresses'] {
  // Returns null with a warning if the setting's template fails, so that the agent falls back to the bind address.
  const advertised = (key: Extract<keyof Settings, `advertise_addr${string}`>): string | null => {
    const text = settings[key];
    if (text === undefined) return null;
    try {
      return problems.oneAddress(key, expandTemplate(text, host));
    } catch (error) {
      if (!(error instanceof TemplateError)) throw error;
      warn(`${key} is ignored: ${error.message}`, key);
      return null;
    }
  };
  const bind = bindAddress(settings.bind_addr ?? '', host);
  const emptyTemplates: { key: string; template: string }[] = [];
  const listenAddresses = (key: 'client_addr' | `addresses.${'dns' | 'http' | 'https' | 'grpc'}`): string[] =>
    problems.addresses(key, settings[key] ?? '', (template) => {
      warn(`${key}: ${template} returned no address`, key);
      emptyTemplates.push({ key, template });
    });
  const client = listenAddresses('client_addr').filter((address) => {
    if (!address.startsWith('unix://')) return true;
    problems.add('client_addr cannot be a unix socket', { key: 'client_addr' });
    return false;
  });
  const listeners = (key: 'dns' | 'http' | 'https' | 'grpc'): readonly string[] => {
    const own = listenAddresses(`addresses.${key}`);
    return own.length === 0 ? client : own;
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
    http: settings['addresses.keep_loopback'] === true ? withLoopback(listeners('http')) : listeners('http'),
    https: listeners('https'),
    grpc: listeners('grpc'),
    emptyTemplates,
    serfLan: problems.oneAddress('serf_lan', settings.serf_lan) ?? bind,
    serfWan: problems.oneAddress('serf_wan', settings.serf_wan) ?? bind,
  };
}

/** A wildcard address includes loopback, and the port cannot be bound twice. */
function withLoopback(addresses: readonly string[]): readonly string[] {
  const isCovered = addresses.some((address) => ['127.0.0.1', '0.0.0.0', '::'].includes(address));
  return isCovered ? addresses : ['127.0.0.1', ...addresses];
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
