import { expect, test } from 'vitest';
import type { RaftEvent } from '../../../../../src/cluster/raft/core/actions.ts';
import type { LogStore, RaftRequest, RaftResponse } from '../../../../../src/cluster/raft/index.ts';
import { Sender } from '../../../../../src/cluster/raft/net/sender.ts';
import { command, disconnectedTransport, quietLogger } from '../support.ts';

test('a batch of large entries is limited to a request size that a follower accepts', async () => {
  const Data = Buffer.alloc(20 * 1024 * 1024);
  const log: Pick<LogStore, 'read'> = { read: async (from) => [{ ...command(from), Data }] };
  const sent: (number | undefined)[] = [];
  const call = async (_: unknown, message: RaftRequest): Promise<RaftResponse> => {
    if (message.rpc === 'appendEntries') sent.push(message.request.Entries?.length);
    return { rpc: 'appendEntries', response: { Success: true } } as RaftResponse;
  };
  const event = await new Promise<RaftEvent>((emit) => {
    new Sender({
      address: 'a:8300',
      log: log as LogStore,
      openSnapshot: () => Promise.reject(new Error('no snapshot is needed')),
      transport: { ...disconnectedTransport, call },
      logger: quietLogger,
      emit,
    }).send(
      1,
      { id: 'b', address: 'b:8300' },
      { rpc: 'appendEntries', heartbeat: false, term: 1, prev: { index: 10, term: 1 }, through: 20, commitIndex: 0 },
    );
  });
  expect(sent).toEqual([2]);
  expect(event).toMatchObject({ kind: 'response', sentIndex: 12 });
});
