/** Shows the name at which programs connect to a service, if this agent has virtual addresses. */
import type { JSX } from 'preact';
import { type CheckServiceNode, readServiceMeta, type VirtualAddressesView } from '../../../base/model/index.ts';
import { describeVirtualAddress, virtualNameOf } from '../../../views/index.ts';
import { Snippet } from '../../components/copy-button.tsx';
import { usePolled } from '../../data/live-query.ts';
import { datacenter } from '../../router.ts';
import { queryTarget } from '../catalog/query-examples.tsx';

export function ConnectByName(props: {
  readonly name: string;
  readonly instances: readonly CheckServiceNode[];
}): JSX.Element | null {
  const { data } = usePolled<VirtualAddressesView>(
    `/v1/agent/virtual-addresses?service=${encodeURIComponent(props.name)}`,
  );
  const virtualName = virtualNameOf(props.name, queryTarget());
  // Virtual addresses carry only TCP.
  const isUdp =
    props.instances.length > 0 &&
    props.instances.every(({ Service }) => readServiceMeta(Service.Meta).protocol === 'udp');
  if (data?.enabled !== true || virtualName === undefined || isUdp) return null;
  const lines = data.addresses.filter((each) => each.datacenter === datacenter.value).flatMap(describeVirtualAddress);
  const isPrivate = props.instances.some(({ Service }) => readServiceMeta(Service.Meta).privateTo !== undefined);
  const connection = isPrivate ? "permitted caller's connection" : 'connection';
  return (
    <section>
      <h2>Calls by name</h2>
      <Snippet text={virtualName} />
      <p class="muted">A {connection} to any TCP port of this name goes to a healthy instance.</p>
      {lines.map((line) => (
        <p key={line} class="muted">
          {line}
        </p>
      ))}
    </section>
  );
}
