// Tests gossip input that once stalled an agent or disabled parts of it. The tests share one agent.
import { randomBytes } from 'node:crypto';
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { encodeUserEvent } from '../../../src/base/codec/index.ts';
import { userMessage } from '../../../src/cluster/gossip/memberlist/wire/messages.ts';
import { encodePushPull } from '../../../src/cluster/gossip/memberlist/wire/stream-message.ts';
import * as serf from '../../../src/cluster/gossip/serf/messages.ts';
import { memberStatus } from '../../../src/base/model/index.ts';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { freePorts } from '../../helpers/free-ports.mjs';
import { waitUntil } from '../../helpers/wait.ts';
import { aliveMessage, deadMessage, GossipSender, membersOf } from '../support/gossip-sender.ts';
import { openConnections } from '../support/idle-connections.ts';

const encrypt = randomBytes(32).toString('base64');
const gossip = new GossipSender(encrypt);
const extreme = Number.MAX_SAFE_INTEGER;
let agent: TestAgent;
let unusedPort: number;

beforeAll(async () => {
  agent = await TestAgent.start({ config: { encrypt } });
  unusedPort = (await freePorts(1))[0]!;
});
afterAll(() => agent?.close());

function event(LTime: number, Name: string, filters: object = {}): Uint8Array {
  const fields = { ID: Name, Name, Payload: null, NodeFilter: '', ServiceFilter: '', TagFilter: '', ...filters };
  const Payload = encodeUserEvent({ ...fields, Version: 1 });
  const message = { LTime, Name: `consul:event:${Name}`, Payload, CC: false };
  return userMessage(serf.encodeMessage(serf.messageType.userEvent, serf.userEvent, message));
}

const hasEvent = async (name: string): Promise<boolean> =>
  (await agent.get(`/v1/event/list?name=${name}`)).text.includes(name);
const statusOf = async (name: string): Promise<number | undefined> =>
  (await membersOf(agent)).find(({ Name }) => Name === name)?.Status;

async function eventTime(): Promise<number> {
  const { Stats } = (await agent.get('/v1/agent/self')).json as { Stats: { serf_lan: { event_time: string } } };
  return Number(Stats.serf_lan.event_time);
}

async function expectEventsAndKeyringToWork(name: string): Promise<void> {
  await agent.put(`/v1/event/fire/${name}`);
  await expect.poll(() => hasEvent(name)).toBe(true);
  const Key = randomBytes(32).toString('base64');
  expect(await agent.request('POST', '/v1/operator/keyring', { Key })).toMatchObject({ status: 200 });
}

test('extreme Lamport times in a packet and in a push/pull do not stop events and key rotation', async () => {
  const times = { LTime: extreme, EventLTime: extreme, QueryLTime: extreme };
  const state = { ...times, StatusLTimes: {}, LeftMembers: [], Events: [] };
  const query = { ...serf.query.zero, LTime: extreme, Name: 'x' };
  await gossip.sendPackets(agent, [
    event(extreme, 'extreme'),
    userMessage(serf.encodeMessage(serf.messageType.query, serf.query, query)),
  ]);
  await gossip.sendStream(
    agent,
    encodePushPull(false, [], serf.encodeMessage(serf.messageType.pushPull, serf.pushPull, state)),
  );
  await expectEventsAndKeyringToWork('before-restart');
  expect(await eventTime()).toBeLessThan(1_000);
});

test('an agent recovers from extreme Lamport times in its data directory', async () => {
  await agent.stop();
  const lines = ['clock', 'event-clock', 'query-clock'].map((key) => `${key}: ${extreme}\n`);
  appendFileSync(join(agent.dataDir, 'serf/local.snapshot'), lines.join(''));
  await agent.start();
  await expectEventsAndKeyringToWork('after-restart');
});

