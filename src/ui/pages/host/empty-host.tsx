/**
 * The host page before the first service is registered. It shows how to start a container and a preview of the
 * resulting row.
 */
import type { ComponentChildren, JSX } from 'preact';
import { CliCommand } from '../../components/cli-command.tsx';
import { Snippet } from '../../components/copy-button.tsx';
import { SplitTable } from '../../components/split-table.tsx';
import { NamedRow } from '../catalog/named-row.tsx';
import { WideRow } from '../catalog/shared-row-components.tsx';
import { hostColumns } from './host-table.tsx';

const compose = `services:
  hello:
    image: nginx
    ports: ["8080:80"]
    labels:
      SERVICE_NAME: hello
      SERVICE_CHECK_HTTP: /`;

/** @param props.hasSelector Whether the agent registers only containers with certain labels, such as those of its project. */
export function EmptyHost(props: {
  readonly title: JSX.Element;
  readonly address: string;
  readonly hasSelector: boolean;
  /** The rows that follow the instructions. */
  readonly children: ComponentChildren;
}): JSX.Element {
  const { title, address, hasSelector, children } = props;
  return (
    <div class="list">
      {title}
      <SplitTable kind="named host" label="Containers and their services" head={hostColumns}>
        <WideRow>
          <div class="first">
            {!hasSelector && (
              <div>
                <p class="label">To register your first service, start a container:</p>
                <CliCommand command="docker run -d --name hello -p 8080:80 nginx" />
              </div>
            )}
            <div>
              <p class="label">
                {hasSelector
                  ? "To register your first service, add it to a Compose project that the agent's label selector matches:"
                  : 'Or use a Compose file, with a service name and a health check:'}
              </p>
              <Snippet text={compose} />
            </div>
            <p class="label">The service then appears here, as in this example:</p>
          </div>
        </WideRow>
        <div class="ghost">
          <NamedRow
            name={<b>nginx</b>}
            note="hello"
            health={{ state: 'unchecked', label: 'no check', line: 'always discoverable' }}
            third={
              <>
                <code>{address}:8080</code>
                <small>container port 80</small>
              </>
            }
            last={<small>nginx</small>}
          />
        </div>
        {children}
      </SplitTable>
    </div>
  );
}
