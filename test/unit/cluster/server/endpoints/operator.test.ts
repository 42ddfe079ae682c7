import { beforeEach, describe, expect, test } from 'vitest';
import { autopilotDefaults, CallError } from '../../../../../src/base/model/index.ts';
import { MemoryLog } from '../../../../../src/cluster/server/index.ts';
import { silentMetrics } from '../../../../helpers/metrics.ts';
import { type SingleServer, singleServer } from '../../../../helpers/sim/single-server.ts';

const address = '127.0.0.1:8300';
const id = '01000000-0000-4000-8000-000000000001';
let single: SingleServer;
beforeEach(async () => {
  single = singleServer({ autopilot: { ...autopilotDefaults, MinQuorum: 3 } });
  await single.server.start();
});

describe('the Raft configuration of a standalone server', () => {
  test('the Raft configuration lists the server under its node name from the catalog', async () => {
    expect(await single.call('Operator.RaftGetConfiguration', {})).toEqual({
      Servers: [{ ID: id, Node: 'self', Address: address, Leader: true, ProtocolVersion: '3', Voter: true }],
      Index: 1,
    });
  });

  test.each([
    ['ID', 'id "nobody" was not found in the Raft configuration', 'nobody'],
    ['Address', 'address "192.0.2.1:8300" was not found in the Raft configuration', '192.0.2.1:8300'],
    ['ID', 'need at least one voter in configuration', id],
    ['Address', 'need at least one voter in configuration', address],
  ] as const)('removing a Raft peer by %s is rejected: %s', async (by, message, value) => {
    const method = by === 'ID' ? 'Operator.RaftRemovePeerByID' : 'Operator.RaftRemovePeerByAddress';
    await expect(single.call(method, { [by]: value })).rejects.toThrow(new RegExp(`^${message}`));
  });
});

test('leadership is transferred to the given server, or to a server that Raft chooses if none is given', async () => {
  await expect(single.call('Operator.TransferLeader', {})).rejects.toThrow(
    'cannot find peer to transfer leadership to',
  );
  const transfers: unknown[] = [];
  const { store, clock } = single;
  const log = new MemoryLog({ store, address, clock, metrics: silentMetrics });
  log.transferLeadership = async (to?: string) => void transfers.push(to);
  const other = singleServer({ store, clock, log });
  expect(await other.call('Operator.TransferLeader', { ID: id })).toEqual({ Success: true });
  expect(await other.call('Operator.TransferLeader', {})).toEqual({ Success: true });
  expect(transfers).toEqual([id, undefined]);
});

describe("autopilot's settings", () => {
  const read = () => single.call('Operator.AutopilotGetConfiguration', {});
  const write = async (CAS: boolean, ModifyIndex: number) => {
    const Config = { ...autopilotDefaults, CreateIndex: 0, ModifyIndex };
    return single.call('Operator.AutopilotSetConfiguration', { Config, CAS });
  };

  test("autopilot's settings are written once, by the first leader", async () => {
    const first = await read();
    expect(first).toMatchObject({ MinQuorum: 3, CreateIndex: first.ModifyIndex });
    await single.server.start();
    expect(await read()).toBe(first);
  });

  test("autopilot's settings get a new ModifyIndex and keep their CreateIndex when replaced", async () => {
    const { CreateIndex } = await read();
    expect(await write(false, 0)).toBe(false);
    const after = await read();
    expect(after).toMatchObject({ MinQuorum: 0, CreateIndex });
    expect(after.ModifyIndex).toBeGreaterThan(CreateIndex);
  });

  test("autopilot's settings are replaced by a check-and-set only if the index matches", async () => {
    const { ModifyIndex } = await read();
    expect(await write(true, ModifyIndex + 1)).toBe(false);
    expect(await write(true, ModifyIndex)).toBe(true);
    expect(await write(true, ModifyIndex)).toBe(false);
  });

  test("autopilot's settings cannot be read before they are initialized", async () => {
    single = singleServer();
    await expect(read()).rejects.toThrow(new CallError('autopilot config not initialized yet'));
  });
});

test('a standalone server is healthy and keeps its StableSince time', async () => {
  const health = () => single.call('Operator.ServerHealth', {});
  const before = await health();
  expect(before).toMatchObject({ Healthy: true, FailureTolerance: 0 });
  expect(before.Servers).toMatchObject([
    { ID: id, Name: 'self', Address: address, SerfStatus: 'alive', Version: '1.8.7', Leader: true, Voter: true },
  ]);
  await single.clock.advance(5000);
  expect((await health()).Servers[0]?.StableSince).toBe(before.Servers[0]?.StableSince);
});
