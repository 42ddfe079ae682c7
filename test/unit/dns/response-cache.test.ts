// With memory and without, clients get the same: any stream of questions and writes, asked of two responders over one
// state, one of which remembers. PORTOLAN_FUZZ sets how many streams.
import packet from 'dns-packet';
import { describe, expect, test } from 'vitest';
import { defaultDnsOptions, type DnsOptions } from '../../../src/dns/index.ts';
import { RecursorClient } from '../../../src/dns/recursion/recursor.ts';
import { Responder } from '../../../src/dns/responder.ts';
import { writeMessage } from '../../../src/dns/wire/message-writer.ts';
import { recordType } from '../../../src/dns/wire/message.ts';
import { parseName } from '../../../src/dns/wire/name.ts';
import type { Logger } from '../../../src/interfaces/index.ts';
import { Validity } from '../../../src/lib/index.ts';
import type { NamedCaller } from '../../../src/model/index.ts';
import { createServer, MemoryLog } from '../../../src/server/index.ts';
import { StateStore } from '../../../src/state/index.ts';
import { silentLogger } from '../../helpers/logger.ts';
import { SeededRandom } from '../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../helpers/sim/virtual-clock.ts';
import { readReply } from './dns-client.ts';
import { silentMetrics } from './silent-metrics.ts';

const quietLogger: Logger = { ...silentLogger, wants: (level) => level !== 'debug', named: () => quietLogger };
const client = '127.0.0.1:5353';

/** One state, and two that answer from it. */
function setUp(seed: number, changes: Partial<DnsOptions> = {}, logger = quietLogger) {
  const clock = new VirtualClock();
  const random = new SeededRandom(seed);
  const world = { isOn: true, leads: true };
  const validity = new Validity({ isOn: () => world.isOn, answersReads: () => world.leads });
  const store = new StateStore(validity.clusterChanged);
  const common = { clock, metrics: silentMetrics, store };
  const server = createServer({
    ...common,
    random,
    logger,
    datacenter: 'dc1',
    nodeName: 'server',
    nodeId: '01000000-0000-4000-8000-000000000009',
    address: '127.0.0.9',
    serverPort: 8300,
    version: '1.8.7',
    log: new MemoryLog({ ...common, address: '127.0.0.1:8300' }),
  });
  const { caller } = server;
  const options = { ...defaultDnsOptions, nodeName: 'server', datacenter: 'dc1', ...changes };
  const responder = (memory: object, others: SeededRandom): Responder =>
    new Responder(
      {
        caller,
        clock,
        random: others,
        logger,
        metrics: silentMetrics,
        recursorClient: new RecursorClient(clock),
        ...memory,
      },
      options,
      [],
    );
  const remembering = responder({ validity }, random.fork());
  const forgetful = responder({}, random.fork());
  let hits = 0;
  const ask = async (question: Buffer): Promise<Buffer> => {
    const known = remembering.remembered(question);
    if (known !== undefined) hits++;
    return known ?? (await remembering.respond(question, 'udp', client))!;
  };
  return { clock, random, world, validity, caller, ask, forgetful, hits: () => hits };
}

function questionFor(name: string, type: number, id = 1, udpSize = 0): Buffer {
  const sections = { answer: [], authority: [], additional: [] };
  const opt = udpSize === 0 ? null : { udpSize, data: new Uint8Array(0) };
  return writeMessage(id, 0x0100, { name: parseName(name), type, class: 1 }, sections, { compress: true, opt });
}

/** All names have the same length, so that an answer's size does not depend on whom chance has chosen. */
async function register(caller: NamedCaller, node: number, service: string, status = 'passing'): Promise<void> {
  const Node = `n${node}`;
  await caller.call('Catalog.Register', {
    Datacenter: 'dc1',
    Node,
    Address: `10.0.0.${node}`,
    NodeMeta: { rack: String(node) },
    // One is reached at a host name; of several an answer would name any.
    Service: {
      ID: service,
      Service: service,
      Port: 80,
      Tags: ['v1'],
      Address: node === 4 ? `${Node}.node.consul` : '',
    },
    Check: { CheckID: service, Name: service, Node, Status: status, ServiceID: service },
  } as never);
}

const textOf = (records: readonly unknown[]): string[] => records.map((record) => JSON.stringify(record)).toSorted();

/** What two replies to a question must have in common whatever chance does. */
function fixed(reply: Buffer): unknown {
  const { answer, additional, authority } = readReply(reply);
  const flags = packet.decode(reply).flags;
  return { flags, answers: answer.length, additionals: additional.length, authority };
}

const types = [
  recordType.A,
  recordType.AAAA,
  recordType.SRV,
  recordType.ANY,
  recordType.TXT,
  recordType.SOA,
  recordType.NS,
];
const names = [
  'web.service.consul',
  'v1.web.service.dc1.consul',
  'WEB.service.consul',
  'api.service.consul',
  'api.service.dc2.consul',
  'no.service.consul',
  'n1.node.consul',
  'n9.node.consul',
  'consul',
  'x.query.consul',
  '0a000001.addr.consul',
  'example.com',
];
const streams = Number(process.env['PORTOLAN_FUZZ'] ?? 12);
const steps = 400;

