/**
 * The events that the deployment must survive. Each starts with a healthy cluster, checks what `doctor` says while
 * something is wrong, and ends when the cluster has recovered without help.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Deployment, Order } from './deployment.ts';
import type { Machine } from './machine.ts';

export type Event = (deployment: Deployment, order: Order) => Promise<void>;

/** Longer than the interval at which autopilot looks for failed servers to remove, in ms. */
const autopilotMs = 11_000;

/** Checks that a value can be written through each running host. */
async function assertWritable(deployment: Deployment): Promise<void> {
  for (const host of deployment.runningHosts) await deployment.portolan(host, 'admin', 'kv', 'put', host.name, 'up');
}

/** Waits for the recovery. As soon as `doctor` reports no problem, the cluster must be complete and accept writes. */
async function untilRecovered(deployment: Deployment): Promise<void> {
  await deployment.untilHealthy();
  const peers = await deployment.portolan(deployment.hosts[0], 'viewer', 'operator', 'raft', 'list-peers');
  assert.deepEqual(peers.match(/(?<= )(true|false)(?= )/g), ['true', 'true', 'true'], peers);
  await assertWritable(deployment);
  await deployment.untilServed();
}

async function untilMissed(deployment: Deployment, lost: Machine, others: readonly Machine[]): Promise<void> {
  await deployment.untilServed(others);
  for (const host of others) await deployment.untilDoctorSays(host, new RegExp(`${lost.name}|${lost.address}`));
}

export const rollOut: Event = async (deployment) => {
  await deployment.rollOut();
  await untilRecovered(deployment);
};

export const replaceAgents: Event = async (deployment) => {
  await deployment.workstation.follow(7);
  await untilRecovered(deployment);
};

export const cutPower: Event = async (deployment, [lost, ...others]) => {
  await lost.cutPower();
  await untilMissed(deployment, lost, others);
  await lost.boot();
  await untilRecovered(deployment);
};

export const unplugCable: Event = async (deployment, [lost, ...others]) => {
  await lost.setLink('down');
  await untilMissed(deployment, lost, others);
  await deployment.untilDoctorSays(lost, /leader/);
  await lost.setLink('up');
  await untilRecovered(deployment);
};

/** The host that stopped last stays off, and the first one has been off for long enough to count as failed. */
export const shutDownAndStartTwo: Event = async (deployment, [first, second, last]) => {
  await first.shutDown();
  await untilMissed(deployment, first, [second, last]);
  await sleep(autopilotMs);
  await second.shutDown();
  await deployment.untilDoctorSays(last, /leader/);
  await last.shutDown();
  await Promise.all([first.boot(), second.boot()]);
  await untilMissed(deployment, last, [first, second]);
  await assertWritable(deployment);
  await last.boot();
  await untilRecovered(deployment);
};

const deleteAgent = (host: Machine): Promise<string> => host.sh('cd agent && docker compose down -v');
const startAgent = (host: Machine): Promise<string> => host.sh('cd agent && docker compose up -d --wait');

export const loseDataDirectory: Event = async (deployment, [host]) => {
  await deleteAgent(host);
  await startAgent(host);
  await untilRecovered(deployment);
};

export const restoreIntoNewCluster: Event = async (deployment, [host]) => {
  const value = randomUUID();
  await deployment.portolan(host, 'admin', 'kv', 'put', 'saved', value);
  await deployment.workstation.follow(6);
  await Promise.all(deployment.hosts.map(deleteAgent));
  await Promise.all(deployment.hosts.map(startAgent));
  await deployment.untilHealthy();
  await assert.rejects(deployment.portolan(host, 'admin', 'kv', 'get', 'saved'), /No key exists/);
  await deployment.workstation.follow(6, 1);
  assert.equal(await deployment.portolan(host, 'admin', 'kv', 'get', 'saved'), value);
  // The backup has the IDs of the former nodes, and the new agents must be able to replace them.
  for (const each of deployment.hosts) {
    const id = await each.docker('exec', '-u', '8500', 'portolan', 'cat', '/portolan/data/node-id');
    const isRegistered = async (): Promise<boolean> =>
      (await deployment.read<{ Node: { ID: string } } | null>(host, `catalog/node/${each.name}`))?.Node.ID === id;
    await deployment.until(`the new ID of ${each.name} in the catalog`, isRegistered);
  }
  await untilRecovered(deployment);
};
