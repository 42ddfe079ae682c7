/**
 * Validates an incoming Raft request independently of local state. It rejects counters near overflow, non-consecutive
 * entries and unknown entry types. Neither Consul nor Portolan sends such requests, and accepting one would stop this
 * server, either immediately or when the entry is applied.
 */
import { messageOf } from '../../base/lib/index.ts';
import { configurationOf } from './configuration.ts';
import { logTypes } from './log-entry.ts';
import type { AppendEntriesRequest, RaftRequest } from './messages.ts';

/** The maximum term or index. It leaves headroom so that later increments stay exact JavaScript numbers. */
const countMax = Number.MAX_SAFE_INTEGER - 2 ** 32;
/**
 * The maximum length of a server's address, in bytes. The address of a candidate must fit in the file that stores the
 * vote.
 */
const addressBytesMax = 256;
/** The maximum snapshot size. The restored state is held in memory and is several times larger. */
const snapshotBytesMax = 4 * 1024 ** 3;

const knownTypes: ReadonlySet<number> = new Set(Object.values(logTypes));

/** @returns A description of the problem, or undefined if the request is valid. */
export function validateRequest(message: RaftRequest): string | undefined {
  switch (message.rpc) {
    case 'appendEntries': {
      const { Term, PrevLogEntry, PrevLogTerm, LeaderCommitIndex, Leader } = message.request;
      return (
        validateCounters({ Term, PrevLogEntry, PrevLogTerm, LeaderCommitIndex }) ??
        validateAddress(Leader) ??
        validateEntries(message.request)
      );
    }
    case 'requestVote': {
      const { Term, LastLogIndex, LastLogTerm, Candidate } = message.request;
      return validateCounters({ Term, LastLogIndex, LastLogTerm }) ?? validateAddress(Candidate);
    }
    case 'requestPreVote': {
      const { Term, LastLogIndex, LastLogTerm, Addr } = message.request;
      return validateCounters({ Term, LastLogIndex, LastLogTerm }) ?? validateAddress(Addr);
    }
    case 'installSnapshot': {
      const { Term, LastLogIndex, LastLogTerm, ConfigurationIndex, Leader, Size } = message.request;
      if (!(Size >= 0 && Size <= snapshotBytesMax))
        return `the snapshot size ${Size} is not between 0 and ${snapshotBytesMax} bytes`;
      return validateCounters({ Term, LastLogIndex, LastLogTerm, ConfigurationIndex }) ?? validateAddress(Leader);
    }
    case 'timeoutNow':
      return undefined;
  }
}

function validateCounters(counts: Readonly<Record<string, number>>): string | undefined {
  for (const [name, count] of Object.entries(counts)) if (count > countMax) return `${name} ${count} is too large`;
  return undefined;
}

function validateAddress(address: string): string | undefined {
  const bytes = Buffer.byteLength(address);
  return bytes > addressBytesMax ? `an address of ${bytes} bytes is too long` : undefined;
}

function validateEntries({ Entries, PrevLogEntry, PrevLogTerm, Term }: AppendEntriesRequest): string | undefined {
  let { index, term } = { index: PrevLogEntry, term: PrevLogTerm };
  for (const entry of Entries ?? []) {
    index++;
    if (entry.Index !== index) return `expected entry ${index}, got entry ${entry.Index}`;
    if (entry.Term < term || entry.Term > Term)
      return `entry ${index} has term ${entry.Term}, expected ${term} to ${Term}`;
    term = entry.Term;
    if (!knownTypes.has(entry.Type)) return `entry ${index} has the unknown type ${entry.Type}`;
    try {
      configurationOf(entry);
    } catch (error) {
      return `the configuration of entry ${index}: ${messageOf(error)}`;
    }
  }
  return undefined;
}
