/**
 * Handles `FederationState.*`, which lists the mesh gateways of each datacenter. The leader publishes the state of its
 * own datacenter.
 */
import type { Clock, Logger } from '../../../base/interfaces/index.ts';
import { CallError, type CheckServiceNode } from '../../../base/model/index.ts';
import type { StateStore } from '../../state/index.ts';
import { type EndpointDependencies, type Handlers, queryMeta } from '../endpoint-context.ts';
import type { CommandLog } from '../log/command-log.ts';
import type { Primary } from '../primary/routing.ts';

const gatewayKind = 'mesh-gateway';
/**
 * The delay before the mesh gateways are read again after a catalog change or a failed write, in ms. It is long because
 * gateways rarely change and finding them requires reading all services.
 */
const pauseMs = 10_000;

type Calls =
  | 'FederationState.Apply'
  | 'FederationState.Get'
  | 'FederationState.List'
  | 'FederationState.ListMeshGateways';

export function federationStateHandlers(endpoint: EndpointDependencies): Handlers<Calls> {
  const { store, queries, log } = endpoint;
  return {
    'FederationState.Apply': async (request) => {
      if (!request.State) throw new CallError('missing federation state');
      return (await log.propose({ type: 'FederationState', request })) ?? false;
    },
    'FederationState.Get': (request, signal) =>
      queries.run(
        request,
        (watch) => {
          const { index, result } = store.federationStates.get(request.Datacenter, watch);
          return { ...queryMeta(endpoint, index), State: result ?? null };
        },
        signal,
      ),
    'FederationState.List': (request, signal) =>
      queries.run(
        request,
        (watch) => {
          const { index, result } = store.federationStates.list(watch);
          return { ...queryMeta(endpoint, index), States: result };
        },
        signal,
      ),
    'FederationState.ListMeshGateways': (request, signal) =>
      queries.run(
        request,
        (watch) => {
          const { index, result } = store.federationStates.list(watch);
          const DatacenterNodes = Object.fromEntries(
            result
              .filter(({ MeshGateways }) => (MeshGateways ?? []).length > 0)
              .map(({ Datacenter, MeshGateways }) => [Datacenter, MeshGateways ?? []]),
          );
          return { ...queryMeta(endpoint, index), DatacenterNodes };
        },
        signal,
      ),
  };
}

/** Writes the local datacenter's federation state if it is missing or the mesh gateways have changed. */
export class FederationStatePublisher {
  readonly #store: StateStore;
  readonly #log: CommandLog;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #datacenter: string;
  readonly #primary: Primary;
  readonly #watchesGateways: boolean;
  /** Cancels the pending watch or timer. It is null while this server is not the leader. */
  #cancelWait: (() => void) | null = null;

  constructor(deps: {
    readonly store: StateStore;
    readonly log: CommandLog;
    readonly clock: Clock;
    readonly logger: Logger;
    readonly datacenter: string;
    /** The state is written in the primary datacenter and replicated to the secondaries. */
    readonly primary: Primary;
    /** Whether to watch for gateway changes. If gateways cannot exist, the state is written once. */
    readonly watchesGateways: boolean;
  }) {
    this.#store = deps.store;
    this.#log = deps.log;
    this.#clock = deps.clock;
    this.#logger = deps.logger;
    this.#datacenter = deps.datacenter;
    this.#primary = deps.primary;
    this.#watchesGateways = deps.watchesGateways;
  }

  /** Starts publishing. In the primary datacenter, it resolves after the first write has succeeded or failed. */
  async start(): Promise<void> {
    this.#cancelWait ??= () => undefined;
    const synced = this.#sync();
    // A secondary does not wait, because a remote write can be slow and the other leader duties do not depend on it.
    if (this.#primary.isLocal) await synced;
  }

  stop(): void {
    this.#cancelWait?.();
    this.#cancelWait = null;
  }

  /** Writes the state until it is up to date, then waits for the next change. */
  async #sync(): Promise<void> {
    while (this.#cancelWait !== null) {
      const watch: string[] = [];
      const gateways = this.#store.healthOfKind(gatewayKind, watch).result;
      const stored = this.#store.federationStates.get(this.#datacenter, watch).result;
      if (stored !== undefined && sameInstances(stored.MeshGateways ?? [], gateways)) {
        if (this.#watchesGateways) this.#cancelWait = this.#store.watch(watch, () => this.#scheduleSync());
        return;
      }
      try {
        await this.#write(gateways);
      } catch (error) {
        // A secondary datacenter logs the failure at debug level, because replication already logs problems with the
        // primary.
        this.#logger[this.#primary.isLocal ? 'warn' : 'debug']('could not write the federation state', { error });
        this.#scheduleSync();
        return;
      }
      if (!this.#primary.isLocal) {
        // A secondary datacenter writes to the primary and sees the result only after replication. It therefore checks
        // again after a delay instead of immediately.
        this.#scheduleSync();
        return;
      }
    }
  }

  #scheduleSync(): void {
    if (this.#cancelWait === null) return;
    const timer = this.#clock.after(pauseMs, () => void this.#sync());
    this.#cancelWait = () => timer.cancel();
  }

  async #write(gateways: readonly CheckServiceNode[]): Promise<void> {
    const State = {
      Datacenter: this.#datacenter,
      MeshGateways: gateways.length === 0 ? null : gateways,
      UpdatedAt: new Date(this.#clock.wallMs()).toISOString(),
      PrimaryModifyIndex: 0,
    };
    const request = { Datacenter: this.#datacenter, Op: 'upsert', State } as const;
    if (this.#primary.isLocal) await this.#log.propose({ type: 'FederationState', request });
    else await this.#primary.call('FederationState.Apply', { ...request, Token: this.#primary.replicationToken });
  }
}

/**
 * Returns whether two lists contain the same instances. Comparing IDs and modify indexes is sufficient, because every
 * change to a record gives it a new index.
 */
function sameInstances(a: readonly CheckServiceNode[], b: readonly CheckServiceNode[]): boolean {
  const fingerprint = (all: readonly CheckServiceNode[]): string =>
    JSON.stringify(
      all.map(({ Node, Service, Checks }) => [
        [Node.Node, Node.ModifyIndex],
        [Service.ID, Service.ModifyIndex],
        ...Checks.map(({ CheckID, ModifyIndex }) => [CheckID, ModifyIndex]),
      ]),
    );
  return fingerprint(a) === fingerprint(b);
}
