/** Example shell commands that query a service. They use the host and port from which the page was loaded. */
import type { JSX } from 'preact';
import { type AskedAt, curlLine, digLine } from '../../views/index.ts';
import { Copy } from '../components/copy-button.tsx';
import { datacenter } from '../router.ts';
import { settings } from '../settings.ts';

function askedAt(): AskedAt {
  const { domain, dnsPort } = settings;
  const at = { host: location.hostname, dnsPort, domain, http: location.origin.replace('http://', '') };
  return datacenter.value === settings.datacenter ? at : { ...at, datacenter: datacenter.value };
}

export function Reach({ name, more = [] }: { readonly name: string; readonly more?: readonly string[] }): JSX.Element {
  const at = askedAt();
  const lines = [digLine(name, at), curlLine(name, at), ...more].filter((line) => line !== undefined);
  return (
    <ul class="lines">
      {lines.map((line) => (
        <li key={line}>
          <Copy text={line} />
        </li>
      ))}
    </ul>
  );
}
