/**
 * Determines over RPC whether a server really runs at an address. Gossip cannot prove that: every agent has the gossip
 * key and can send any message about any member, whereas only a server has the certificate for the RPC port.
 *
 * A Portolan server states its node ID and its address. A Consul server states neither, so its response proves only
 * that some server runs there, and gossip decides which one.
 */
import type { ConsulServer } from '../../gossip/index.ts';
import type { Clock, Logger, Timer } from '../../../base/interfaces/index.ts';
import { messageOf, rateLimitedLogger, splitServerAddress } from '../../../base/lib/index.ts';
import { failedWith, noClusterLeader, type ServerIdentity } from '../../../base/model/index.ts';
import { type CallServer, RpcError, type RpcServerAddress } from '../../rpc/index.ts';
import { isAlive, type LanServers, raftAddress, raftId } from '../lan-servers.ts';
import type { CommandLog } from '../log/command-log.ts';

/** The interval between probes of a server about which gossip and the Raft configuration disagree, in ms. */
const probeIntervalMs = 1_000;
/** The delay between a gossip event and the probes that it causes, in ms. It combines the events of a burst. */
const eventDelayMs = 10;
/** The timeout of a probe, in ms. It allows for a TLS handshake with a busy server. */
const probeTimeoutMs = 3_000;
/** The maximum number of concurrent probes of servers outside the Raft configuration, of which gossip can list many. */
const candidateProbesMax = 16;

/** `unknown` lasts until the first probe has finished. */
export type ServerStatus = 'running' | 'absent' | 'unknown';

/** Reports whether the server with this Raft ID runs at this address. */
export type ServerStatusOf = (id: string, address: string) => ServerStatus;

/** An entry of the Raft configuration, or a live gossip member that is a candidate for one. */
interface Target {
  readonly id: string;
  readonly address: string;
  /** Whether the last probe got a response, and whether that response stated the expected identity. */
  response: 'identified' | 'unidentified' | 'none' | undefined;
  status: ServerStatus;
  isConfigured: boolean;
  isProbing: boolean;
  /** The start of the last probe, in monotonic ms. */
  probedAtMs: number;
}

interface ServerVerifierDeps {
  readonly datacenter: string;
  /** Returns this server's own identity. */
  readonly identity: () => ServerIdentity;
  readonly log: CommandLog;
  readonly lan: LanServers;
  readonly callServer: CallServer;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Called after a status has changed, with the names of the members that the change may affect. */
  readonly onChange: (names: readonly string[]) => void;
}

export class ServerVerifier {
  readonly #deps: ServerVerifierDeps;
  readonly #logger: Logger;
  #targets = new Map<string, Target>();
  #candidateProbes = 0;
  #timer: Timer | undefined;
  #isEventPending = false;
  #isRunning = false;

  constructor(deps: ServerVerifierDeps) {
    this.#deps = deps;
    this.#logger = rateLimitedLogger(deps.logger, deps.clock);
  }

  start(): void {
    this.#isRunning = true;
    this.#update();
  }

  stop(): void {
    this.#isRunning = false;
    this.#timer?.cancel();
  }

  /** Handles a gossip event about a server. */
  serversChanged(): void {
    if (!this.#isRunning || this.#isEventPending) return;
    this.#isEventPending = true;
    this.#schedule(eventDelayMs);
  }

  readonly statusOf: ServerStatusOf = (id, address) => {
    const { ID, Address } = this.#deps.identity();
    if (id === ID || address === Address) return id === ID && address === Address ? 'running' : 'absent';
    return this.#targets.get(keyOf(id, address))?.status ?? 'unknown';
  };

  #schedule(delayMs: number): void {
    this.#timer?.cancel();
    this.#timer = this.#deps.clock.after(delayMs, () => this.#update());
  }

  /** Updates the list of targets and starts the probes that are due. */
  #update(): void {
    const { log, lan, clock } = this.#deps;
    this.#isEventPending = false;
    this.#schedule(probeIntervalMs);
    const before = this.#targets;
    this.#targets = new Map();
    for (const server of lan.all.filter(isAlive)) this.#track(before, raftId(server), raftAddress(server), false);
    for (const { ID, Address } of log.configuration.Servers) this.#track(before, ID, Address, true);
    for (const [key, target] of before) if (!this.#targets.has(key)) lan.setIdentified(target, false);
    const dueMs = clock.monotonicMs() - probeIntervalMs / 2;
    for (const target of [...this.#targets.values()].sort((a, b) => a.probedAtMs - b.probedAtMs)) {
      this.#updateStatus(target);
      if (target.isProbing || target.probedAtMs > dueMs) continue;
      const needsProbe = target.isConfigured
        ? target.status !== 'running' || this.#gossipAbout(target).disagrees
        : this.#candidateProbes < candidateProbesMax;
      if (needsProbe) void this.#probe(target);
    }
  }

  #track(before: ReadonlyMap<string, Target>, id: string, address: string, isConfigured: boolean): void {
    const { ID, Address } = this.#deps.identity();
    if (id === ID || address === Address) return;
    const key = keyOf(id, address);
    const initial = {
      response: undefined,
      status: 'unknown',
      isProbing: false,
      probedAtMs: -Number.MAX_VALUE,
    } as const;
    const target: Target = before.get(key) ?? { id, address, isConfigured, ...initial };
    target.isConfigured = isConfigured;
    this.#targets.set(key, target);
  }

