/**
 * The two lists that every host with calls by name follows: the names of all services, and the addresses of all members.
 * Portolan's servers send only their changes, so that a deployment costs the same in a cluster of any size.
 */
import { formatIp, isLoopback, parseIp } from '../lib/index.ts';
import { memberMetaKeys } from './call-metadata.ts';
import type { Node } from './catalog.ts';
import type { DCRequest, QueryMeta } from './query-options.ts';

/** The number of further addresses that a host announces. They fit into the 512 characters of a metadata value. */
export const otherAddressesMax = 32;

export type CatalogListName = 'services' | 'members';

export interface ListEntry {
  /** The name of a service or node. */
  readonly Name: string;
  /** The IPv4 addresses from which a member sends. A service has none. */
  readonly Addresses: readonly string[];
}

/** A blocking request waits until the list that the token may read no longer has this checksum. */
export interface ListChangesRequest extends DCRequest {
  /** The `Index` of the last reply, which may be that of another server. 0 asks for the full list. */
  readonly Since: number;
  /** The `Checksum` of the last reply. */
  readonly Checksum: number;
}

export interface ListChanges extends QueryMeta {
  /** Whether `Entries` replaces the caller's list. Otherwise, it has only the new and the changed entries. */
  readonly IsFull: boolean;
  readonly Entries: readonly ListEntry[];
  /** The names of the entries that no longer exist. */
  readonly Removed: readonly string[];
  /** Identifies the content of the caller's list after this reply. */
  readonly Checksum: number;
}

/** Both methods are specific to Portolan. */
export interface CatalogListCalls {
  'Internal.ServiceChanges': { request: ListChangesRequest; reply: ListChanges };
  'Internal.MemberChanges': { request: ListChangesRequest; reply: ListChanges };
}

const noAddresses: readonly string[] = Object.freeze([]);

export const serviceEntryOf = (Name: string): ListEntry => ({ Name, Addresses: noAddresses });

/**
 * A failed node keeps its addresses, because its containers may be running without their agent. A node without an ID has
 * no agent: it was registered through the catalog API.
 */
export function memberEntryOf({ ID, Node: Name, Address, TaggedAddresses, Meta }: Node): ListEntry {
  if (ID === '' || Meta?.[memberMetaKeys.revoked] === 'true') return { Name, Addresses: noAddresses };
  const announced = Meta?.[memberMetaKeys.addresses]?.split(',', otherAddressesMax) ?? [];
  const addresses = [Address, TaggedAddresses?.['lan_ipv4'] ?? '', ...announced].flatMap((text) => {
    const ip = parseIp(text);
    return ip?.family === 4 ? formatIp(ip) : [];
  });
  return { Name, Addresses: [...new Set(addresses)].filter((address) => !isLoopback(address)) };
}

export const isSameEntry = (a: ListEntry | undefined, b: ListEntry | undefined): boolean =>
  a?.Name === b?.Name && a?.Addresses.join() === b?.Addresses.join();
