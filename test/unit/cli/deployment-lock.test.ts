import { expect, onTestFinished, test, vi } from 'vitest';
import { AgentClient, UnexpectedResponseError } from '../../../src/api-client/index.ts';
import { run } from '../../helpers/components/cli.ts';

interface Cluster {
  /** The deployment that holds the lock, whose entry has the version 7. */
  readonly owner?: string;
  readonly primary?: string;
  /** The number of writes that lose their check-and-set. */
  readonly conflicts?: number;
  /** The status with which each request for the entry fails. */
  readonly status?: number;
}

/** Runs the command for the deployment `mine` in the datacenter dc1. */
async function claim(flags: readonly string[], { owner, primary = '', conflicts = 0, status }: Cluster) {
  const writes: string[] = [];
  const bodies: unknown[] = [];
  const json = async (
    method: string,
    path: string,
    request?: { query: { dc: string; cas?: number }; body?: string },
  ) => {
    if (path === '/v1/agent/self')
      return { Config: { Datacenter: 'dc1' }, DebugConfig: { PrimaryDatacenter: primary } };
    if (status !== undefined) throw new UnexpectedResponseError(status, 'the reason');
    if (method === 'GET') {
      expect([path, request!.query]).toEqual([
        '/v1/config/service-defaults/shop-portolan-deployment-dc1',
        { dc: primary || 'dc1', consistent: true },
      ]);
      if (owner === undefined) throw new UnexpectedResponseError(404, '');
      return { Meta: { id: owner, holder: 'CI' }, ModifyIndex: 7 };
    }
    if (request!.body !== undefined) bodies.push(JSON.parse(request!.body));
    return writes.push(`${method} ${request!.query.dc} ${request!.query.cas}`) > conflicts;
  };
  const spy = vi.spyOn(AgentClient.prototype, 'json').mockImplementation(json as AgentClient['json']);
  onTestFinished(() => spy.mockRestore());
  return { ...(await run(['deployment-lock', '-id=mine', '-holder=me', ...flags, 'shop'])), writes, bodies };
}

test.each<[string[], Cluster, string, string[]]>([
  [[], {}, 'locked', ['PUT dc1 0']],
  [[], { primary: 'main' }, 'locked', ['PUT main 0']],
  [[], { conflicts: 1 }, 'locked', ['PUT dc1 0', 'PUT dc1 0']],
  [[], { owner: 'mine' }, 'locked', ['PUT dc1 7']],
  [[], { owner: 'other' }, 'busy 7 CI', []],
  [['-expired=7'], { owner: 'other' }, 'locked', ['PUT dc1 7']],
  [['-expired=6'], { owner: 'other' }, 'busy 7 CI', []],
  [['-renew'], { owner: 'mine' }, 'locked', ['PUT dc1 7']],
  [['-renew'], { owner: 'other' }, 'busy 7 CI', []],
  [['-renew'], {}, 'busy 0 another deployment', []],
  [['-release'], { owner: 'mine' }, 'released', ['DELETE dc1 7']],
  [['-release'], { owner: 'mine', conflicts: 1 }, 'released', ['DELETE dc1 7', 'DELETE dc1 7']],
  [['-release'], { owner: 'other' }, 'released', []],
  [[], { status: 403 }, 'denied the reason', []],
  [[], { status: 403, primary: 'main' }, 'denied the reason', []],
  [[], { status: 500, primary: 'main' }, 'unavailable the reason', []],
])('the flags %j with %j print "%s"', async (flags, cluster, line, writes) => {
  expect(await claim(flags, cluster)).toMatchObject({ exit: 0, stdout: `${line}\n`, writes });
});

test('a renewal changes the entry', async () => {
  expect((await claim(['-renew'], { owner: 'mine' })).bodies).toEqual([
    {
      Kind: 'service-defaults',
      Name: 'shop-portolan-deployment-dc1',
      Meta: { id: 'mine', holder: 'me', previous: '7' },
    },
  ]);
});

test.each<[string[], Cluster, string]>([
  [['-id='], {}, 'Specify -id and one project'],
  [[], { status: 500 }, 'Error locking shop: Unexpected response code: 500'],
  [[], { conflicts: 5 }, 'other deployments keep changing the lock'],
])('the flags %j with %j fail', async (flags, cluster, message) => {
  expect(await claim(flags, cluster)).toMatchObject({ exit: 1, stdout: '', stderr: expect.stringContaining(message) });
});
