// Tests tokens in three datacenters: a Portolan primary, a Consul 1.8.7 secondary that replicates tokens, and a
// Portolan secondary that looks them up in the primary. A token must be valid everywhere. While the primary is
// unreachable, one secondary must use its replicated tokens and the other its cached ones.
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { clusterPrerequisites } from '../../helpers/agents/cluster-kind.ts';
import { Cluster, type Kind, type Member } from '../../helpers/agents/cluster.ts';
import { Network } from '../../helpers/agents/namespaces.ts';
import { waitUntil } from '../../helpers/wait.ts';

const needs = clusterPrerequisites('interop: tokens of three datacenters');
const master = '5b7c6a4e-6a7b-4b0e-9f59-0d3b4f3f6d01';
/** A wait that is longer than the token cache TTL in this test (ms). */
const cacheExpiryMs = 1_500;

/** The maximum time to wait for a request across the network partition to fail (ms). It allows for a busy machine. */
const failureLimitMs = 90_000;

interface Token {
  readonly SecretID: string;
}

describe.runIf(needs)('tokens in three datacenters', () => {
  let cluster: Cluster;
  let main: Member;
  let replicating: Member;
  let resolving: Member;

  const add = (datacenter: string, kind: Kind, acl: object, wan: readonly string[]): Member =>
    cluster.add({
      name: datacenter,
      kind,
      server: true,
      config: {
        datacenter,
        primary_datacenter: 'main',
        bootstrap_expect: 1,
        retry_join: [],
        retry_join_wan: wan,
        retry_interval_wan: '1s',
        acl: { enabled: true, default_policy: 'deny', ...acl },
      },
    });

  beforeAll(async () => {
    cluster = new Cluster({ network: new Network(), consul: needs!.consul });
    main = add('main', 'portolan', { tokens: { master, default: master } }, []);
    const tokens = { replication: master, default: master };
    replicating = add('copying', 'consul', { enable_token_replication: true, tokens }, [main.address]);
    resolving = add('asking', 'portolan', { token_ttl: '1s', down_policy: 'extend-cache', tokens }, [main.address]);
    await Promise.all(cluster.members.map((member) => cluster.startAll([member])));
    for (const member of [replicating, resolving]) {
      await waitUntil(
        () => `${member.name} to replicate ACLs\n${member.logTail}`,
        async () => {
          const { ReplicatedIndex } = await member.get<{ ReplicatedIndex: number }>('/v1/acl/replication');
          // Also wait for the policy endpoint, because Consul servers do not support policies until they have joined
          // the other datacenters.
          return ReplicatedIndex > 0 && (await member.request('GET', '/v1/acl/policies')).status === 200;
        },
      );
    }
  });
  afterAll(() => cluster?.close());
  beforeEach(({ onTestFailed }) => onTestFailed(() => cluster.keepLogs()));

  /** Creates a policy and a token for one key through this member. */
  const make = async (member: Member, key: string): Promise<string> => {
    await member.put('/v1/acl/policy', { Name: key, Rules: `key "${key}" { policy = "write" }` });
    return (await member.put<Token>('/v1/acl/token', { Policies: [{ Name: key }] })).SecretID;
  };
  const canWrite = async (member: Member, token: string, key: string): Promise<boolean> => {
    const headers = { 'X-Consul-Token': token };
    const { status, text } = await member.request('PUT', `/v1/kv/${key}`, { body: 'x', headers });
    if (status === 200) return true;
    expect([status, text]).toEqual([403, expect.stringMatching(/Permission denied|ACL not found/)]);
    return false;
  };

  test('a token is valid in all datacenters, and the secondaries use replicated or cached tokens while the primary is unreachable', async () => {
    const members = cluster.members;
    const made = await Promise.all(members.map(async (at) => ({ key: at.name, token: await make(at, at.name) })));
    for (const { key, token } of made) {
      for (const member of members) {
        await waitUntil(`the token created in ${key} to be valid in ${member.name}`, () =>
          canWrite(member, token, key),
        );
        expect(await canWrite(member, token, 'another')).toBe(false);
      }
    }
    const unseen = await make(main, 'unseen');
    await waitUntil('the last token to be replicated', () => canWrite(replicating, unseen, 'unseen'));

    cluster.network.isolate(main.host);
    // This request is started now and awaited later. The partition drops packets silently, so it takes a while to fail.
    const refused = resolving.request('PUT', '/v1/acl/policy', {
      body: { Name: 'meanwhile' },
      timeoutMs: failureLimitMs,
    });
    await new Promise((resolve) => setTimeout(resolve, cacheExpiryMs));
    for (const { key, token } of made) {
      expect(await canWrite(replicating, token, key)).toBe(true);
      expect(await canWrite(resolving, token, key)).toBe(true);
      expect(await canWrite(resolving, token, 'another')).toBe(false);
    }
    expect(await canWrite(replicating, unseen, 'unseen')).toBe(true);
    expect(await canWrite(resolving, unseen, 'unseen')).toBe(false);
    expect(await refused).toMatchObject({ status: 500, text: expect.stringContaining('the primary datacenter main') });

    cluster.network.heal();
    await waitUntil('the token to be valid once the primary is reachable', () => canWrite(resolving, unseen, 'unseen'));
  });
});
