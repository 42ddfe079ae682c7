/** Reads the fields of ECS documents. A field of the wrong type counts as absent. */
import { isIP } from 'node:net';
import type { TaskAddress } from '../../../base/interfaces/index.ts';

export type JsonObject = Readonly<Record<string, unknown>>;

export function isObject(value: unknown): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Returns undefined if the text is not a JSON object. */
export function parseObject(text: string): JsonObject | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return isObject(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

export function textOf(value: unknown): string | undefined {
  return typeof value === 'string' && value !== '' ? value : undefined;
}

export function objectsOf(value: unknown): readonly JsonObject[] {
  return Array.isArray(value) ? value.filter(isObject) : [];
}

/** Returns the first IPv4 and IPv6 address in a container's `Networks`, or undefined if it has neither. */
export function addressOf(networks: readonly JsonObject[]): TaskAddress | undefined {
  const first = (field: string, family: number): string | undefined =>
    networks
      .flatMap((network) => network[field])
      .find((each): each is string => typeof each === 'string' && isIP(each) === family);
  const [ipv4, ipv6] = [first('IPv4Addresses', 4), first('IPv6Addresses', 6)];
  if (ipv4 === undefined && ipv6 === undefined) return undefined;
  return { ...(ipv4 === undefined ? {} : { ipv4 }), ...(ipv6 === undefined ? {} : { ipv6 }) };
}
