/** Derives the numbers with which a caller's host tells a service's host that the caller is on one of the service's networks. */
import { createHash, createHmac } from 'node:crypto';

export interface TagOptions {
  /** The keys of the LAN pool, with the primary one first. Without a key, anyone can compute the tags. */
  readonly gossipKeys: {
    readonly all: readonly Uint8Array[];
    onChange(listener: () => Promise<void>): void;
  };
  readonly datacenter: string;
}

/** Returns a number that is never 0, which means that there is none. It has 31 bits, so that it is no other priority of the table. */
const numberOf = (digest: Buffer): number => digest.readUInt32BE() >>> 1 || 1;

/**
 * Returns a network's tag under each key. Callers use the first, and services accept all, so that a rotation fails no
 * call. Datacenters may share a key, but not their networks.
 */
export function tagsOf({ gossipKeys, datacenter }: TagOptions, network: string): readonly number[] {
  const text = JSON.stringify(['portolan network', datacenter.toLowerCase(), network]);
  const keys = gossipKeys.all.length > 0 ? gossipKeys.all : [new Uint8Array()];
  return keys.map((key) => numberOf(createHmac('sha256', key).update(text).digest()));
}

/** Returns the number of a sorted list of networks. It is a digest, so that both tables agree on it after any restart. */
export const groupOf = (networks: readonly string[]): number =>
  numberOf(createHash('sha256').update(JSON.stringify(networks)).digest());
