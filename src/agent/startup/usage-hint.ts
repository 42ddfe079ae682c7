/** The line that ends a start: the page and the command that show what runs here. */
import type { Config } from '../../config/index.ts';
import { httpListeners } from '../component-options.ts';

/** Where commands ask when nothing else is said. */
const commandsAsk = 'http://127.0.0.1:8500';

/**
 * @param served where HTTP is served, in the order of {@link httpListeners}.
 * @returns undefined where nobody can ask.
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

/** An address that means all of them is asked at the loopback one. */
function fromHere(address: string): string {
  return address.replace(/^0\.0\.0\.0:/, '127.0.0.1:').replace(/^\[::\]:/, '[::1]:');
}
