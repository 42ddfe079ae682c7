/**
 * Connects directly to a private port. This host marks the SYN as it does for a call by name, if the connection has one
 * of the reserved source ports and the agent has resolved a name of the instance.
 */
import { randomInt } from 'node:crypto';
import { probeSourcePorts } from '../../../base/lib/index.ts';
import { dial } from './call-probe.ts';
import type { Attempt, Endpoint, ProbeSystem } from './system.ts';

const portCount = probeSourcePorts.last - probeSourcePorts.first + 1;

export const dialMarked = (system: ProbeSystem, endpoint: Endpoint): Promise<Attempt> =>
  dial({ ...system, connect: () => connectMarked(system, endpoint) }, endpoint);

/** The first port is random, because the kernel keeps the port of an earlier test in the state TIME_WAIT. */
export async function connectMarked(system: ProbeSystem, endpoint: Endpoint): Promise<Attempt> {
  const start = randomInt(portCount);
  for (let tried = 1; ; tried++) {
    const attempt = await system.connect(endpoint, probeSourcePorts.first + ((start + tried) % portCount));
    if (attempt.result !== 'no local port' || tried === portCount) return attempt;
  }
}
