import type { Variable } from '../labels/parse.ts';
/** A port that may become a service, and how it can be reached. */
import type { HostBinding } from './bindings.ts';
import type { ContainerPort } from './container-port.ts';
import type { Skipped } from './decisions.ts';

export interface Candidate extends ContainerPort {
  readonly reach: Reach;
  /** Who says that there is such a port, when it is not the engine: `label SERVICE_PORT`. */
  readonly saidBy?: Variable;
}

export type Reach =
  | { readonly kind: 'published'; readonly bindings: readonly HostBinding[]; readonly because: string }
  /** Host network: the port is the host's own. */
  | { readonly kind: 'host' }
  /** macvlan, ipvlan: the container has an address of its own on the LAN. */
  | { readonly kind: 'direct' }
  /** Nothing leads to it from the host. */
  | ({ readonly kind: 'unpublished' } & Omit<Skipped, 'port'>)
  /** The engine knows no address at all; one that somebody gives will do. */
  | ({ readonly kind: 'elsewhere' } & Omit<Skipped, 'port'>);

/** The ports of the host that lead to the container's port. */
export function hostPortsOf(reach: Reach): number[] {
  return reach.kind === 'published' ? reach.bindings.map(({ ipv4, ipv6 }) => (ipv4 ?? ipv6)!.port) : [];
}
