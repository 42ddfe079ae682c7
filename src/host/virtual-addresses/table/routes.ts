/** Describes where the connections to a name go. The addresses are canonical IPv4 texts, which need no escaping. */
import type { SocketAddress } from '../../../base/interfaces/index.ts';

export interface Target extends SocketAddress {
  readonly weight: number;
  /** The networks whose containers may connect, if the target is a private port. */
  readonly privateTo?: readonly string[] | undefined;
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

/** Who may call a name that has private targets. */
export interface PrivateAccess {
  /** The networks of those targets, the preferred one first. */
  readonly networks: readonly string[];
  readonly rings: Routes['rings'];
}

/** Returns the networks of the private targets, first those that most of them have, or undefined if there is no such target. */
export function privateNetworksOf({ byPort, anyPort }: Routes): readonly string[] | undefined {
  const lists = [anyPort, ...byPort.values()].flat().flatMap(({ privateTo }) => (privateTo ? [privateTo] : []));
  if (lists.length === 0) return undefined;
  const counts = new Map<string, number>();
  for (const network of lists.flat().sort()) counts.set(network, (counts.get(network) ?? 0) + 1);
  return [...counts.keys()].sort((a, b) => counts.get(b)! - counts.get(a)!);
}

export const endpointText = ({ address, port }: SocketAddress): string => `${address}:${port}`;