describe('remembered replies', () => {
  test(`are those that would be made, in ${streams} streams of questions and writes`, async () => {
    let hits = 0;
    for (let seed = 1; seed <= streams; seed++) {
      const { clock, random, world, caller, ask, forgetful, ...rest } = setUp(seed);
      const pick = <T>(items: readonly T[]): T => items[Math.floor(random.next() * items.length)]!;
      // Most ask the same.
      const popular = Array.from({ length: 3 }, () => [pick(names), pick(types), pick([0, 0, 1232])] as const);
      for (let step = 0; step < steps; step++) {
        const chance = random.next();
        if (chance < 0.01)
          await register(
            caller,
            1 + Math.floor(random.next() * 8),
            pick(['web', 'api']),
            pick(['passing', 'critical']),
          );
        else if (chance < 0.015)
          await caller.call('Catalog.Deregister', {
            Datacenter: 'dc1',
            Node: `n${1 + Math.floor(random.next() * 8)}`,
          });
        else if (chance < 0.02) await clock.advance(random.next() * 1_500);
        else if (chance < 0.025) world.leads = !world.leads;
        const [name, type, udpSize] = random.next() < 0.9 ? pick(popular) : [pick(names), pick(types), 0];
        const id = Math.floor(random.next() * 65_536);
        const question = questionFor(name, type, id, udpSize);
        const asked = `seed ${seed}, step ${step}: ${name} ${type}`;
        const reply = await ask(question);
        const made = (await forgetful.respond(question, 'udp', client))!;
        expect(reply.readUInt16BE(0), asked).toBe(id);
        expect(fixed(reply), asked).toEqual(fixed(made));
        // Over TCP nothing is left out.
        const all = readReply((await forgetful.respond(question, 'tcp', client))!);
        const { answer, additional } = readReply(reply);
        const possible = new Set(textOf([...all.answer, ...all.additional]));
        expect(
          textOf([...answer, ...additional]).filter((record) => !possible.has(record)),
          asked,
        ).toEqual([]);
      }
      hits += rest.hits();
    }
    // Or nothing was compared.
    expect(hits / (streams * steps)).toBeGreaterThan(0.2);
  });

  test('come in random order, each instance as often as the others in front', async () => {
    const { caller, ask, hits } = setUp(7);
    for (const node of [1, 2, 3, 5, 6]) await register(caller, node, 'web');
    const first = new Map<unknown, number>();
    const orders = new Set<string>();
    const asked = 20_000;
    for (let i = 0; i < asked; i++) {
      const { answer } = readReply(await ask(questionFor('web.service.consul', recordType.A, i & 0xffff)));
      first.set(answer[0]!.data, (first.get(answer[0]!.data) ?? 0) + 1);
      orders.add(answer.map(({ data }) => String(data)).join());
    }
    expect(hits()).toBeGreaterThan(0.9 * asked);
    expect(first.size).toBe(5);
    expect(Math.min(...first.values())).toBeGreaterThan(0.13 * asked);
    expect(Math.max(...first.values())).toBeLessThan(0.27 * asked);
    // 5 · 4 · 3 ways to give three of five.
    expect(orders.size).toBe(60);
  });

  test('are never older than a write that was acknowledged', async () => {
    const { caller, ask, hits } = setUp(3);
    const question = questionFor('web.service.consul', recordType.A);
    for (let round = 0; round < 50; round++) {
      await register(caller, 1, 'web', round % 2 === 0 ? 'passing' : 'critical');
      for (let i = 0; i < 40; i++) expect(readReply(await ask(question)).answer).toHaveLength(round % 2 === 0 ? 1 : 0);
    }
    expect(hits()).toBeGreaterThan(1_000);
  });

  test('are not those that were under way when a write came', async () => {
    const { caller, ask } = setUp(4);
    const question = questionFor('web.service.consul', recordType.A);
    for (let round = 0; round < 50; round++) {
      const underWay = Array.from({ length: 32 }, () => ask(question));
      await register(caller, 1, 'web', round % 2 === 0 ? 'passing' : 'critical');
      await Promise.all(underWay);
      for (let i = 0; i < 20; i++) expect(readReply(await ask(question)).answer).toHaveLength(round % 2 === 0 ? 1 : 0);
    }
  });

  test.each<[string, Partial<DnsOptions>, Logger, (world: { isOn: boolean; leads: boolean }) => void]>([
    ['it is switched off', {}, quietLogger, (world) => (world.isOn = false)],
    ['others have to be asked', {}, quietLogger, (world) => (world.leads = false)],
    ['replies come from the cache of the agent', { useCache: true }, quietLogger, () => undefined],
    ['the log has a line for each question', {}, silentLogger, () => undefined],
  ])('are not given while %s', async (_, options, logger, change) => {
    const { caller, ask, hits, world } = setUp(5, options, logger);
    await register(caller, 1, 'web');
    change(world);
    for (let i = 0; i < 100; i++) await ask(questionFor('web.service.consul', recordType.A));
    expect(hits()).toBe(0);
  });

  test('do not grow without end', async () => {
    const { caller, ask, hits } = setUp(6);
    await register(caller, 1, 'web');
    for (let i = 0; i < 5_000; i++) await ask(questionFor(`x${i}.service.consul`, recordType.A));
    await ask(questionFor('x0.service.consul', recordType.A));
    expect(hits()).toBe(0);
    await ask(questionFor('x4999.service.consul', recordType.A));
    expect(hits()).toBe(1);
  });
});
