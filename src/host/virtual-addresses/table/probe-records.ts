/** Reads from the agent's table how far a test connection of `doctor` has come on this host. */
import { emptyProbeRecord, probeEvents, type ProbeRecord } from '../../../base/lib/index.ts';
import type { HostPrograms } from '../host-programs.ts';
import { type ListedElement, Nft } from './nft.ts';

/** The maximum number of chains in a record, and the length of each name in characters. It must fit into a gossip packet. */
const chainsMax = 4;
const chainLengthMax = 100;
/** The agent's own chain and those of Docker's two firewall backends. */
const expectedChain = /^ip (?:portolan |docker-bridges |filter FORWARD$)/;
/** The share of its limit from which the conntrack table counts as full. Some entries expire before it is read. */
const conntrackFullShare = 0.98;
/** How long an event can precede the last repetition of its SYN, in seconds. An older one belongs to an earlier test. */
const connectionSeconds = 6;

/** @throws Error if the table cannot be read. */
export async function readProbeRecord(programs: HostPrograms, sourcePort: number, port: number): Promise<ProbeRecord> {
  const nft = new Nft(programs);
  const [seen, sets, isConntrackFull] = await Promise.all([
    nft.list('probe_seen'),
    Promise.all(probeEvents.map((event) => nft.list(`probe_${event}`))),
    readConntrackFull(programs),
  ]);
  const [syn] = seen
    .filter(({ key }) => Number(key[1]) === sourcePort && Number(key[2]) === port)
    .sort((a, b) => b.expiresSeconds - a.expiresSeconds);
  if (syn === undefined) return { ...emptyProbeRecord(), isConntrackFull };
  const source = syn.key[0]!;
  const isOfConnection = ({ key, expiresSeconds }: ListedElement): boolean =>
    key[0] === source && Number(key[1]) === sourcePort && expiresSeconds >= syn.expiresSeconds - connectionSeconds;
  const events = probeEvents.filter((_, index) => sets[index]!.some(isOfConnection));
  return { source, events, forwardChains: await readForwardChains(nft), isConntrackFull, error: '' };
}

async function readForwardChains(nft: Nft): Promise<readonly string[]> {
  // nft may fail to read the tables of a newer version.
  const chains = await nft.listChains().catch(() => []);
  return chains
    .filter(({ family, hook }) => hook === 'forward' && (family === 'ip' || family === 'inet'))
    .flatMap(({ family, table, name, policy }) => {
      const chain = `${family} ${table} ${name}`.slice(0, chainLengthMax);
      return expectedChain.test(chain) ? [] : `${chain} (policy ${policy})`;
    })
    .slice(0, chainsMax);
}

async function readConntrackFull(programs: HostPrograms): Promise<boolean> {
  const paths = ['count', 'max'].map((name) => `/proc/sys/net/netfilter/nf_conntrack_${name}`);
  const [count = 0, max = 0] = (await programs.read(['cat', ...paths]).catch(() => '')).split('\n').map(Number);
  return max > 0 && count >= max * conntrackFullShare;
}