  /** Compares an entry of the Raft configuration with the live gossip members. */
  #gossipAbout({ id, address }: Target): { disagrees: boolean; isMissing: boolean; isReplaced: boolean } {
    const hasId = (server: ConsulServer): boolean => raftId(server) === id;
    const hasAddress = (server: ConsulServer): boolean => raftAddress(server) === address;
    const related = this.#deps.lan.all.filter((server) => isAlive(server) && (hasId(server) || hasAddress(server)));
    const matching = related.filter((server) => hasId(server) && hasAddress(server));
    return {
      disagrees: matching.length === 0 || matching.length < related.length,
      isMissing: !related.some(hasId),
      isReplaced: matching.length === 0 && related.some(hasAddress),
    };
  }

  async #probe(target: Target): Promise<void> {
    const candidates = target.isConfigured ? 0 : 1;
    target.isProbing = true;
    target.probedAtMs = this.#deps.clock.monotonicMs();
    this.#candidateProbes += candidates;
    try {
      target.response = await this.#request(target);
    } catch (error) {
      if (this.#isRunning && !target.isConfigured && target.response === undefined) {
        const fields = { id: target.id, address: target.address, error: messageOf(error) };
        this.#logger.warn('ignoring a server in the gossip pool until it responds on its RPC port', fields);
      }
      target.response = 'none';
    }
    target.isProbing = false;
    this.#candidateProbes -= candidates;
    if (!this.#isRunning || this.#targets.get(keyOf(target.id, target.address)) !== target) return;
    this.#deps.lan.setIdentified(target, target.response === 'identified');
    this.#updateStatus(target);
  }

  /** @throws Error if no server responds, if another one does, or if the server is leaving. */
  async #request(target: Target): Promise<'identified' | 'unidentified'> {
    const { datacenter, lan, callServer } = this.#deps;
    const parts = splitServerAddress(target.address);
    if (parts === undefined) throw new Error('the address is invalid');
    const name = lan.at(target.address)?.name ?? target.id;
    const to = { name, datacenter, address: parts.host, port: parts.port };
    const { ID, Address, Leaving } = await callServer(to, 'Status.RaftStats', null, { timeoutMs: probeTimeoutMs });
    if (ID === undefined) {
      if (target.isConfigured && this.#gossipAbout(target).isMissing) await this.#requireServing(to);
      return 'unidentified';
    }
    if (ID !== target.id || Address !== target.address) throw new Error(`the server ${ID} at ${Address} responded`);
    if (Leaving === true) throw new Error('the server is leaving');
    return 'identified';
  }

  /**
   * Detects a Consul server that is leaving, which must be removed before it exits, because its vote may be needed for
   * that. It still reports its Raft statistics, but rejects every read with "No cluster leader".
   * @throws RpcError
   */
  async #requireServing(to: RpcServerAddress): Promise<void> {
    const { datacenter, callServer } = this.#deps;
    try {
      await callServer(to, 'Coordinate.Node', { Datacenter: datacenter, Node: to.name }, { timeoutMs: probeTimeoutMs });
    } catch (error) {
      if (!(error instanceof RpcError) || error.kind !== 'server' || failedWith(error, noClusterLeader)) throw error;
    }
  }

  #updateStatus(target: Target): void {
    const { response, isConfigured } = target;
    if (response === undefined) return;
    const isReplaced = response === 'unidentified' && isConfigured && this.#gossipAbout(target).isReplaced;
    const status = response === 'none' || isReplaced ? 'absent' : 'running';
    if (status === target.status) return;
    target.status = status;
    // A change of a configured server can also permit the addition or the move of another one.
    const isAffected = (server: ConsulServer): boolean =>
      raftId(server) === target.id ||
      (isConfigured && this.statusOf(raftId(server), raftAddress(server)) === 'running');
    this.#deps.onChange(this.#deps.lan.all.filter(isAffected).map(({ name }) => name));
  }
}

function keyOf(id: string, address: string): string {
  return `${address} ${id}`;
}
