/** Collects what the hosts and the called container have observed of a connection. */
import type { AgentClient } from '../../../api-client/index.ts';
import { sleep } from '../../../base/interfaces/index.ts';
import {
  diagnosisReuseMs,
  emptyProbeRecord,
  type ListeningSockets,
  messageOf,
  type ProbeRecord,
  unreadSockets,
} from '../../../base/lib/index.ts';
import { type NodeService, readServiceMeta } from '../../../base/model/index.ts';
import type { Attempt, ProbeSystem } from '../probe/system.ts';

/** The time limit of a question to an agent, in ms. It exceeds that of the agent's query. */
const timeoutMs = 15_000;
/** The pause between two reads of an accept queue, in ms. The agent must have discarded the first result. */
const queuePauseMs = diagnosisReuseMs + 250;

export interface ObservedSockets extends ListeningSockets {
  /** Whether the same connections were in the accept queue before and after a pause. */
  readonly isStalled?: boolean;
}

/** A busy program has waiting connections too, but they change. */
export async function observeSockets(
  { clock }: ProbeSystem,
  read: () => Promise<ListeningSockets>,
): Promise<ObservedSockets> {
  const first = await read();
  if (!first.waiting) return first;
  await sleep(clock, queuePauseMs);
  const second = await read();
  if (second.error !== '') return first;
  const [before = [], after = []] = [first.waitingPorts, second.waitingPorts];
  // A connection that its client has reset stays in the queue, but is no longer listed.
  const isUnlisted = before.length === 0 && after.length === 0;
  return {
    ...second,
    isStalled: isUnlisted ? second.waiting === first.waiting : before.some((it) => after.includes(it)),
  };
}

export async function askForSockets(
  agent: AgentClient,
  node: string,
  { ID, Meta }: NodeService,
): Promise<ListeningSockets> {
  if (readServiceMeta(Meta).container === undefined) return unreadSockets('it is not registered from a container');
  return await agent
    .json<ListeningSockets>('GET', '/v1/internal/ui/listeners', { query: { node, 'service-id': ID }, timeoutMs })
    .catch((error: unknown) => unreadSockets(messageOf(error)));
}

export async function askForRecord(
  agent: AgentClient,
  node: string | undefined,
  attempt: Attempt | undefined,
): Promise<ProbeRecord | undefined> {
  if (node === undefined || attempt?.recordedPort === undefined) return undefined;
  const query = { node, 'source-port': String(attempt.recordedPort), port: String(attempt.port) };
  return await agent
    .json<ProbeRecord>('GET', '/v1/internal/ui/probe-record', { query, timeoutMs })
    .catch((error: unknown) => emptyProbeRecord(messageOf(error)));
}
