import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { type Member, ports } from '../../helpers/agents/cluster.ts';
import { incidentTest } from './support/incident.ts';
import { addServers, expectStaleReads, serverOptions, storeData, untilWritten } from './support/servers.ts';

incidentTest('an invalid peers.json stops the server and is not deleted', serverOptions(2), async (incident) => {
  const servers = addServers(incident.cluster, 2);
  const [survivor, lost] = servers as [Member, Member];
  // A cluster of two servers loses its quorum if either one fails, so the leader correctly fires this alert.
  await incident.start(servers, { allowedAlerts: ['PortolanNoSpareServer'] });
  await incident.expectAlert(servers, 'PortolanNoSpareServer');
  await storeData(servers);
  for (const server of servers) await server.kill();

  const file = join(survivor.dataDir, 'raft/peers.json');
  const address = `${survivor.address}:${ports.server}`;
  const mistakes: readonly [unknown, string][] = [
    [[address], 'each server must have the form'],
    [[{ id: survivor.name, address }], 'the ID "s1" is not a node ID'],
    [[{ id: lost.nodeId, address }], `this server is not listed; its entry is {"id":"${survivor.nodeId}"`],
  ];
  for (const [peers, reason] of mistakes) {
    writeFileSync(file, JSON.stringify(peers));
    survivor.start();
    await incident.until('the server to exit', () => !survivor.running);
    expect(survivor.log).toContain(`cannot recover from raft/peers.json: ${reason}`);
    expect(existsSync(file)).toBe(true);
  }
  await incident.expectAlert(survivor, 'PortolanAgentDown');

  writeFileSync(file, JSON.stringify([{ ID: survivor.nodeId, Address: address }]));
  survivor.start();
  await untilWritten(survivor, '/v1/kv/after', 'value');
  await expectStaleReads(survivor);
  expect(existsSync(file)).toBe(false);
  await incident.until('the missing voter to be the only problem', async () => {
    const codes = (await incident.problemsOf(survivor))?.map(({ code }) => code);
    return codes?.join() === 'voters_missing';
  });
  await incident.expectAlert(survivor, 'PortolanVotersMissing');
});
