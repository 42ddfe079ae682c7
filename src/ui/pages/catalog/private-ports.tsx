/** Shows the networks of a private port instead of its address, which clients on other hosts cannot use. */
import type { JSX } from 'preact';
import type { NodeService } from '../../../base/model/index.ts';
import { describePrivatePorts, privatePortText } from '../../../views/index.ts';
import { CopyButton } from '../../components/copy-button.tsx';

/** Offers an address for copying, unless its port is private. */
export function DirectAddress(props: {
  readonly address: string;
  readonly meta: NodeService['Meta'] | undefined;
}): JSX.Element {
  const text = privatePortText(props.meta);
  return text === undefined ? <CopyButton text={props.address} /> : <span title={text.description}>{text.label}</span>;
}

export function PermittedCallers(props: {
  readonly services: readonly Pick<NodeService, 'Meta'>[];
  readonly heading: 'h2' | 'h3';
}): JSX.Element | null {
  const { services, heading: Heading } = props;
  const descriptions = describePrivatePorts(services);
  if (descriptions.length === 0) return null;
  return (
    <section>
      <Heading>Who may call</Heading>
      {descriptions.map((description) => (
        <p key={description}>{description}</p>
      ))}
    </section>
  );
}
