/** Tells how programs connect to a service, which depends on whether this agent has virtual addresses. */
import type { JSX } from 'preact';
import type { VirtualAddressesView } from '../../../model/index.ts';
import { describeVirtualAddress, virtualNameOf } from '../../../views/index.ts';
import { CopyButton } from '../../components/copy-button.tsx';
import { usePolled } from '../../data/live-query.ts';
import { datacenter } from '../../router.ts';
import { queryTarget } from '../catalog/query-examples.tsx';

export function ConnectByName(props: {
  readonly name: string;
  readonly hasDifferentPorts: boolean;
}): JSX.Element | null {
  const { data } = usePolled<VirtualAddressesView>(
    `/v1/agent/virtual-addresses?service=${encodeURIComponent(props.name)}`,
  );
  const virtualName = virtualNameOf(props.name, queryTarget());
  if (data?.enabled !== true || virtualName === undefined) {
    return props.hasDifferentPorts ? (
      <p class="muted">The instances use different ports, so DNS clients must query SRV records.</p>
    ) : null;
  }
  const lines = data.addresses.filter((each) => each.datacenter === datacenter.value).flatMap(describeVirtualAddress);
  return (
    <>
      <h3>Connect on any TCP port</h3>
      <CopyButton text={virtualName} />
      {lines.map((line) => (
        <p key={line} class="muted">
          {line}
        </p>
      ))}
    </>
  );
}
