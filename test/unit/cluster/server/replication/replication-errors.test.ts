import { expect, test } from 'vitest';
import { CallError } from '../../../../../src/base/model/index.ts';
import { describeReplicationError } from '../../../../../src/cluster/server/replication/replication.ts';

test.each([
  [
    'rpc error making call: rpc error making call: ACL not found',
    'the token in acl.tokens.replication does not exist in main',
  ],
  [
    'rpc error making call: Permission denied',
    'the token acl.tokens.replication lacks permissions in main: acl = "write", operator = "write"',
  ],
  [
    'No path to datacenter',
    'No path to datacenter: no server of main is alive in WAN gossip; check primary_datacenter, retry_join_wan and port 8302',
  ],
  [
    'rpc error getting client: failed to get conn: dial tcp 10.0.0.12:8300: i/o timeout',
    'port 8300 of the servers of main cannot be reached: i/o timeout',
  ],
  ['rpc error making call: something else', 'something else'],
])('the replication error %s is explained to the operator', (message, reason) => {
  expect(describeReplicationError(new CallError(message), { datacenter: 'main', replicationToken: 'a' })).toBe(reason);
});

test('a permission error is reported as a missing replication token if none is configured', () => {
  const reason = describeReplicationError(new CallError('Permission denied'), {
    datacenter: 'main',
    replicationToken: '',
  });
  expect(reason).toBe('main requires a token: set acl.tokens.replication');
});
