/** Builds the last start-up line, which names the UI URL and the command that list the services of this host. */
import type { Config } from '../../config/index.ts';
import { httpListeners } from '../component-options.ts';

/** The CLI's default API address. */
const commandsAsk = 'http://127.0.0.1:8500';

/**
 * @param served the bound HTTP addresses, in the order of {@link httpListeners}.
 * @returns undefined if there is no HTTP listener.
 */
export function whereToLook(config: Config, served: readonly string[]): string | undefined {
  const doors = httpListeners(config).flatMap((listener, index) => {
    const address = served[index];
    if (address === undefined) return [];
    if (listener.kind === 'unix') return [{ url: `unix://${address}`, isPage: false }];
    return [{ url: `${listener.tls ? 'https' : 'http'}://${fromHere(address)}`, isPage: true }];
  });
  const door = doors.find(({ isPage }) => isPage) ?? doors[0];
  if (door === undefined) return undefined;
  const command = `portolan ps${door.url === commandsAsk ? '' : ` -http-addr=${door.url.replace(/^http:\/\//, '')}`}`;
  const { ui } = config;
  const hasPage = door.isPage && (ui.enabled || ui.dir !== '');
  return `    What runs here: ${hasPage ? `${door.url}${ui.contentPath} or ` : ''}${command}`;
}

/** Replaces a wildcard address with the loopback address. */
function fromHere(address: string): string {
  return address.replace(/^0\.0\.0\.0:/, '127.0.0.1:').replace(/^\[::\]:/, '[::1]:');
}
