/**
 * Gives lookups this agent's own registrations while they cannot be synced to the catalog, on a client and on a server.
 * The local state is the source of truth for this node. A container that stops or fails its check therefore disappears
 * from lookups, even without a sync.
 */
import {
  type CheckServiceNode,
  type HealthCheck,
  type Node,
  type RaftIndex,
  withOwnResult,
} from '../../base/model/index.ts';
import type { Authorizer } from '../../cluster/server/index.ts';
import { sameService } from '../local/catalog-comparison.ts';
import type { LocalService, LocalState } from '../local/local-state.ts';
import { reuseRows, type Rows } from './record-comparison.ts';
import { ServicesByName } from './services-by-name.ts';
import { mayReadInstance, type TokenPermissionCache } from './token-permission-cache.ts';

/** The node check that the servers maintain. The local state does not contain it. */
const serfCheckId = 'serfHealth';

export interface LocalHost {
  readonly state: LocalState;
  /** Returns this agent's node as anti-entropy registers it. */
  readonly node: () => Omit<Node, keyof RaftIndex>;
  /** Returns the token with which anti-entropy registers a service. */
  readonly tokenOf: (service: LocalService) => string;
  /** Returns the token of DNS lookups. */
  readonly dnsToken: () => string;
}

/** This node's instances, for a component that must follow them even while no server responds. */
export interface OwnInstances {
  /**
   * Returns this node's current instances of the service, from the local state, without `serfHealth` and without
   * waiting.
   * @param acceptedIds the service IDs that the caller has seen in the catalog under this name. Any other instance is
   * returned only if its token is known to be allowed to register it, and `readerToken` to read it.
   */
  of(service: string, readerToken: string, acceptedIds: ReadonlySet<string>): readonly CheckServiceNode[];
  /**
   * Calls `listener` when the local state or the known permissions have changed. A check's output does not count.
   * The ID is empty if the change may affect every service.
   */
  onChange(listener: (serviceId: string) => void): void;
}

export class LocalInstanceOverlay implements OwnInstances {
  readonly #rights: TokenPermissionCache;
  readonly #canResolveTokens: () => boolean;
  readonly #listeners = new Set<(serviceId: string) => void>();
  readonly #services = new ServicesByName();
  #host!: LocalHost;
  /** Whether a corrected result has been served, and the catalog may still lack the local changes. */
  #isCorrecting = false;
  /** Caches the corrected instance lists, keyed by the original list. It is reset when their inputs change. */
  #corrections = new WeakMap<Rows, { service: string | undefined; authorizer: Authorizer | null; rows: Rows }>();

