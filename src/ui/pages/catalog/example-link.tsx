/** Links to the page of the example service, whose button makes its check fail. */
import type { JSX } from 'preact';
import { exampleMetaKey, type NodeService } from '../../../base/model/index.ts';
import { hostPort } from '../../../views/index.ts';

export function ExampleLink({ services }: { readonly services: readonly NodeService[] }): JSX.Element | null {
  const example = services.find(({ Meta }) => Meta?.[exampleMetaKey] !== undefined);
  if (example === undefined) return null;
  return (
    <p class="facts">
      <span>
        {example.Service} is an example.{' '}
        <a href={`http://${hostPort(example.Address, example.Port)}/`} target="_blank" rel="noreferrer">
          Open its page
        </a>{' '}
        to make its check fail or pass.
      </span>
    </p>
  );
}
