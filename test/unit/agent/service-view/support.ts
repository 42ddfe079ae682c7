/**
 * Shared read and lookup helpers for the tests of the service view, which is a client agent's cache of service
 * instances.
 */
import packet, { type RecordType } from 'dns-packet';
import type { Responder } from '../../../../src/dns/responder.ts';
import type { CallReply, CallRequest } from '../../../../src/base/model/index.ts';
import type { ViewClient, ViewCluster } from '../../../helpers/sim/view-cluster.ts';
import { decodeReply } from '../../../helpers/dns-client.ts';

export const readAll = 'node_prefix "" { policy = "read" } service_prefix "" { policy = "read" }';

/** Returns the nodes of the instances whose checks all pass. */
export function healthyNodes({ Nodes }: CallReply<'Health.ServiceNodes'>): string[] {
  return Nodes.filter(({ Checks }) => Checks.every(({ Status }) => Status === 'passing')).map(({ Node }) => Node.Node);
}

/**
 * Reads a service repeatedly, so that the client agent starts to watch it with a blocking query. The agent ends a watch
 * if the service changes more often than it is read. These reads are enough to keep the watch open for a few changes.
 */
export async function watch(
  client: ViewClient,
  service: string,
  request?: Partial<CallRequest<'Health.ServiceNodes'>>,
): Promise<void> {
  for (let count = 0; count < 16; count++) await client.read(service, request);
}

/** Returns the number of requests that the server receives while `action` runs. */
export async function countRequests(cluster: ViewCluster, action: () => Promise<unknown>): Promise<number> {
  const before = cluster.work.requests;
  await action();
  await cluster.clock.advance(0);
  return cluster.work.requests - before;
}

/** Advances the clock until a promise settles. Returns its value and the virtual time that it took. */
export async function timed<T>({ clock }: ViewCluster, pending: Promise<T>): Promise<{ value: T; tookMs: number }> {
  const startedMs = clock.monotonicMs();
  let isSettled = false;
  const settled = pending.finally(() => (isSettled = true));
  settled.catch(() => undefined);
  await clock.advanceUntil(() => isSettled, 60_000);
  return { value: await settled, tookMs: clock.monotonicMs() - startedMs };
}

/** Responds to a UDP query as the listener does, from the response cache if possible. */
async function respond(responder: Responder, query: Buffer): Promise<Buffer> {
  return responder.cached(query) ?? (await responder.respond(query, 'udp', '127.0.0.1:5353'))!;
}

/** Returns the sorted addresses or SRV targets of a name, or the name of the response code if it is an error. */
export async function resolve(client: ViewClient, name: string, type: RecordType = 'A'): Promise<string[] | string> {
  const query = packet.encode({ type: 'query', id: 1, questions: [{ name, type }] });
  const { code, answer } = decodeReply(await respond(client.responder, query));
  if (code !== 0) return code === 3 ? 'NXDOMAIN' : 'SERVFAIL';
  return answer.map(({ data }) => (typeof data === 'string' ? data : (data as { target: string }).target)).toSorted();
}
