/** Describes where the connections to a name go. The addresses are canonical IPv4 texts, which need no escaping. */
import type { SocketAddress } from '../../interfaces/index.ts';

export interface Target extends SocketAddress {
  readonly weight: number;
}

export interface Routes {
  /** The targets of the dialed ports that select their own. A port without targets is refused. */
  readonly byPort: ReadonlyMap<number, readonly Target[]>;
  /** The targets of every other port. */
  readonly anyPort: readonly Target[];
  /** The groups of targets that replace each other, in the order of the retries. A target is in at most one. */
  readonly rings: readonly (readonly Target[])[];
  /** The hardware addresses of the local containers that may answer for the name. */
  readonly owners: readonly string[];
}

export const noRoutes: Routes = { byPort: new Map(), anyPort: [], rings: [], owners: [] };

export const endpointText = ({ address, port }: SocketAddress): string => `${address}:${port}`;
