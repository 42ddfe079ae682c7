/** The host page of an agent without Docker before the first service is registered. */
import type { JSX } from 'preact';
import { registerCommand } from '../../../views/index.ts';
import { Snippet } from '../../components/copy-button.tsx';
import { manualUrl } from '../../router.ts';
import { queryTarget, tokenOption } from '../catalog/query-examples.tsx';

const definition = `service {
  name = "web"
  port = 8080
  check {
    tcp      = "127.0.0.1:8080"
    interval = "5s"
  }
}`;

export function EmptyWithoutEngine({ title }: { readonly title: JSX.Element }): JSX.Element {
  return (
    <div class="list">
      {title}
      <div class="first">
        <div>
          <p class="label">To register a program that listens on port 8080, run:</p>
          <Snippet text={registerCommand(queryTarget()) + tokenOption()} />
        </div>
        <div>
          <p class="label">
            Or save this as <code>web.hcl</code> in the agent's <code>-config-dir</code>, and reload:
          </p>
          <Snippet text={definition} />
        </div>
        <p class="label">
          The guide <a href={manualUrl('guides/without-containers.md')}>Services without containers</a> explains both.
        </p>
      </div>
    </div>
  );
}
