/**
 * Keeps the restored services of containers from counting as healthy while their ports may belong to other containers.
 * Docker hands out its ports in another order after it has restarted.
 *
 * If the host is returning, each service whose port or address Docker chose has a critical check until the registrator
 * has compared it with its container. The host is returning if it has rebooted, if the daemon has a new socket, or if the
 * node has failed or was removed. Otherwise only the agent has restarted, and the services stay as they are. A service at a
 * cluster port has that check if the kernel has lost its rule. After a reboot, all services of an engine have it if that
 * engine is known to have shared the agent's kernel, because their containers have ended. That does not apply to an
 * agent in one of the engine's containers: if it runs, the engine has started and has applied the restart policies.
 *
 * Gossip would make a failed node healthy before the catalog has those checks. The agent therefore joins with a tag that
 * makes the leader wait, and removes the tag after its first sync.
 *
 * After the agent's own leave, all services have the check, and stay out of the catalog too (withdrawn-services.ts).
 */
import type { HostModel } from '../../host/host-model/index.ts';
import type { Clock, ContainerInspect, FileStore, Logger } from '../../base/interfaces/index.ts';
import { fieldsOf, StateFile, waitAtMost } from '../../base/lib/index.ts';
import {
  type CheckDefinition,
  readServiceMeta,
  restoredCheckPrefix,
  serfHealthCheckId,
  type ServiceDefinition,
  withCaveat,
} from '../../base/model/index.ts';
import {
  hasReusableHostPort,
  managedCheckId,
  type Registrator,
  type RegistratorDeps,
} from '../../host/registrator/index.ts';
import type { AntiEntropy, CatalogEntries, SyncObserver } from './anti-entropy.ts';
import { checkRegistration } from './definition-conversion.ts';
import type { LocalState } from './local-state.ts';
import type { WithdrawnServices } from './withdrawn-services.ts';

/**
 * How long a returning server waits for its first attempt to sync before it serves lookups, in ms. A sole server depends
 * on no other, so it waits almost as long as the lookups of containers are held.
 */
const firstSyncWaitMs = { withPeers: 2_000, sole: 12_000 } as const;
const checkOutput =
  'The host or Docker has restarted or was unreachable, and the agent has not yet compared this service with its container.';
const checkOutputAfterLeave = 'The agent has left the cluster, and has not seen the container run since then.';

/** Identifies one run of an engine without a request to it. A field is omitted if it is unknown. */
export interface EngineRun {
  readonly endpoint: string;
  readonly bootId?: string | undefined;
  /** Distinguishes a reboot from a move of the data directory to another machine. */
  readonly machineDigest?: string | undefined;
  readonly socketCreatedMs?: number | undefined;
}

/** The run of each engine at its last comparison, by engine ID. */
type EngineRuns = Readonly<Record<string, ComparedRun>>;

interface ComparedRun extends EngineRun {
  /** Whether the services' metadata marks the ports and addresses that Docker chose. Version 0.3.0 omits both. */
  readonly marksDynamicEndpoints?: boolean;
  /** Whether a container was seen on the kernel with this boot ID. Versions up to 0.9.0 omit it. */
  readonly sharesKernel?: boolean;
}

type RegistratorListener = Required<
  Pick<
    RegistratorDeps,
    'onServicesOutdated' | 'onServicesRunning' | 'restoredRunOf' | 'onReconciled' | 'onContainerFound' | 'onEngineDown'
  >
>;

interface RestoredContainersDeps {
  readonly state: LocalState;
  readonly host: HostModel;
  readonly withdrawn: WithdrawnServices;
  readonly sync: Pick<AntiEntropy, 'syncChanges'>;
  /** Undefined if the agent has no data directory or no registrator. */
  readonly files: FileStore | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly nodeName: string;
  /** Returns the number of servers in this server's Raft configuration. It is undefined on a client. */
  readonly countServers: (() => Promise<number>) | undefined;
  readonly currentRun: (endpoint: string) => Promise<EngineRun>;
  readonly runsOnThisKernel: (container: ContainerInspect) => Promise<boolean>;
  /** Adds or removes the gossip tag. */
  readonly setRestoring: (isRestoring: boolean) => void;
}

