/**
 * Prepares and caches the DNS records of service instances, so that a query only has to shuffle references to them. The
 * records of an instance vary only by query type and TTL. The cache key is the immutable instance list from the RPC,
 * which returns the same list object until the service changes.
 */
import type { Random } from '../../base/interfaces/index.ts';
import { type ByteString, CacheBudget, flattenString, parseIpBytes } from '../../base/lib/index.ts';
import type { CheckServiceNode } from '../../base/model/index.ts';
import { addressToHex } from '../wire/address.ts';
import { recordType, type ResourceRecord } from '../wire/message.ts';
import { DnsFormatError, type Name, parseName } from '../wire/name.ts';
import { addressRecord, cnameRecord, familyMatches, metaRecords, srvRecord } from '../wire/records.ts';
import type { OnOmitted } from '../wire/omitted-records.ts';
import { inRandomOrder } from './shuffle.ts';
import { nodeAddress, serviceAddress, servicePort } from './address-translation.ts';

export interface InstanceSettings {
  /** The datacenter of the instances, used in SRV targets. */
  readonly datacenter: string;
  /** The domain of SRV targets, with a final dot. It is that of the query, because a client may resolve no other. */
  readonly domain: string;
  /** Whether to return WAN addresses. */
  readonly wan: boolean;
  readonly nodeMetaTxt: boolean;
  readonly onOmitted: OnOmitted;
}

/** The records that one instance adds to a response. */
export interface Instance {
  /** The node, address and port, used to deduplicate SRV records. It is empty for other query types. */
  readonly srvKey: string;
  /**
   * The instance's records. A host name must be resolved for every response, and two fields apply to it:
   * - `first` is the SRV or CNAME record that points to the host name.
   * - `self`, if set, has the node's address. It is used if the host name is the queried name.
   */
  readonly target: Target | HostName;
  /** The TXT records with node metadata for the additional section. Only SRV responses have them. */
  readonly meta: readonly ResourceRecord[];
}

export interface HostName {
  readonly kind: 'hostName';
  readonly name: Name;
  readonly first: ResourceRecord;
  readonly self: Target | null;
}

interface Target {
  readonly kind: 'address';
  /**
   * The address for the answer section, or null if the query does not ask for its family. The response cache shares
   * this string. An address record is not kept, because it is 15 times as large and cheap to build.
   */
  readonly address: ByteString | null;
  /** The SRV record and the address record of its target. Only SRV queries have them. */
  readonly srv: { readonly answer: ResourceRecord; readonly additional: ResourceRecord } | null;
}

const noRecords: readonly ResourceRecord[] = [];

/** Builds the answer record for the address of a target. */
export function addressRecordOf(address: ByteString, ttl: number): ResourceRecord {
  const bytes = new Uint8Array(address.length);
  for (let at = 0; at < bytes.length; at++) bytes[at] = address.charCodeAt(at);
  return addressRecord(null, ttl, bytes);
}

/**
 * Removes the instances that have a critical service or node check. If `onlyPassing` is set, every check of an instance
 * must be passing.
 */
export function healthy(instances: readonly CheckServiceNode[], onlyPassing: boolean): CheckServiceNode[] {
  return instances.filter((instance) => isHealthy(instance, onlyPassing));
}

function isHealthy({ Checks }: CheckServiceNode, onlyPassing: boolean): boolean {
  return Checks.every(({ Status }) => (onlyPassing ? Status === 'passing' : Status !== 'critical'));
}

/** Returns the SRV weight for the instance's worst check status. An instance without checks counts as passing. */
export function weightOf({ Service, Checks }: CheckServiceNode): number {
  const warning = Checks.some((check) => check.Status === 'warning');
  return Service.Weights === null ? 1 : warning ? Service.Weights.Warning : Service.Weights.Passing;
}

/**
 * Yields the records of each instance for a query of `type`. An instance is skipped if it has no matching records, or
 * if its address or node name is not a valid DNS name. Consul differs here: one invalid name makes it send no response
 * at all, which also hides the valid instances.
 */
export function* prepareInstances(
  instances: Iterable<CheckServiceNode>,
  type: number,
  ttl: number,
  settings: InstanceSettings,
): Generator<Instance> {
  for (const instance of instances) {
    let prepared: Instance | null;
    try {
      prepared = prepareInstance(instance, type, ttl, settings);
    } catch (error) {
      if (!(error instanceof DnsFormatError)) throw error;
      settings.onOmitted(error);
      continue;
    }
    if (prepared !== null) yield prepared;
  }
}

