import { expect } from 'vitest';
import type { Member } from '../../helpers/agents/cluster.ts';
import { incidentTest } from './support/incident.ts';
import { addServers, expectStaleReads, serverOptions, storeData, untilWritten, write } from './support/servers.ts';

incidentTest(
  'a server restarts without a quorum: it serves stale reads and names the cause',
  serverOptions(3),
  async (incident) => {
    const servers = addServers(incident.cluster, 3);
    const [first, ...others] = servers as [Member, ...Member[]];
    await incident.start();
    await storeData(servers);
    // The first server is stopped gracefully, because a killed server may not have recorded the commits of its last few
    // milliseconds.
    for (const other of others) await other.kill();
    await first.stop();

    first.start();
    incident.faultBegins();
    await expectStaleReads(first);
    const stale = await first.request('GET', '/v1/kv/kept?stale');
    expect(stale.headers['x-consul-knownleader']).toBe('false');
    expect(await first.request('GET', '/v1/kv/kept')).toMatchObject({ status: 500, text: 'No cluster leader' });
    expect(await write(first, 'rejected')).toMatchObject({ status: 500, text: 'No cluster leader' });
    expect(await incident.cli(first, 'snapshot save', '-stale', 'backup.snap')).toMatchObject({ code: 0, stderr: '' });
    await incident.expectProblem(first, 'no_leader', /can reach 1 of the 3 voters.*connection refused/);
    await incident.expectProblem(first, 'peer_unreachable', /connection refused/);
    for (const alert of ['PortolanNoLeader', 'PortolanPeerUnreachable']) await incident.expectAlert(first, alert);

    for (const other of others) other.start();
    await untilWritten(first, '/v1/kv/after', 'value');
    await incident.expectRecovery();
  },
);
