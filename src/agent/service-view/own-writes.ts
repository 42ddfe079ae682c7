/**
 * Ensures that a read through this agent reflects the agent's earlier writes. The module determines which cached lookup
 * results a write affects, so that those results are fetched again.
 */
import type { Clock } from '../../base/interfaces/index.ts';
import { isTxnRead, type TxnOp, type TxnRequest } from '../../base/model/index.ts';
import type { CallName, DeregisterRequest, HealthCheck, RegisterRequest } from '../../base/model/index.ts';
import type { ViewEntry } from './view-entry.ts';

/** For this long after a write, affected entries are read from the leader, because a follower may lag behind (ms). */
const leaderReadMs = 1000;
/** The maximum number of recent changes that are tracked individually. Above it, every entry counts as affected. */
const recentChangesMax = 256;

/** A catalog change on one node. Without `serviceId` and `checkId`, it affects every instance on that node. */
interface NodeChange {
  readonly node: string;
  /** The node's ID. A registration with a known ID and a new name renames the node, which affects its instances. */
  readonly nodeId?: string | undefined;
  readonly serviceId?: string | undefined;
  readonly checkId?: string | undefined;
  /** The name of the service that is written. Its result is affected even if it does not contain this instance yet. */
  readonly service?: string | undefined;
}

/** The changes of a write, or `all` if it can affect any entry. */
export type Changes = readonly NodeChange[] | 'all';

/** The writes that can change the permissions of an existing token. */
const aclWrites = /^ACL\.(?:Apply|Logout|AuthMethodDelete|(?:Policy|Role|Token)(?:Set|Delete))$/;

/** Returns the changes that an RPC makes, or undefined if the RPC cannot affect the result of a service lookup. */
export function changesOf(method: CallName, request: unknown): Changes | undefined {
  if (method === 'Catalog.Register') return registrationChanges(request as RegisterRequest);
  if (method === 'Catalog.Deregister') {
    const { Node, ServiceID, CheckID } = request as DeregisterRequest;
    return [{ node: Node, serviceId: ServiceID, checkId: CheckID }];
  }
  if (method !== 'Txn.Apply') return aclWrites.test(method) ? 'all' : undefined;
  const changes = ((request as TxnRequest).Ops ?? []).flatMap(operationChanges);
  return changes.length > 0 ? changes : undefined;
}

function registrationChanges({ Node, ID, SkipNodeUpdate, Service, Check, Checks }: RegisterRequest): NodeChange[] {
  const checks = [...(Check ? [Check] : []), ...(Checks ?? [])];
  return [
    ...(SkipNodeUpdate === true ? [] : [{ node: Node, nodeId: ID }]),
    ...(Service ? [{ node: Node, serviceId: Service.ID || Service.Service, service: Service.Service }] : []),
    ...checks.map((check) => checkChange(Node, check)),
  ];
}

function operationChanges(operation: TxnOp): NodeChange[] {
  const { Node, Service, Check } = operation;
  if (isTxnRead(operation)) return [];
  if (Node) return [{ node: Node.Node.Node, nodeId: Node.Node.ID }];
  if (Service) return [{ node: Service.Node, serviceId: Service.Service.ID, service: Service.Service.Service }];
  return Check ? [checkChange(Check.Check.Node, Check.Check)] : [];
}

function checkChange(node: string, check: Pick<HealthCheck, 'CheckID' | 'ServiceID' | 'ServiceName'>): NodeChange {
  const { CheckID, ServiceID, ServiceName } = check;
  return ServiceID ? { node, serviceId: ServiceID, checkId: CheckID, service: ServiceName } : { node };
}

export class OwnWrites {
  readonly #clock: Clock;
  readonly #localNode: string;
  #recent: { readonly change: NodeChange; readonly untilMs: number }[] = [];
  /** Until this time, every entry counts as affected by a recent write and is read from the leader (monotonic ms). */
  #allUntilMs = -Infinity;

  constructor(clock: Clock, nodeName: string) {
    this.#clock = clock;
    this.#localNode = nodeName.toLowerCase();
  }

  /** Returns the test for whether a write affects an entry. */
  affectedBy(changes: Changes): (entry: ViewEntry) => boolean {
    const lowered = changes === 'all' ? undefined : changes.map(inLowerCase);
    return (entry) => lowered?.some((change) => this.#affects(change, entry)) ?? true;
  }

  /** Records a write that the servers have acknowledged. */
  recordCommitted(changes: Changes): void {
    const nowMs = this.#clock.monotonicMs();
    const untilMs = nowMs + leaderReadMs;
    this.#recent = this.#recent.filter((recent) => recent.untilMs > nowMs);
    if (changes === 'all' || this.#recent.length + changes.length > recentChangesMax) this.#allUntilMs = untilMs;
    else for (const change of changes) this.#recent.push({ change: inLowerCase(change), untilMs });
  }

  /** Returns whether the entry must be read from the leader, because a follower may lack a recent write to it. */
  needsLeader(entry: ViewEntry, nowMs: number): boolean {
    if (nowMs < this.#allUntilMs) return true;
    // An entry that has not been fetched yet could contain any node, so every recent write counts as affecting it.
    return this.#recent.some(
      ({ change, untilMs }) => nowMs < untilMs && (entry.reply === undefined || this.#affects(change, entry)),
    );
  }

  #affects({ node, nodeId, serviceId, checkId, service }: NodeChange, entry: ViewEntry): boolean {
    if (service === entry.name) return true;
    if (node === this.#localNode && !nodeId && !entry.hasLocalInstance) return false;
    return (entry.reply?.Nodes ?? []).some(({ Node, Service, Checks }) => {
      if (Node.Node.toLowerCase() !== node) return Boolean(nodeId) && Node.ID.toLowerCase() === nodeId;
      if (!serviceId && !checkId) return true;
      return Service.ID.toLowerCase() === serviceId || Checks.some(({ CheckID }) => CheckID.toLowerCase() === checkId);
    });
  }
}

/** Converts the names and IDs of a change to lower case for comparison, because the catalog ignores their case. */
function inLowerCase(change: NodeChange): NodeChange {
  const fields = Object.entries(change).map(([name, text]) => [name, (text as string | undefined)?.toLowerCase()]);
  return Object.fromEntries(fields) as NodeChange;
}
