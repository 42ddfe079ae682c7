/** Records the node to which a mounted data directory belongs, because the lock protects it only while that node runs. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Config } from '../../../base/config/index.ts';
import { fieldsOf } from '../../../base/lib/index.ts';

export const ownerFileName = 'owner.json';
/** Docker and Podman give each new container such a host name, so it does not identify a node. */
const generatedName = /^[0-9a-f]{12}$/;

interface NodeIdentity {
  /** It is empty if the name is a generated host name. */
  readonly nodeName: string;
  readonly isServer: boolean;
}

export interface Owner extends NodeIdentity {
  /** A random ID. The owner has a copy of the record in its anonymous volume, and is recognized by it after a rename. */
  readonly id: string;
}

export function identityOf({ nodeName, server }: Config): NodeIdentity {
  return { nodeName: generatedName.test(nodeName) ? '' : nodeName, isServer: server.enabled };
}

export function matchesOwner(node: NodeIdentity, owner: Owner): boolean {
  return owner.nodeName === '' ? owner.isServer === node.isServer : owner.nodeName === node.nodeName;
}

/** Returns undefined if the record is missing or damaged. */
export function readOwner(directory: string): Owner | undefined {
  try {
    const text = readFileSync(join(directory, ownerFileName), 'utf8');
    const { id, nodeName, isServer } = fieldsOf(JSON.parse(text)) ?? {};
    const isValid = typeof id === 'string' && typeof nodeName === 'string' && typeof isServer === 'boolean';
    return isValid ? { id, nodeName, isServer } : undefined;
  } catch {
    return undefined;
  }
}

/** Returns whether the directory now has the record. An unchanged one is not written, because the disk may be full. */
export function writeOwner(directory: string, owner: Owner): boolean {
  if (isDeepStrictEqual(readOwner(directory), owner)) return true;
  try {
    writeFileSync(join(directory, ownerFileName), JSON.stringify(owner), { flush: true });
    return true;
  } catch {
    return false;
  }
}
