/** Builds the last start-up lines, which tell the user how to find this host's services. */
import { isAbsolute, relative } from 'node:path';
import type { Config } from '../../base/config/index.ts';
import { shellQuote } from '../../base/lib/index.ts';
import { httpListeners } from '../component-options.ts';
import type { RunningExample } from '../example/example-service.ts';

/** The CLI's default API address. */
const defaultCliAddress = 'http://127.0.0.1:8500';

/** How the user reaches the agent. */
export interface AgentAccess {
  /** The command that runs the CLI. */
  readonly program: string;
  /** The bound HTTP addresses, in the order of {@link httpListeners}. */
  readonly http: readonly string[];
  /** The bound DNS addresses. */
  readonly dns: readonly string[];
}

/**
 * Returns the command that runs the CLI. If the agent was started from a clone's build, the PATH may have none.
 * @param workingDirectory The directory in which the command will run, if that is known.
 */
export function findProgram(script: string, workingDirectory?: string): string {
  if (!/[/\\]dist[/\\]portolan\.js$/.test(script)) return 'portolan';
  const path = workingDirectory === undefined ? script : relative(workingDirectory, script);
  const isOutside = path.startsWith('..') || isAbsolute(path);
  return `node ${shellQuote(isOutside ? script : path.replaceAll('\\', '/'))}`;
}

/** @returns undefined if there is no HTTP listener. */
export function usageHint(config: Config, access: AgentAccess): string | undefined {
  const api = findApi(config, access);
  if (api === undefined) return undefined;
  return `    View services: ${api.page === undefined ? '' : `${api.page} or `}${access.program} ps${api.flag}`;
}

/** Returns the lines that replace the usage hint if the agent has registered the example service. */
export function exampleHint(config: Config, access: AgentAccess, { name, path, url }: RunningExample): string {
  const api = findApi(config, access);
  const lines = [
    '',
    `==> The agent cannot connect to Docker, so it has registered ${name} from ${path}.`,
    `    Make its check fail and recover: ${url}`,
  ];
  if (api?.page !== undefined) lines.push(`    View services: ${api.page}`);
  const [dnsAddress] = access.dns;
  if (dnsAddress !== undefined) {
    const command = buildLookup(`${name}.service.${config.dns.domain.replace(/\.$/, '')}`, dnsAddress);
    lines.push('    Resolve it in a second terminal:', `      ${command}`);
  } else if (api !== undefined) {
    lines.push('    Look it up in a second terminal:', `      ${access.program} ps${api.flag} ${name}`);
  }
  return lines.join('\n');
}

/** The command uses Node.js, because `dig` may be missing. Its quoting also suits the shells of Windows. */
function buildLookup(name: string, server: string): string {
  const script = `dns.setServers(['${loopbackIfWildcard(server)}']); dns.resolve('${name}', (e, a) => console.log(a ?? e.code))`;
  return `node -e "${script}"`;
}

/** Returns the address of the web UI, and the CLI's flag for the API with a leading space, or "" if none is needed. */
function findApi(
  config: Config,
  access: AgentAccess,
): { readonly page: string | undefined; readonly flag: string } | undefined {
  const endpoints = httpListeners(config).flatMap((listener, index) => {
    const address = access.http[index];
    if (address === undefined) return [];
    if (listener.kind === 'unix') return [{ url: `unix://${address}`, isPage: false }];
    return [{ url: `${listener.tls ? 'https' : 'http'}://${loopbackIfWildcard(address)}`, isPage: true }];
  });
  const endpoint = endpoints.find(({ isPage }) => isPage) ?? endpoints[0];
  if (endpoint === undefined) return undefined;
  const { ui } = config;
  const hasUi = endpoint.isPage && (ui.enabled || ui.dir !== '');
  return {
    page: hasUi ? `${endpoint.url}${ui.contentPath}` : undefined,
    flag: endpoint.url === defaultCliAddress ? '' : ` -http-addr=${shellQuote(endpoint.url.replace(/^http:\/\//, ''))}`,
  };
}

/** Replaces a wildcard address with the loopback address. */
function loopbackIfWildcard(address: string): string {
  return address.replace(/^0\.0\.0\.0:/, '127.0.0.1:').replace(/^\[::\]:/, '[::1]:');
}