test('a join intent with an extreme Lamport time does not prevent force-leave', async () => {
  const intent = serf.encodeMessage(serf.messageType.join, serf.joinIntent, { LTime: extreme, Node: 'x' });
  const member = { Name: 'x', Port: unusedPort, Tags: {} };
  await gossip.sendPackets(agent, [aliveMessage(member), userMessage(intent), deadMessage('x', 1)]);
  await expect.poll(() => statusOf('x')).toBe(memberStatus.failed);
  await agent.put('/v1/agent/force-leave/x?prune');
  await expect.poll(() => statusOf('x')).toBeUndefined();
});

test('a member can refute every dead message that the agent accepts', async () => {
  const member = { Name: 'y', Port: unusedPort, Tags: {} };
  await gossip.sendPackets(agent, [aliveMessage(member), deadMessage('y', 2 ** 32 - 1), deadMessage('y', 1)]);
  await expect.poll(() => statusOf('y')).toBe(memberStatus.failed);
  await gossip.sendPackets(agent, [aliveMessage({ ...member, Tags: { refuted: 'yes' } }, 2)]);
  await expect.poll(async () => (await agent.get('/v1/agent/members')).text).toContain('refuted');
});

test('the events of one packet share one budget for their filters', async () => {
  for (let number = 0; number < 50; number++)
    await agent.put('/v1/agent/service/register', { Name: `service-${number}` });
  await agent.put('/v1/agent/service/register', { Name: 'zone' });
  // The filter matches the last service, after a million steps for the others.
  const ServiceFilter = '(?:.?){1000}zone';
  const time = await eventTime();
  const expensive = Array.from({ length: 100 }, (_, at) => event(time, `expensive-${at}`, { ServiceFilter }));
  await gossip.sendPackets(agent, [...expensive, event(time, 'plain')]);
  await expect.poll(() => hasEvent('plain')).toBe(true);
  const delivered = (await agent.get('/v1/event/list')).text.match(/"Name": ?"expensive-/g)?.length;
  expect(delivered).toBeGreaterThan(0);
  expect(delivered).toBeLessThan(25);
});

test('an event above the size limit is ignored', async () => {
  const time = await eventTime();
  await gossip.sendPackets(agent, [event(time, 'large', { Payload: Buffer.alloc(50_000) }), event(time, 'small')]);
  await expect.poll(() => hasEvent('small')).toBe(true);
  expect(await hasEvent('large')).toBe(false);
});

test('idle connections from the same address do not prevent a join', async () => {
  const client = await TestAgent.create({ mode: 'client', config: { encrypt } });
  onTestFinished(() => client.close());
  client.launch();
  await waitUntil(
    'the client',
    async () => (await client.get('/v1/agent/self').catch(() => undefined))?.status === 200,
  );
  await openConnections(agent.ports.serf_lan, 600);
  expect(await client.put(`/v1/agent/join/127.0.0.1:${agent.ports.serf_lan}`)).toMatchObject({ status: 200 });
});

test('unfinished encrypted frames share one memory budget', async () => {
  const header = Buffer.from([10, 1, 0x40, 0, 0]);
  for (const socket of await openConnections(agent.ports.serf_lan, 4)) {
    socket.write(Buffer.concat([header, Buffer.alloc(16 * 1024 * 1024)]));
  }
  await expect.poll(() => agent.log).toContain('unfinished requests exceed their memory budget');
});

test('a push/pull with invalid records causes one warning, and one with too many records is refused', async () => {
  const emptyRecords = (length: number): Uint8Array =>
    encodePushPull(
      false,
      Array.from({ length }, () => Uint8Array.of(0x80)),
      new Uint8Array(),
    );
  await agent.restart();
  agent.log = '';
  await gossip.sendStream(agent, emptyRecords(65_536));
  await expect.poll(() => agent.log).toContain('invalid fields');
  await gossip.sendStream(agent, emptyRecords(65_537));
  await expect.poll(() => agent.log).toContain('exceeds the limits');
  expect(agent.log.match(/invalid fields/g)).toHaveLength(1);
});
