import { renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { Member } from '../../helpers/agents/cluster.ts';
import { incidentTest } from './support/incident.ts';
import { addServers, expectStaleReads, serverOptions, storeData, untilWritten, write } from './support/servers.ts';

incidentTest(
  'the only server reports that its data directory was moved, and later deleted',
  serverOptions(1),
  async (incident) => {
    const [server] = addServers(incident.cluster, 1) as [Member];
    await incident.start();
    await storeData([server]);

    const directory = join(server.dataDir, 'raft');
    renameSync(directory, `${directory}.moved`);
    incident.faultBegins();
    await incident.expectProblem(server, 'disk_failure', /ENOENT/);
    await incident.expectAlert(server, 'PortolanDiskFailure');
    renameSync(`${directory}.moved`, directory);
    await untilWritten(server, '/v1/kv/returned', '"value"');
    await incident.expectRecovery();

    rmSync(server.dataDir, { recursive: true, maxRetries: 3 });
    incident.faultBegins();
    expect(await write(server, 'lost')).toMatchObject({
      status: 500,
      text: expect.stringContaining('this server cannot write to its disk (ENOENT'),
    });
    await incident.expectProblem(server, 'disk_failure', /ENOENT/);
    await expectStaleReads(server);

    // The state is still in memory, so the operator can save it and restore it after a restart.
    expect(await incident.cli(server, 'snapshot save', '-stale', 'backup.snap')).toMatchObject({ code: 0, stderr: '' });
    await server.stop();
    server.start();
    await incident.expectRecovery();
    expect(await incident.cli(server, 'snapshot restore', 'backup.snap')).toMatchObject({ code: 0, stderr: '' });
    expect(await server.get('/v1/kv/?keys')).toEqual(['kept', 'returned']);
  },
);
