/** Example shell commands that query a service. They use the host and port from which the page was loaded. */
import type { JSX } from 'preact';
import { type QueryTarget, curlCommand, digCommand } from '../../views/index.ts';
import { CopyButton } from '../components/copy-button.tsx';
import { datacenter } from '../router.ts';
import { settings } from '../settings.ts';

function queryTarget(): QueryTarget {
  const { domain, dnsPort } = settings;
  const target = { host: location.hostname, dnsPort, domain, http: location.origin.replace('http://', '') };
  return datacenter.value === settings.datacenter ? target : { ...target, datacenter: datacenter.value };
}

export function QueryExamples({
  name,
  more = [],
}: {
  readonly name: string;
  readonly more?: readonly string[];
}): JSX.Element {
  const target = queryTarget();
  const lines = [digCommand(name, target), curlCommand(name, target), ...more].filter((line) => line !== undefined);
  return (
    <ul class="lines">
      {lines.map((line) => (
        <li key={line}>
          <CopyButton text={line} />
        </li>
      ))}
    </ul>
  );
}