function prepareInstance(
  instance: CheckServiceNode,
  type: number,
  ttl: number,
  settings: InstanceSettings,
): Instance | null {
  const { Node, Service } = instance;
  const { datacenter, domain, wan } = settings;
  const forService = serviceAddress(Service, wan, type);
  const forNode = nodeAddress(Node, wan, type);
  const port = servicePort(Service, wan);
  const weight = weightOf(instance);
  const nodeName = `${Node.Node}.node.${datacenter}.${domain}`;
  const isSrv = type === recordType.SRV;

  /** @param srvTarget is by default the name that contains the address in hexadecimal. */
  const target = (address: Uint8Array, srvTarget?: string): Target => {
    if (!isSrv) {
      const text = familyMatches(type, address) ? String.fromCharCode(...address) : null;
      return { kind: 'address', address: text, srv: null };
    }
    const name = parseName(srvTarget ?? `${addressToHex(address)}.addr.${datacenter}.${domain}`);
    const srv = { answer: srvRecord(ttl, weight, port, name), additional: addressRecord(name, ttl, address) };
    return { kind: 'address', address: null, srv };
  };

  const hostName = (text: string, self: Target | null): HostName => {
    const name = parseName(text);
    const first = isSrv ? srvRecord(ttl, weight, port, name) : cnameRecord(null, ttl, name);
    return { kind: 'hostName', name, first, self };
  };

  const nodeIp = parseIpBytes(forNode);
  let answer: Instance['target'];
  if (forService === '') {
    if (forNode === '') return null;
    if (nodeIp === undefined) answer = hostName(forNode, null);
    else answer = forNode === Node.Address ? target(nodeIp, nodeName) : target(nodeIp);
  } else {
    const serviceIp = parseIpBytes(forService);
    answer =
      serviceIp === undefined
        ? hostName(forService, nodeIp === undefined ? null : target(nodeIp, nodeName))
        : target(serviceIp);
  }
  if (!isSrv) {
    const isOtherFamily = answer.kind === 'address' && answer.address === null;
    return isOtherFamily ? null : { srvKey: '', target: answer, meta: noRecords };
  }
  const meta = settings.nodeMetaTxt ? metaOf(nodeName, ttl, Node.Meta, settings) : noRecords;
  return { srvKey: `${Node.Node}:${forService}:${port}`, target: answer, meta };
}

/**
 * Returns the node's TXT records, or none if they cannot be encoded. Metadata is optional, so the instance is still
 * returned.
 */
function metaOf(
  nodeName: string,
  ttl: number,
  meta: CheckServiceNode['Node']['Meta'],
  { onOmitted }: InstanceSettings,
): readonly ResourceRecord[] {
  try {
    return metaRecords(parseName(nodeName), ttl, meta, onOmitted);
  } catch (error) {
    if (!(error instanceof DnsFormatError)) throw error;
    onOmitted(error);
    return [];
  }
}

/** The maximum number of record sets that are cached for one instance list. There is one per query type, TTL and domain. */
const variantsMax = 8;

/**
 * If a list has at most this many instances, all their records are built at once. For a longer list, records are built
 * on demand. Building all of them would block the event loop, and a response needs only a few.
 */
const preparedMax = 2000;

/** The estimated total size of all prepared records, in bytes. It holds the SRV records of about 20,000 instances. */
const preparedBytesMax = 32 * 1024 * 1024;
/** The typical heap size of one prepared record with its names and keys, in bytes. */
const recordBytes = 800;
/** The heap size of a prepared instance that has only an address, in bytes. */
const addressBytes = 140;

type Variants = ReadonlyMap<string, readonly Instance[]>;

function estimateBytes(variants: Variants): number {
  let bytes = variants.size * recordBytes;
  for (const instances of variants.values()) {
    for (const { target, meta } of instances) {
      bytes += target.kind === 'address' && target.srv === null ? addressBytes : (2 + meta.length) * recordBytes;
    }
  }
  return bytes;
}

/** Caches prepared records by the instance list that they were built from. */
export class InstanceCache {
  readonly #prepared = new CacheBudget(preparedBytesMax).createCache<readonly CheckServiceNode[], Variants>(
    estimateBytes,
  );

  /** Returns the prepared records of the healthy instances in random order, or null if none is healthy. */
  shuffledInstances(
    instances: readonly CheckServiceNode[],
    onlyPassing: boolean,
    type: number,
    ttl: number,
    settings: InstanceSettings,
    random: Random,
  ): Iterable<Instance> | null {
    if (instances.length <= preparedMax) {
      const prepared = this.#get(instances, onlyPassing, type, ttl, settings);
      return prepared && inRandomOrder(prepared, random);
    }
    if (!instances.some((instance) => isHealthy(instance, onlyPassing))) return null;
    const shuffled = healthyOf(inRandomOrder(instances, random), onlyPassing);
    return prepareInstances(shuffled, preparedType(type), ttl, settings);
  }

  #get(
    instances: readonly CheckServiceNode[],
    onlyPassing: boolean,
    type: number,
    ttl: number,
    settings: InstanceSettings,
  ): readonly Instance[] | null {
    const variantType = preparedType(type);
    const targetDomain = variantType === recordType.SRV ? settings.domain : '';
    const variant = `${variantType} ${ttl} ${settings.datacenter} ${targetDomain}`;
    const variants = this.#prepared.get(instances);
    const found = variants?.get(variant);
    if (found !== undefined) return found;
    const usable = healthy(instances, onlyPassing);
    if (usable.length === 0) return null;
    const prepared = [...prepareInstances(usable, variantType, ttl, settings)];
    const kept = variants !== undefined && variants.size < variantsMax ? variants : [];
    this.#prepared.set(instances, new Map([...kept, [flattenString(variant), prepared]]));
    return prepared;
  }
}

function* healthyOf(instances: Iterable<CheckServiceNode>, onlyPassing: boolean): Generator<CheckServiceNode> {
  for (const instance of instances) if (isHealthy(instance, onlyPassing)) yield instance;
}

/**
 * Maps a query type to the type that is used in the cache key. Query types with identical responses map to the same
 * value. Returns 0 for a type for which services have no records.
 */
export function preparedType(type: number): number {
  switch (type) {
    case recordType.A:
    case recordType.AAAA:
    case recordType.SRV:
    case recordType.ANY:
      return type;
    case recordType.TXT:
      return recordType.ANY;
    default:
      return 0;
  }
}
