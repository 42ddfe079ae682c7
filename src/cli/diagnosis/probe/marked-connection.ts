/**
 * Connects from one of the reserved source ports. The hosts record how far such a connection comes. This host also marks
 * its own SYN to a private port as it does for a call by name, if the agent has resolved a name of the instance.
 */
import { randomInt } from 'node:crypto';
import { inNetwork, ipFamily } from '../../../base/lib/index.ts';
import { probeSourcePorts } from '../../../base/model/index.ts';
import type { Attempt, Endpoint, ProbeSystem } from './system.ts';

const portCount = probeSourcePorts.last - probeSourcePorts.first + 1;
/**
 * The ports are used in turn, because they identify the records. The first one is random, because the kernel keeps the
 * port of an earlier test in the state TIME_WAIT.
 */
let nextOffset = randomInt(portCount);

/** Repeats a connection that did not open, so that the hosts record it. */
export async function recordFailure(system: ProbeSystem, attempt: Attempt): Promise<Attempt> {
  if (!['refused', 'timed out', 'unreachable'].includes(attempt.result) || ipFamily(attempt.host) !== 4) return attempt;
  const [{ result }, recordedPort] = await connectFromReservedPort(system, attempt);
  // A missing ARP response ends a connection at about the time limit, with either result.
  const isSame = result === attempt.result || [result, attempt.result].sort().join() === 'timed out,unreachable';
  return isSame ? { ...attempt, recordedPort } : attempt;
}

export const connectMarked = async (system: ProbeSystem, endpoint: Endpoint): Promise<Attempt> =>
  (await connectFromReservedPort(system, endpoint))[0];

/**
 * The agent reports the calls that a virtual address refuses, except those from the reserved ports. A test therefore
 * uses these ports where it expects a refusal. Elsewhere it needs an ephemeral port, as a program does.
 */
export function withoutRecordedCalls(system: ProbeSystem, refusedRange: string | undefined): ProbeSystem {
  if (refusedRange === undefined) return system;
  return {
    ...system,
    connect: (endpoint, sourcePort) =>
      sourcePort === undefined && inNetwork(endpoint.host, refusedRange)
        ? connectMarked(system, endpoint)
        : system.connect(endpoint, sourcePort),
  };
}

async function connectFromReservedPort(
  system: ProbeSystem,
  endpoint: Endpoint,
): Promise<readonly [Attempt, port: number]> {
  for (let tried = 1; ; tried++) {
    const port = probeSourcePorts.first + (nextOffset++ % portCount);
    const attempt = await system.connect(endpoint, port);
    if (attempt.result !== 'no local port' || tried === portCount) return [attempt, port];
  }
}