export class RestoredContainers implements SyncObserver {
  readonly #deps: RestoredContainersDeps;
  readonly #file: StateFile<EngineRuns>;
  #runs: EngineRuns = {};
  /** The engines that have restarted since their last comparison. */
  readonly #restarted = new Set<string>();
  /** The engines whose containers have all ended since their last comparison. */
  readonly #rebooted = new Set<string>();
  /** For each engine, the boot ID of the kernel on which one of its containers was seen. */
  readonly #sharedBootIds = new Map<string, string>();
  /** For each endpoint that has a registrator, its last full reconciliation. It is undefined before the first one. */
  readonly #scans = new Map<string, { readonly engine: string; readonly tracked: ReadonlySet<string> } | undefined>();
  #isRestoring = false;

  constructor(deps: RestoredContainersDeps) {
    this.#deps = deps;
    this.#file = new StateFile({
      files: deps.files,
      logger: deps.logger,
      path: 'compared-engines.json',
      consequence: 'this start does not recognize a restart of the host or of Docker',
      decode: decodeRuns,
    });
  }

  /** Must be called before gossip starts. */
  async prepare(): Promise<void> {
    await this.#deps.withdrawn.load();
    this.#runs = (await this.#file.read()).value ?? {};
    for (const [engine, before] of Object.entries(this.#runs)) {
      const now = await this.#deps.currentRun(before.endpoint);
      const differs = (key: keyof EngineRun): boolean =>
        now[key] !== undefined && before[key] !== undefined && now[key] !== before[key];
      if (differs('bootId') || differs('socketCreatedMs')) this.#restarted.add(engine);
      if (before.sharesKernel === true && differs('bootId') && !differs('machineDigest')) this.#rebooted.add(engine);
    }
    // The catalog can have outdated services even if none is restored, because a crash may have lost their files.
    this.#setRestoring(Object.keys(this.#runs).length > 0);
  }

  /** Must be called after the registrations and the table's ports have been restored, and before the first sync. */
  start(): void {
    const { state, host, withdrawn } = this.#deps;
    const { registrations } = host;
    withdrawn.start();
    this.#discardUnclaimed();
    for (const id of withdrawn.ids) this.#withhold(id);
    // Anti-entropy sends the new port of a service before it removes the check.
    host.onChange(({ kind, serviceIds }) => {
      if (kind !== 'confirmations') return;
      for (const id of serviceIds) if (!withdrawn.has(id)) state.removeCheck(restoredCheckPrefix + id);
    });
    const translated = new Set(host.snapshot.ports.map(({ clusterPort }) => clusterPort));
    for (const [id, { service }] of state.services) {
      const engine = withdrawn.engineOf(id);
      if (engine === undefined || registrations.isScanned) continue;
      // The services of a standalone registrator are not compared by this agent.
      const isOwn = Object.hasOwn(this.#runs, engine);
      registrations.markUnconfirmed([id], isOwn ? engine : undefined);
      const lacksRule = readServiceMeta(service.Meta).clusterPort === service.Port && !translated.has(service.Port);
      if (lacksRule || this.#rebooted.has(engine)) this.#withhold(id);
      else if (this.#restarted.has(engine)) this.#withholdIfDynamic(id);
    }
  }

  /** Must be called before the agent leaves the cluster, after the registrators have stopped and while the sync still runs. */
  async prepareLeave(registrators: readonly Registrator[]): Promise<void> {
    const knownEngines = Object.entries(this.#runs).flatMap(([id, run]) => (this.#scans.has(run.endpoint) ? id : []));
    await this.#deps.withdrawn.withdraw(registrators, knownEngines);
  }

  /** Resolves when lookups may start. The catalog of a sole server has the old ports as healthy until the first sync. */
  async readyForLookups(): Promise<void> {
    const { countServers, clock, sync, withdrawn } = this.#deps;
    const mayBeOutdated = this.#restarted.size > 0 || withdrawn.ids.length > 0;
    if (countServers === undefined || !this.#isRestoring || !mayBeOutdated) return;
    const waitMs = firstSyncWaitMs[(await countServers()) === 1 ? 'sole' : 'withPeers'];
    await waitAtMost(clock, waitMs, sync.syncChanges());
  }

  onCatalogRead({ node, services, checks }: CatalogEntries): void {
    const { state, host, withdrawn } = this.#deps;
    // After a leave, the leader creates the node again. Only the agent adds its tagged addresses and its services, and
    // ACLs may deny the former or hide the latter.
    const isNew = Object.keys(node?.TaggedAddresses ?? {}).length === 0;
    const known = new Set(services.map(({ ID }) => ID));
    // The catalog still has withdrawn services if the leave has not reached the servers.
    for (const id of withdrawn.ids) if (known.has(id) || (this.#isRestoring && !isNew)) state.queueServiceRemoval(id);
    if (!this.#isRestoring) return;
    const isHealthy = checks.some(({ CheckID, Status }) => CheckID === serfHealthCheckId && Status === 'passing');
    const wasReturning = checks.some(({ CheckID }) => CheckID.startsWith(restoredCheckPrefix));
    for (const [id, engine] of host.registrations.unconfirmed) {
      if (engine !== undefined && (!isHealthy || wasReturning || (isNew && !known.has(id))))
        this.#withholdIfDynamic(id);
    }
  }

  onFullSyncEnd(): void {
    if (this.#isRestoring) void this.#deps.sync.syncChanges().then(() => this.#setRestoring(false));
  }

  /** Returns the callbacks for the registrator of an engine. */
  listenerFor(endpoint: string): RegistratorListener {
    const { withdrawn } = this.#deps;
    let hasListed = false;
    this.#scans.set(endpoint, undefined);
    return {
      onServicesRunning: (ids) => {
        for (const id of ids) withdrawn.publish(id);
      },
      restoredRunOf: (ids) => withdrawn.runOf(ids),
      onServicesOutdated: (ids) => {
        hasListed = true;
        // These ports are known to belong to other containers, even if the host is not returning.
        for (const id of ids) this.#withhold(id);
      },
      // After its first list, the registrator marks the mirrors itself.
      onEngineDown: () => {
        if (!hasListed) this.#markMirrorsUnverified(endpoint);
      },
      onReconciled: (engine, tracked) => void this.#onEngineCompared(engine, endpoint, tracked),
      onContainerFound: (engine, container) => void this.#recordKernel(engine, endpoint, container),
    };
  }

  /** A restored mirror of a HEALTHCHECK keeps its status until the registrator updates it, or until its TTL expires. */
  #markMirrorsUnverified(endpoint: string): void {
    const { state, host, clock } = this.#deps;
    for (const [id, engine = ''] of host.registrations.unconfirmed) {
      const entry = state.checks.get(managedCheckId.health(id));
      if (entry === undefined || this.#runs[engine]?.endpoint !== endpoint) continue;
      const { CheckID, Status, Output } = entry.check;
      if (Status === 'critical' || entry.details.caveat !== undefined) continue;
      const { output, caveat } = withCaveat({ output: Output }, { kind: 'unverified', sinceMs: clock.wallMs() });
      state.updateCheck(CheckID, Status, output, false, { ...entry.details, caveat });
    }
  }

  /** Saves the evidence at once, because the host may lose power before the next comparison. */
  async #recordKernel(engine: string, endpoint: string, container: ContainerInspect): Promise<void> {
    const { files, currentRun, runsOnThisKernel } = this.#deps;
    if (files === undefined || this.#sharedBootIds.has(engine) || !(await runsOnThisKernel(container))) return;
    const { bootId } = await currentRun(endpoint);
    if (bootId === undefined) return;
    this.#sharedBootIds.set(engine, bootId);
    const compared = this.#runs[engine];
    // The run of an earlier boot stays on disk until its services have been compared.
    if (compared?.bootId !== bootId) return;
    this.#runs = { ...this.#runs, [engine]: { ...compared, sharesKernel: true } };
    await this.#file.tryWrite(() => this.#runs);
  }

  /**
   * Called after each full reconciliation of an engine. It releases the services that the registrator does not compare.
   * @param tracked The services that it does compare.
   */
  async #onEngineCompared(engine: string, endpoint: string, tracked: ReadonlySet<string>): Promise<void> {
    const { registrations } = this.#deps.host;
    this.#scans.set(endpoint, { engine, tracked });
    this.#discardUnclaimed();
    // An engine can have a new ID at the same endpoint, and its registrator then takes over the old services.
    const isThisEngine = (id = ''): boolean => id === engine || this.#runs[id]?.endpoint === endpoint;
    const ids = [...registrations.unconfirmed].flatMap(([id, owner]) => (isThisEngine(owner) ? id : []));
    registrations.confirm(ids.filter((id) => !tracked.has(id)));
    // While the former run stays on disk, another start of the agent withholds the remaining services again.
    if (!ids.some((id) => tracked.has(id))) await this.#save(engine, endpoint);
  }

  /** Deregisters the withdrawn services that belong to none of the agent's engines, once all of them have been compared. */
  #discardUnclaimed(): void {
    const { withdrawn } = this.#deps;
    const scans = [...this.#scans.values()];
    const mayBelongToAnEngine = (id: string): boolean =>
      scans.some((scan) => scan === undefined || scan.tracked.has(id) || scan.engine === withdrawn.engineOf(id));
    for (const id of withdrawn.ids) if (!mayBelongToAnEngine(id)) withdrawn.discard(id);
  }

  /** Returns the IDs of the restored checks that have connected to another address, so that their results are void. */
  misdirectedChecks({ id = '', checks }: ServiceDefinition): string[] {
    if (!this.#deps.host.registrations.unconfirmed.has(id)) return [];
    const targetOf = ({ http, tcp, grpc, udp }: CheckDefinition): string | undefined => http || tcp || grpc || udp;
    return (checks ?? []).flatMap((check) => {
      const restored = this.#deps.state.checks.get(check.id ?? '')?.definition;
      return restored !== undefined && targetOf(restored) !== targetOf(check) ? check.id! : [];
    });
  }

  /** Withholds a service, unless its port and its address cannot lead to another container. */
  #withholdIfDynamic(serviceId: string): void {
    const { Meta, Port = 0 } = this.#deps.state.services.get(serviceId)?.service ?? {};
    const engine = this.#deps.host.registrations.unconfirmed.get(serviceId)!;
    const isDynamic = hasReusableHostPort({ meta: Meta ?? {}, port: Port }) || readServiceMeta(Meta).hasDynamicAddress;
    if (isDynamic || this.#runs[engine]?.marksDynamicEndpoints !== true) this.#withhold(serviceId);
  }

  #withhold(serviceId: string): void {
    const { state, nodeName, withdrawn } = this.#deps;
    const entry = state.services.get(serviceId);
    const CheckID = restoredCheckPrefix + serviceId;
    if (entry?.origin !== 'registrator' || state.checks.has(CheckID)) return;
    const Output = withdrawn.has(serviceId) ? checkOutputAfterLeave : checkOutput;
    const { check } = checkRegistration(nodeName, entry.service, { id: CheckID, name: 'Restored registration' });
    state.setCheck({ check: { ...check, Output }, definition: undefined, token: entry.token, origin: 'registrator' });
  }

  #setRestoring(isRestoring: boolean): void {
    if (isRestoring === this.#isRestoring) return;
    this.#isRestoring = isRestoring;
    this.#deps.setRestoring(isRestoring);
  }

  /** After a failed write, the next reconciliation writes again. */
  async #save(engine: string, endpoint: string): Promise<void> {
    if (this.#deps.files === undefined) return;
    const current = await this.#deps.currentRun(endpoint);
    const before = this.#runs[engine];
    const sharedBootId = this.#sharedBootIds.get(engine) ?? (before?.sharesKernel === true ? before.bootId : undefined);
    const sharesKernel = sharedBootId !== undefined && sharedBootId === current.bootId;
    const run = { ...current, marksDynamicEndpoints: true, ...(sharesKernel && { sharesKernel }) };
    // The order of the engines is kept, so that an unchanged run causes no write.
    const kept = Object.entries(this.#runs).filter(([id, other]) => id === engine || other.endpoint !== endpoint);
    this.#runs = { ...Object.fromEntries(kept), [engine]: run };
    await this.#file.tryWrite(() => this.#runs);
  }
}

function decodeRuns(document: unknown): EngineRuns | undefined {
  const stored = fieldsOf(document);
  const isRun = (entry: [string, unknown]): entry is [string, ComparedRun] =>
    typeof fieldsOf(entry[1])?.['endpoint'] === 'string';
  return stored && Object.fromEntries(Object.entries(stored).filter(isRun));
}
