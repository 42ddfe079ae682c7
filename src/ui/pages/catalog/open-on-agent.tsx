/**
 * Leads to the current page on another agent, which is assumed to listen like the agent that serves this page. By
 * default, an agent listens only on loopback, so the browser needs an SSH tunnel.
 */
import type { JSX } from 'preact';
import type { AgentSelf } from '../../../http/index.ts';
import type { Node } from '../../../base/model/index.ts';
import { hostPort, commandLine } from '../../../views/index.ts';
import { Snippet } from '../../components/copy-button.tsx';
import { useLive } from '../../data/live-query.ts';

const defaultHttpPort = 8500;
/** The local end of the tunnel. The default port is usually taken by the tunnel to this agent. */
const tunnelPort = 18_500;

export function OpenOnAgent({ node }: { readonly node: Pick<Node, 'Node' | 'Address'> }): JSX.Element | null {
  const { data: self, error } = useLive<AgentSelf>('/v1/agent/self');
  if ((self ?? error) === undefined) return null;
  const title = `Open this page on ${node.Node}`;
  // This page came from the agent's own address, which shows that the browser can reach agents directly.
  if (location.hostname.replace(/^\[|\]$/g, '') === self?.Member.Addr) {
    const address = hostPort(node.Address, Number(location.port) || (location.protocol === 'https:' ? 443 : 80));
    return <a href={`${location.protocol}//${address}${location.pathname}`}>{title}</a>;
  }
  const { HTTPPort: http, HTTPSPort: https } = self?.DebugConfig ?? {};
  const isHttps = Number(https) > 0 && !(Number(http) > 0);
  const port = Number(isHttps ? https : http) || defaultHttpPort;
  const localPort = Number(location.port) === tunnelPort ? tunnelPort + 1 : tunnelPort;
  return (
    <div>
      <p>{title} through an SSH tunnel:</p>
      <Snippet text={commandLine('ssh', { '-N': true, '-L': `${localPort}:127.0.0.1:${port}` }, [node.Address])} />
      <p class="muted">
        While the tunnel runs, the page is at{' '}
        <a href={`${isHttps ? 'https' : 'http'}://localhost:${localPort}${location.pathname}`}>localhost:{localPort}</a>
        .
      </p>
    </div>
  );
}
