// Calls services on a fixed port while the agent of their host is down, and after the host has been replaced. The host
// is a real member, so that gossip and the probes decide.
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { namespacesSkipReason } from '../../helpers/agents/namespaces.ts';
import { TableLab } from './table-lab.ts';

const timeout = 180_000;
/** The agent has probed a host twice after this time, and has written the result, in ms. */
const probesMs = 10_000;
/** The gossip of a development agent would declare a member on a busy machine failed. */
const usualGossip = '-hcl=gossip_lan { probe_interval = "1s" probe_timeout = "500ms" suspicion_mult = 4 }';
const names = ['called-before', 'called-after-failure', 'called-after-replacement'] as const;

describe.skipIf(namespacesSkipReason() !== undefined)('the last resort', { timeout }, () => {
  let lab: TableLab;
  let answered: Record<string, number>;

  const call = async (name: (typeof names)[number]) =>
    lab.callers.container.run('call', { address: await lab.resolve(name), port: 80, count: 3, intervalMs: 0 });
  const healthyCount = async (): Promise<number> =>
    (await lab.api<unknown[]>(`health/service/${names[2]}?passing`)).length;

  beforeAll(async () => {
    lab = new TableLab();
    await lab.startAgent(undefined, [`-bind=${lab.host.address}`, usualGossip]);
    await lab.servers.run('listen', [`${lab.remote.address}:8080`]);
    answered = { [`${lab.remote.address}:8080`]: 3 };
    lab.startRemoteAgent(names.map((name) => `-hcl=service { name = "${name}" port = 8080 }`));
  }, timeout);
  afterAll(() => lab?.close());

  test('a service outlives its agent, also for a caller that looks it up only afterwards', async () => {
    await expect.poll(healthyCount).toBe(1);
    expect(await call('called-before')).toEqual(answered);
    await lab.remoteAgent.kill();
    await expect.poll(healthyCount).toBe(0);
    expect([await call('called-before'), await call('called-after-failure')]).toEqual([answered, answered]);
  });

  test('a machine that answers at the address of a dead host gets no call', async () => {
    const deadHosts = (): Promise<string> => lab.nft(lab.host, 'list set ip portolan dead');
    const silence = await lab.addRules(lab.remote, 'filter hook prerouting priority -400', 'drop');
    await sleep(probesMs);
    await expect.poll(deadHosts).toContain(`${lab.remote.address} `);
    await lab.nft(lab.remote, `delete table ip ${silence}`);
    await expect.poll(deadHosts).not.toContain(`${lab.remote.address} `);
    for (const name of names) expect(await call(name), name).toEqual({ ECONNREFUSED: 3 });
  });
});
