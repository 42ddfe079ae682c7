/**
 * Defines the Raft cluster configuration. The server list is a log entry that takes effect when it is stored, not when
 * it is committed. Each change affects only one server, so the old and new majorities always overlap. Field names match
 * the wire format.
 */
import { decodeShape, encodeShape, shapes } from '../../base/codec/msgpack/index.ts';
import { type LogEntry, logTypes } from './log-entry.ts';

/** A server's voting rights. `staging` exists in the format, but hashicorp/raft never writes it. */
export const suffrage = { voter: 0, nonvoter: 1, staging: 2 } as const;
type Suffrage = (typeof suffrage)[keyof typeof suffrage];

export interface Server {
  readonly Suffrage: Suffrage;
  /** The server's node ID. In Raft protocol 2, the ID is the server's address. */
  readonly ID: string;
  /** The server's Raft address, as `ip:port`. */
  readonly Address: string;
}

export interface Configuration {
  readonly Servers: readonly Server[];
}

export const emptyConfiguration: Configuration = { Servers: [] };

export type ConfigurationChange =
  | { readonly kind: 'addVoter'; readonly id: string; readonly address: string }
  | { readonly kind: 'addNonvoter'; readonly id: string; readonly address: string }
  /**
   * Changes a server's address and keeps its voting rights. If another server is still listed at the new address, the
   * two servers swap addresses, because addresses must be unique.
   */
  | { readonly kind: 'moveServer'; readonly id: string; readonly address: string }
  | { readonly kind: 'demoteVoter'; readonly id: string }
  | { readonly kind: 'removeServer'; readonly id: string };

/** A configuration has invalid addresses or IDs. */
export class ConfigurationError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'ConfigurationError';
  }
}

export function votersOf(configuration: Configuration): readonly Server[] {
  return configuration.Servers.filter(isVoter);
}

export function isVoter(server: Server): boolean {
  return server.Suffrage === suffrage.voter;
}

export function serverById(configuration: Configuration, id: string): Server | undefined {
  return configuration.Servers.find(({ ID }) => ID === id);
}

/** Returns the number of votes that form a majority of `voters`. */
export function quorumOf(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

/**
 * Returns the configuration after `change`, preserving the order of the other servers.
 * @throws ConfigurationError if the result is invalid.
 */
export function changedConfiguration(current: Configuration, change: ConfigurationChange): Configuration {
  const servers = [...current.Servers];
  const at = servers.findIndex(({ ID }) => ID === change.id);
  const present = servers[at];
  switch (change.kind) {
    case 'addVoter':
    case 'addNonvoter': {
      const wanted = change.kind === 'addVoter' ? suffrage.voter : suffrage.nonvoter;
      const kept = present !== undefined && (isVoter(present) || wanted === suffrage.nonvoter);
      const server = { Suffrage: kept ? present.Suffrage : wanted, ID: change.id, Address: change.address };
      if (present === undefined) servers.push(server);
      else servers[at] = server;
      break;
    }
    case 'moveServer': {
      if (present === undefined) throw new ConfigurationError(`server ${change.id} is not in the configuration`);
      const holder = servers.findIndex(({ Address }) => Address === change.address);
      if (holder >= 0) servers[holder] = { ...servers[holder]!, Address: present.Address };
      servers[at] = { ...present, Address: change.address };
      break;
    }
    case 'demoteVoter':
      if (present !== undefined) servers[at] = { ...present, Suffrage: suffrage.nonvoter };
      break;
    case 'removeServer':
      if (present !== undefined) servers.splice(at, 1);
      break;
  }
  const configuration = { Servers: servers };
  checkConfiguration(configuration);
  return configuration;
}

/**
 * @throws ConfigurationError if hashicorp/raft would reject the configuration, with the same message where possible.
 */
export function checkConfiguration({ Servers }: Configuration): void {
  const ids = new Set<string>();
  const addresses = new Set<string>();
  for (const server of Servers) {
    if (server.ID === '') throw new ConfigurationError(`empty ID in configuration: ${JSON.stringify(Servers)}`);
    if (server.Address === '') throw new ConfigurationError(`empty address in configuration: ${server.ID}`);
    if (ids.has(server.ID)) throw new ConfigurationError(`found duplicate ID in configuration: ${server.ID}`);
    if (addresses.has(server.Address)) {
      throw new ConfigurationError(`found duplicate address in configuration: ${server.Address}`);
    }
    ids.add(server.ID);
    addresses.add(server.Address);
  }
  if (!Servers.some(isVoter)) {
    throw new ConfigurationError('need at least one voter in configuration');
  }
}

const { fullList, int, str, struct } = shapes;
const serverShape = struct({ Suffrage: int, ID: str, Address: str });
const configurationShape = struct({ Servers: fullList(serverShape) });
const peersShape = fullList(str);

/** Encodes the data of a configuration entry. */
export function encodeConfiguration(configuration: Configuration): Uint8Array {
  return encodeShape(configurationShape, configuration);
}

/** @throws Error if `bytes` is not a valid configuration. */
export function decodeConfiguration(bytes: Uint8Array): Configuration {
  const { Servers } = decodeShape(configurationShape, bytes);
  return {
    Servers: Servers.map(({ Suffrage, ID, Address }) => {
      if (Suffrage !== 0 && Suffrage !== 1 && Suffrage !== 2) {
        throw new ConfigurationError(`unknown suffrage ${Suffrage} of server ${ID}`);
      }
      return { Suffrage, ID, Address };
    }),
  };
}

/** Encodes the deprecated format, a msgpack array of voter addresses. Snapshots also use it in `Peers`. */
export function encodePeers(configuration: Configuration): Uint8Array {
  return encodeShape(
    peersShape,
    votersOf(configuration).map(({ Address }) => Address),
  );
}

/** Decodes the deprecated format. All servers are voters and use their address as their ID. */
export function decodePeers(bytes: Uint8Array): Configuration {
  const addresses = decodeShape(peersShape, bytes);
  return { Servers: addresses.map((address) => ({ Suffrage: suffrage.voter, ID: address, Address: address })) };
}

/** Returns the configuration in `entry`, or undefined if the entry has another type. */
export function configurationOf(entry: LogEntry): Configuration | undefined {
  if (entry.Type === logTypes.configuration) return decodeConfiguration(entry.Data ?? new Uint8Array([0x80]));
  if (entry.Type === logTypes.addPeer || entry.Type === logTypes.removePeer) {
    return decodePeers(entry.Data ?? new Uint8Array([0x90]));
  }
  return undefined;
}
