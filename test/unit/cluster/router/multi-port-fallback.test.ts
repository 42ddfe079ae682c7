// Tests writes of multi-port services against a fake of Consul 1.22 servers. These servers reject a service that has
// both `Ports` and a non-zero `Port`.
import { expect, test } from 'vitest';
import { MsgpackReader, MsgpackWriter, type Shape } from '../../../../src/base/codec/index.ts';
import {
  bothPortFieldsError,
  CallError,
  emptyService,
  serviceNodeOf,
  type TxnOp,
} from '../../../../src/base/model/index.ts';
import { nodeService, serviceNode } from '../../../../src/base/model/wire/catalog.ts';
import { withMultiPortFallback } from '../../../../src/cluster/router/multi-port-fallback.ts';
import type { ServersCaller } from '../../../../src/cluster/rpc/index.ts';

const Ports = [{ Name: 'http', Port: 8080, Default: true }];
const Service = { ...emptyService, Service: 'web', Port: 8080, Ports };
const node = { Datacenter: 'dc1', Node: 'n', Address: '10.0.0.1' };

function newerServer(): { readonly caller: ServersCaller; readonly sentPorts: readonly number[] } {
  const sentPorts: number[] = [];
  const call = async (method: string, request: { Service?: typeof Service; Ops?: readonly TxnOp[] }) => {
    const { Port } = request.Service ?? request.Ops![0]!.Service!.Service;
    sentPorts.push(Port);
    const What = `1 error occurred:\n\t* ${bothPortFieldsError}`;
    if (method === 'Txn.Apply') return { Results: null, Errors: Port === 0 ? null : [{ OpIndex: 0, What }] };
    if (Port !== 0) throw new CallError(What);
    return null;
  };
  return { caller: withMultiPortFallback({ call } as ServersCaller), sentPorts };
}

test('a rejected multi-port registration is retried with Port set to 0', async () => {
  const { caller, sentPorts } = newerServer();
  await caller.call('Catalog.Register', { ...node, Service });
  expect(sentPorts).toEqual([8080, 0]);
});

test('a rejected multi-port transaction is retried with Port set to 0', async () => {
  const { caller, sentPorts } = newerServer();
  const reply = await caller.call('Txn.Apply', { ...node, Ops: [{ Service: { Verb: 'set', Node: 'n', Service } }] });
  expect([reply.Errors, sentPorts]).toEqual([null, [8080, 0]]);
});

test("decoding a multi-port service replaces Port 0 with the service's default port", () => {
  const roundTrip = <T>(shape: Shape<T>, value: T): T => {
    const writer = new MsgpackWriter();
    shape.write(writer, value);
    return shape.read(new MsgpackReader(writer.take()));
  };
  const indexes = { CreateIndex: 1, ModifyIndex: 1 };
  const stored = { ...Service, ...indexes, Port: 0 };
  const row = serviceNodeOf({ ...node, ...indexes, ID: '', TaggedAddresses: null, Meta: null }, stored);
  expect(roundTrip(nodeService, stored)).toMatchObject({ Port: 8080, Ports });
  expect(roundTrip(serviceNode, row)).toMatchObject({ ServicePort: 8080, ServicePorts: Ports });
});
