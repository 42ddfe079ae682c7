/** Decides from the gossip members whether a datacenter lacks servers, for `doctor`, `top` and the web UI. */
import { hostPort } from '../lib/index.ts';
import { type Member, memberStatus } from './member.ts';

export interface ServerShortage {
  readonly available: number;
  readonly expected: number;
  /** The Raft addresses of the servers that run, whether they vote or not. */
  readonly running: readonly string[];
  /** The missing servers that gossip still knows. It forgets them after a day, and when the agent restarts. */
  readonly missing: readonly Member[];
}

export const isServerMember = ({ Tags }: Member): boolean => Tags['role'] === 'consul';

export const raftAddressOf = ({ Addr, Tags }: Member): string => hostPort(Addr, Number(Tags['port']));

/**
 * Returns undefined if as many servers run as `bootstrap_expect` and the number of voters require. Gossip reports a dead
 * server that autopilot has removed like one that was retired, so only this number shows whether it is missing.
 * @param members the complete member list, in which Portolan lists departed members in the order of their departure.
 * @param voters the Raft addresses of the voters. By default, every running server counts as one.
 */
export function findServerShortage(members: readonly Member[], voters?: readonly string[]): ServerShortage | undefined {
  const servers = members.filter(isServerMember);
  const running = servers.filter(({ Status }) => Status === memberStatus.alive);
  const addresses = running.map(raftAddressOf);
  const available = (voters ?? addresses).filter((address) => addresses.includes(address)).length;
  // A client that has lost all servers still knows their tags.
  const expectations = (running.length > 0 ? running : servers).map(({ Tags }) => Number(Tags['expect']) || 0);
  const expected = Math.max(voters?.length ?? 0, ...expectations);
  if (available >= expected) return undefined;
  // Servers that left before the missing ones have been replaced.
  const departed = servers.filter((server) => !addresses.includes(raftAddressOf(server)));
  const missing = departed.toReversed().slice(0, Math.max(0, expected - running.length));
  return { available, expected, running: addresses, missing };
}
