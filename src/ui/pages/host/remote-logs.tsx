/** Shows the command that prints the logs of a container on another host. Reports never contain logs. */
import type { JSX } from 'preact';
import { isSidecarNode, logsCommand } from '../../../views/index.ts';
import { CopyButton } from '../../components/copy-button.tsx';

export function RemoteLogs({ container, node }: { readonly container: string; readonly node: string }): JSX.Element {
  if (isSidecarNode(node)) return <p>Read its logs in the ECS console.</p>;
  return (
    <div>
      <p>To read its logs, run this on {node}:</p>
      <div class="snip">
        <CopyButton text={logsCommand(container)} />
      </div>
    </div>
  );
}
