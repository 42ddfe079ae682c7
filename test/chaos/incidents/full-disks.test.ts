import { expect } from 'vitest';
import { incidentTest } from './support/incident.ts';
import { addServers, expectStaleReads, serverOptions, storeData, untilWritten, write } from './support/servers.ts';

const large = JSON.stringify('x'.repeat(100_000));

incidentTest(
  'while all disks are full, DNS works and a server can restart; writes resume when space is freed',
  serverOptions(3),
  async (incident) => {
    const { cluster } = incident;
    const servers = addServers(cluster, 3);
    const disks = servers.map(({ dataDir }) => cluster.network.mountDisk(dataDir, 8));
    await incident.start();
    await storeData(servers);

    const leader = await cluster.leader();
    for (const disk of disks) disk.fill();
    const acknowledged: string[] = [];
    let attempts = 0;
    await incident.until('a write to fail because of the disk', async () => {
      const key = `large/${++attempts}`;
      const { status, text } = await write(leader, key, large);
      if (status === 200) acknowledged.push(key);
      return text.startsWith('No cluster leader: this server cannot write to its disk (ENOSPC');
    });
    incident.faultBegins();
    await incident.expectProblem(leader, 'disk_failure', /ENOSPC/);
    await incident.expectAlert(leader, 'PortolanDiskFailure');
    for (const server of servers) await expectStaleReads(server);
    const backup = await incident.cli(leader, 'snapshot save', '-stale', 'backup.snap');
    expect(backup).toMatchObject({ code: 0, stderr: '' });

    await leader.kill();
    // The failed write has released preallocated space, so the test fills the disk again.
    disks[servers.indexOf(leader)]!.free();
    disks[servers.indexOf(leader)]!.fill();
    leader.start();
    await expectStaleReads(leader);

    for (const disk of disks) disk.free();
    for (const server of servers) await untilWritten(server, '/v1/kv/after', large);
    await incident.expectRecovery();
    expect(servers.filter(({ running }) => running)).toHaveLength(3);
    const keys = await incident.until('a leader to serve a consistent read', () =>
      leader.get<string[]>('/v1/kv/?keys&consistent').catch(() => undefined),
    );
    expect(keys).toEqual(expect.arrayContaining(acknowledged));
  },
);
