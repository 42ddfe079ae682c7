/**
 * Authorizes changes to nodes, services and checks. The agent API, the catalog and transactions all describe a request
 * as a list of changes, so one rule applies to all of them: a change needs permission for every object that it creates,
 * replaces, removes or refers to.
 */
import {
  connectProxyKind,
  type NodeService,
  nodeMaintenanceCheckId,
  serfHealthCheckId,
  serviceMaintenanceCheckPrefix,
} from '../../../../base/model/index.ts';
import type { Authorizer } from '../policy/authorizer.ts';

/** The objects that exist before the request. All lookups ignore case, as the catalog does. */
export interface RegistrationView {
  /** Returns the node's name with the letter case in which it is stored, or undefined if the node does not exist. */
  nodeName(node: string): string | undefined;
  nodeNameById(id: string): string | undefined;
  /** The names of the services with this ID. An agent can hold several whose IDs differ only in case. */
  serviceNames(node: string, serviceId: string): readonly string[];
  /** Returns the service ID of each check that has this check ID. A node check has the service ID "". */
  checkServiceIds(node: string, checkId: string): readonly string[];
}

interface CheckChange {
  readonly checkId: string;
  /** The ID of the check's service, or "" for a node check. */
  readonly serviceId: string;
  /** The service name under which the catalog lists a node check. */
  readonly serviceName?: string;
  /** The service on the same node whose check results an alias check copies. */
  readonly aliasServiceId?: string;
}

type ServiceChange = Pick<NodeService, 'ID' | 'Service'> & Partial<Pick<NodeService, 'Kind' | 'Proxy'>>;

export type RegistrationChange = { readonly node: string } & (
  | { readonly kind: 'set-node'; readonly nodeId: string }
  | { readonly kind: 'delete-node' }
  | { readonly kind: 'set-service'; readonly service: ServiceChange }
  | { readonly kind: 'delete-service'; readonly serviceId: string }
  | ({ readonly kind: 'set-check' } & CheckChange)
  | { readonly kind: 'delete-check'; readonly checkId: string }
);

export interface RequiredPermission {
  readonly right: 'node:write' | 'service:write' | 'service:read';
  readonly name: string;
}

/**
 * Authorizes the changes of one request. For each change, it yields the first missing permission, or undefined if the
 * change is allowed. The order matters, because a check can belong to a service that an earlier change creates.
 * @param options.needsNodeWrite returns whether every change on a node also requires write access to that node.
 */
export function* authorizeRegistration(
  authorizer: Authorizer,
  view: RegistrationView,
  changes: Iterable<RegistrationChange>,
  options: { readonly needsNodeWrite?: (node: string) => boolean } = {},
): Generator<RequiredPermission | undefined, void> {
  const created = new Map<string, readonly string[]>();
  const keyOf = (node: string, serviceId: string): string => JSON.stringify([node, serviceId]).toLowerCase();
  const requirements = new Requirements({
    ...view,
    serviceNames: (node, id) => created.get(keyOf(node, id)) ?? view.serviceNames(node, id),
  });
  for (const change of changes) {
    const ofNode = options.needsNodeWrite?.(change.node) === true ? [writeNode(change.node)] : [];
    const missing = [...requirements.of(change), ...ofNode].find(({ right, name }) => !authorizer.may(right, name));
    if (missing === undefined && change.kind === 'set-service') {
      created.set(keyOf(change.node, change.service.ID), [change.service.Service]);
    }
    yield missing;
  }
}

/** The first permission that the token lacks for any of the changes. */
export function missingPermission(
  authorizer: Authorizer,
  view: RegistrationView,
  changes: Iterable<RegistrationChange>,
): RequiredPermission | undefined {
  for (const missing of authorizeRegistration(authorizer, view, changes)) if (missing !== undefined) return missing;
  return undefined;
}

const writeNode = (name: string): RequiredPermission => ({ right: 'node:write', name });
const writeService = (name: string): RequiredPermission => ({ right: 'service:write', name });
const readService = (name: string): RequiredPermission => ({ right: 'service:read', name });

class Requirements {
  readonly #view: RegistrationView;

  constructor(view: RegistrationView) {
    this.#view = view;
  }

  of(change: RegistrationChange): readonly RequiredPermission[] {
    const { node } = change;
    switch (change.kind) {
      case 'set-node': {
        // Registering an existing node ID under a new name deletes the node with the old name, so the token also needs
        // write access to that node.
        const renamed = change.nodeId === '' ? undefined : this.#view.nodeNameById(change.nodeId);
        return [...this.#node(node), ...(renamed === undefined ? [] : [writeNode(renamed)])];
      }
      case 'delete-node':
        return this.#node(node);
      case 'set-service':
        return this.#setService(node, change.service);
      case 'delete-service':
        return this.#service(node, change.serviceId);
      case 'set-check':
        return this.#setCheck(node, change);
      case 'delete-check':
        return this.#check(node, change.checkId);
    }
  }

  #node(node: string): readonly RequiredPermission[] {
    return [writeNode(node), writeNode(this.#view.nodeName(node) ?? node)];
  }

  #service(node: string, serviceId: string): readonly RequiredPermission[] {
    return this.#view.serviceNames(node, serviceId).map(writeService);
  }

  #setService(node: string, { ID, Service, Kind, Proxy }: ServiceChange): readonly RequiredPermission[] {
    const own = [writeService(Service), ...this.#service(node, ID)];
    if (Kind !== connectProxyKind) return own;
    return [
      ...own,
      writeService(Proxy?.DestinationServiceName ?? ''),
      ...this.#service(node, Proxy?.DestinationServiceID ?? ''),
    ];
  }

  /**
   * Returns the permissions needed to write the owner of a check. The owner is the check's service. If the check has no
   * known service, the owner is the node.
   */
  #owner(node: string, serviceId: string): readonly RequiredPermission[] {
    const service = serviceId === '' ? [] : this.#service(node, serviceId);
    return service.length > 0 ? service : this.#node(node);
  }

  #check(node: string, checkId: string): readonly RequiredPermission[] {
    return this.#view.checkServiceIds(node, checkId).flatMap((serviceId) => this.#owner(node, serviceId));
  }

  #setCheck(node: string, change: CheckChange): readonly RequiredPermission[] {
    const { checkId, serviceId, serviceName = '', aliasServiceId = '' } = change;
    const reservedFor = reservedOwnerOf(checkId);
    return [
      ...this.#owner(node, serviceId),
      ...this.#check(node, checkId),
      ...(reservedFor === undefined ? [] : this.#owner(node, reservedFor)),
      ...(serviceId === '' && serviceName !== '' ? [writeService(serviceName)] : []),
      ...this.#view.serviceNames(node, aliasServiceId).map(readService),
    ];
  }
}

/**
 * Returns the service ID that a built-in check ID is reserved for, or "" if it is reserved for the node. The
 * reservation applies even while the check does not exist. Without it, another service could register the ID to block
 * maintenance mode or to replace the node's gossip status.
 */
function reservedOwnerOf(checkId: string): string | undefined {
  const id = checkId.toLowerCase();
  if (id === serfHealthCheckId.toLowerCase() || id === nodeMaintenanceCheckId) return '';
  return id.startsWith(serviceMaintenanceCheckPrefix) ? checkId.slice(serviceMaintenanceCheckPrefix.length) : undefined;
}
