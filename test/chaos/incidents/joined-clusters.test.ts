import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { memberStatus } from '../../../src/base/model/index.ts';
import type { Member } from '../../helpers/agents/cluster.ts';
import { incidentTest } from './support/incident.ts';
import { addServers, serverOptions, untilWritten, votersOf } from './support/servers.ts';

incidentTest('two clusters are joined: both report it and keep their data', serverOptions(1), async (incident) => {
  const servers = addServers(incident.cluster, 2, { config: { retry_join: [] } });
  const [first, second] = servers as [Member, Member];
  await incident.start();
  for (const server of servers) await untilWritten(server, '/v1/kv/owner', JSON.stringify(server.name));

  await second.put(`/v1/agent/join/${first.address}`);
  incident.faultBegins();
  for (const server of servers) {
    await incident.expectProblem(server, 'clusters_joined', /belongs to another cluster/);
    expect(Object.keys(await votersOf(server))).toEqual([server.nodeId]);
    expect(await server.get('/v1/kv/owner?raw&consistent')).toBe(server.name);
  }
  await incident.expectAlert(first, 'PortolanClustersJoined');

  // The following recovery steps are those of docs/operations/troubleshooting.md.
  await second.kill();
  // The test waits for the failure detection. Otherwise, the first server could still be probing the second one when
  // that restarts, which would join the clusters again.
  await incident.until('the stopped server to be marked as failed', async () => {
    const members = await first.get<{ Name: string; Status: number }[]>('/v1/agent/members');
    return members.some(({ Name, Status }) => Name === second.name && Status === memberStatus.failed);
  });
  expect((await incident.cli(first, 'force-leave', '-prune', second.name)).code).toBe(0);
  await incident.until('the stopped server to be removed', async () => {
    return (await first.get<unknown[]>('/v1/agent/members')).length === 1;
  });
  rmSync(join(second.dataDir, 'serf'), { recursive: true });
  second.start();
  await incident.expectRecovery();
  for (const server of servers) {
    expect(await server.get('/v1/agent/members')).toHaveLength(1);
    expect(await server.get('/v1/kv/owner?raw&consistent')).toBe(server.name);
  }
});
