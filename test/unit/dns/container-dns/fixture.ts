// Runs container DNS on a loopback port and a virtual clock, with upstream resolvers that respond when a test says so.
import { createSocket, type RemoteInfo } from 'node:dgram';
import { once } from 'node:events';
import packet, { type Answer, type RecordType } from 'dns-packet';
import { onTestFinished } from 'vitest';
import { ContainerDns, type ContainerDnsOptions } from '../../../../src/dns/container-dns.ts';
import { defaultDnsOptions } from '../../../../src/dns/index.ts';
import type { Logger } from '../../../../src/base/interfaces/index.ts';
import { CacheGeneration } from '../../../../src/base/lib/index.ts';
import { freePort } from '../../../helpers/free-ports.mjs';
import { silentLogger } from '../../../helpers/logger.ts';
import { RecordingProblems } from '../../../helpers/problems.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';
import { waitUntil } from '../../../helpers/wait.ts';
import { type DecodedReply, decodeReply } from '../../../helpers/dns-client.ts';
import { FakeCatalog } from '../fake-catalog.ts';
import { silentMetrics } from '../../../helpers/metrics.ts';

export const gateway = '127.0.0.1';
/** The address that upstream resolvers return by default. */
export const outsideAddress = '192.0.2.1';
/** The response cache is used only if debug logging is known to be off. */
const logger: Logger = { ...silentLogger, wants: () => false };

export function queryFor(name: string, type: RecordType = 'A', id = 1): Buffer {
  return packet.encode({ type: 'query', id, flags: packet.RECURSION_DESIRED, questions: [{ name, type }] });
}

async function bindSocket(address: string) {
  const socket = createSocket({ type: 'udp4', recvBufferSize: 1 << 20 }).bind(0, address);
  onTestFinished(() => void socket.close());
  await once(socket, 'listening');
  return socket;
}

interface UpstreamResponse {
  readonly code?: number;
  readonly answers?: Answer[];
  readonly authorities?: Answer[];
}

/** Starts a resolver. While `isPrompt` is false, it responds only through `respond`. */
export async function startUpstream(isPrompt: boolean) {
  const socket = await bindSocket(gateway);
  const upstream = {
    address: `${gateway}:${socket.address().port}`,
    isPrompt,
    queries: [] as { readonly name: string; readonly message: Buffer; readonly from: RemoteInfo }[],
    received: (count: number) => waitUntil(`${count} upstream queries`, () => upstream.queries.length >= count),
    respond(at: number, response: UpstreamResponse = {}): void {
      const { name, message, from } = upstream.queries.at(at)!;
      const { code = 0, authorities = [] } = response;
      const { answers = code === 0 ? [{ type: 'A', name, ttl: 300, data: outsideAddress } as const] : [] } = response;
      const reply = packet.encode({ ...packet.decode(message), type: 'response', flags: code, answers, authorities });
      socket.send(reply, from.port, from.address);
    },
  };
  socket.on('message', (message, from) => {
    upstream.queries.push({ name: packet.decode(message).questions![0]!.name, message, from });
    if (upstream.isPrompt) upstream.respond(-1);
  });
  return upstream;
}

export async function startContainerDns(
  changes: Partial<ContainerDnsOptions> & { readonly recursors?: readonly string[]; readonly isReady?: boolean } = {},
) {
  const clock = new VirtualClock({ drain: () => new Promise(setImmediate) });
  const catalog = new FakeCatalog();
  catalog.register({ Node: 'n1', Address: '10.0.0.1' });
  const upstream = await startUpstream(true);
  const { recursors = [upstream.address], isReady = true } = changes;
  const options = { ...defaultDnsOptions, nodeName: 'n', datacenter: 'dc1', recursors };
  const cacheGeneration = new CacheGeneration({ isEnabled: () => true, canServeReads: () => false });
  const problems = new RecordingProblems();
  const port = await freePort();
  const dns = new ContainerDns({
    caller: catalog,
    cacheGeneration,
    clock,
    random: new SeededRandom(1),
    logger,
    metrics: silentMetrics,
    options: () => options,
    port,
    gateway: () => gateway,
    networks: { isLocal: () => true },
    portHolders: { namesAt: () => [], refresh: () => Promise.resolve() },
    projectOf: () => Promise.resolve(undefined),
    problems,
    readFile: () => Promise.resolve(undefined),
    sendProbe: () => Promise.resolve(),
    ...changes,
  });
  onTestFinished(() => dns.stop());
  await dns.start();
  if (isReady) dns.markReady();

  const connect = async (address = gateway) => {
    const socket = await bindSocket(address);
    const replies: Buffer[] = [];
    const waiting = new Map<number, (reply: DecodedReply) => void>();
    socket.on('message', (reply) => {
      replies.push(reply);
      waiting.get(reply.readUInt16BE(0))?.(decodeReply(reply));
    });
    const send = (query: Buffer): Promise<DecodedReply> =>
      new Promise((resolve) => {
        waiting.set(query.readUInt16BE(0), resolve);
        socket.send(query, port, gateway);
      });
    let lastId = 0;
    return { replies, send, ask: (name: string, type?: RecordType) => send(queryFor(name, type, ++lastId)) };
  };
  return { dns, port, clock, catalog, cacheGeneration, upstream, problems, connect, client: await connect() };
}

export const addressesOf = ({ answer }: DecodedReply): unknown[] => answer.map(({ data }) => data);
