/**
 * Builds the last start-up line, which tells the user how to list this host's services in the web UI and with the CLI.
 */
import type { Config } from '../../base/config/index.ts';
import { httpListeners } from '../component-options.ts';

/** The CLI's default API address. */
const defaultCliAddress = 'http://127.0.0.1:8500';

/**
 * @param served the bound HTTP addresses, in the order of {@link httpListeners}.
 * @returns undefined if there is no HTTP listener.
 */
export function usageHint(config: Config, served: readonly string[]): string | undefined {
  const endpoints = httpListeners(config).flatMap((listener, index) => {
    const address = served[index];
    if (address === undefined) return [];
    if (listener.kind === 'unix') return [{ url: `unix://${address}`, isPage: false }];
    return [{ url: `${listener.tls ? 'https' : 'http'}://${loopbackIfWildcard(address)}`, isPage: true }];
  });
  const endpoint = endpoints.find(({ isPage }) => isPage) ?? endpoints[0];
  if (endpoint === undefined) return undefined;
  const command = `portolan ps${endpoint.url === defaultCliAddress ? '' : ` -http-addr=${endpoint.url.replace(/^http:\/\//, '')}`}`;
  const { ui } = config;
  const hasUi = endpoint.isPage && (ui.enabled || ui.dir !== '');
  return `    View services: ${hasUi ? `${endpoint.url}${ui.contentPath} or ` : ''}${command}`;
}

/** Replaces a wildcard address with the loopback address. */
function loopbackIfWildcard(address: string): string {
  return address.replace(/^0\.0\.0\.0:/, '127.0.0.1:').replace(/^\[::\]:/, '[::1]:');
}