  /** @param canResolveTokens whether an attempt to load permissions can succeed now. */
  constructor(rights: TokenPermissionCache, canResolveTokens: () => boolean) {
    this.#rights = rights;
    this.#canResolveTokens = canResolveTokens;
    rights.onChange(() => this.#changed());
  }

  /** Connects the overlay to the local state, which is created after the role. Call it before any other method. */
  setLocalHost(host: LocalHost): void {
    const { state } = host;
    this.#host = host;
    const published = (id: string): LocalService | undefined =>
      state.isWithdrawn(id) ? undefined : state.services.get(id);
    for (const id of state.services.keys()) this.#services.update(id, published(id));
    state.onChange((serviceId, needsSync) => {
      const local = published(serviceId);
      const isReplaced = this.#services.update(serviceId, local);
      if (isReplaced && local !== undefined && this.#canResolveTokens()) this.#loadPermissionsOf(local);
      if (isReplaced || needsSync) this.#changed(serviceId);
      else this.#corrections = new WeakMap();
    });
  }

  /**
   * Loads or renews the permissions that lookups of this node's instances need. The role calls it periodically, because
   * they cannot be loaded during an outage.
   */
  loadPermissions(): void {
    if (!this.#rights.hasAcls || !this.#canResolveTokens()) return;
    void this.#rights.check(this.#host.dnsToken());
    for (const local of this.#host.state.services.values()) this.#loadPermissionsOf(local);
  }

  of(service: string, readerToken: string, acceptedIds: ReadonlySet<string>): readonly CheckServiceNode[] {
    const reader = this.#rights.of(readerToken);
    const rows: CheckServiceNode[] = [];
    let node: Node | undefined;
    for (const local of this.#services.named(service.toLowerCase())) {
      const { ID, Service } = local.service;
      node ??= this.node;
      const isReadable = reader !== undefined && mayReadInstance(reader, node.Node, Service);
      if (!acceptedIds.has(ID) && !(isReadable && this.#isAuthorized(local))) continue;
      rows.push({ Node: node, Service: local.service, Checks: this.#checksOf(local) });
    }
    return rows;
  }

  onChange(listener: (serviceId: string) => void): void {
    this.#listeners.add(listener);
  }

  get node(): Node {
    return { ...this.#host.node(), CreateIndex: 0, ModifyIndex: 0 };
  }

  /**
   * Whether replies from the servers must still be corrected. After an outage this remains true until anti-entropy has
   * synced the local changes, so that a stopped container does not reappear in the meantime.
   */
  get isCorrecting(): boolean {
    return (this.#isCorrecting &&= this.hasUnsyncedChanges);
  }

  /** Whether the catalog lacks local changes. Rejected changes do not count, because they are never synced. */
  get hasUnsyncedChanges(): boolean {
    const { dirtyServices, dirtyChecks, removedServices, removedChecks } = this.#host.state;
    if (dirtyServices.size > 0 || dirtyChecks.size > 0) return true;
    return [...removedServices.values(), ...removedChecks.values()].some(({ isRejected }) => !isRejected);
  }

  /**
   * Corrects a list of instances. This node's instances are replaced with the local registrations, and instances that
   * the token may not read are removed. Returns `rows` itself if it needs no correction.
   * @param service The lower-case name of the service whose missing local instances are added. If it is undefined, none
   * are added.
   */
  correct(rows: Rows, service: string | undefined, authorizer: Authorizer | null): Rows {
    this.#isCorrecting = true;
    return this.#corrected(rows, service, authorizer);
  }

  /** Returns whether {@link correct} would change the list. */
  wouldCorrect(rows: Rows, service: string, authorizer: Authorizer | null): boolean {
    return this.#corrected(rows, service, authorizer) !== rows;
  }

  #corrected(rows: Rows, service: string | undefined, authorizer: Authorizer | null): Rows {
    const known = this.#corrections.get(rows);
    if (known !== undefined && known.service === service && known.authorizer === authorizer) return known.rows;
    const readable = this.#withLocalRows(rows, service).filter(({ Node, Service }) =>
      mayReadInstance(authorizer, Node.Node, Service.Service),
    );
    const corrected = reuseRows(rows, readable);
    this.#corrections.set(rows, { service, authorizer, rows: corrected });
    return corrected;
  }

  #changed(serviceId = ''): void {
    this.#corrections = new WeakMap();
    for (const listener of this.#listeners) listener(serviceId);
  }

  #loadPermissionsOf(local: LocalService): void {
    if (local.origin !== 'api') void this.#rights.check(this.#host.tokenOf(local));
  }

  #withLocalRows(rows: Rows, service: string | undefined): CheckServiceNode[] {
    const { state } = this.#host;
    const { node } = this;
    const result: CheckServiceNode[] = [];
    const listed = new Set<LocalService>();
    for (const row of rows) {
      if (row.Node.Node.toLowerCase() !== node.Node.toLowerCase()) {
        result.push(row);
        continue;
      }
      const [local] = state.servicesIgnoringCase(row.Service.ID);
      if (local?.service.Service.toLowerCase() !== row.Service.Service.toLowerCase()) continue;
      if (state.isWithdrawn(local.service.ID)) continue;
      listed.add(local);
      result.push(this.#localRow(row, local));
    }
    for (const local of service === undefined ? [] : this.#services.named(service)) {
      if (listed.has(local) || !this.#isAuthorized(local)) continue;
      result.push({ Node: node, Service: local.service, Checks: this.#checksOf(local) });
    }
    return result;
  }

  /** Returns the catalog's row itself if it agrees with the local registration. */
  #localRow(row: CheckServiceNode, local: LocalService): CheckServiceNode {
    // With `EnableTagOverride`, the catalog owns the tags. A failed `serfHealth` is wrong, because this agent runs.
    const Service = local.service.EnableTagOverride ? { ...local.service, Tags: row.Service.Tags } : local.service;
    const serfChecks = row.Checks.filter(({ CheckID, Status }) => CheckID === serfCheckId && Status === 'passing');
    const Checks = [...serfChecks, ...this.#checksOf(local)];
    const isStored = ({ CheckID, Status }: HealthCheck): boolean =>
      row.Checks.some((stored) => stored.CheckID === CheckID && withOwnResult(stored).Status === Status);
    const agrees = sameService(Service, row.Service) && Checks.length === row.Checks.length && Checks.every(isStored);
    return agrees ? row : { Node: row.Node, Service, Checks };
  }

  /** Returns the node's checks and the service's checks. */
  #checksOf({ service }: LocalService): HealthCheck[] {
    const { state } = this.#host;
    return [...state.checkIdsOf(''), ...state.checkIdsOf(service.ID)].map((id) => state.checks.get(id)!.check);
  }

  /**
   * Returns whether the servers would accept a registration. Without this check, a container could use a server outage
   * to take over a service name that its token may not register. Registrations from the HTTP API are accepted, because
   * the API has already checked them.
   */
  #isAuthorized(local: LocalService): boolean {
    if (local.origin === 'api') return true;
    const authorizer = this.#rights.of(this.#host.tokenOf(local));
    return authorizer === null || authorizer?.may('service:write', local.service.Service) === true;
  }
}
