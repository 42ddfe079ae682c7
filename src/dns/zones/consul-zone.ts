/** Resolves names in the Consul domain: nodes, services, prepared queries, addresses and their CNAME targets. */
import { GoDurationError, parseGoDurationMs } from '../../base/codec/index.ts';
import type { Clock, Logger, Random } from '../../base/interfaces/index.ts';
import {
  type ByteString,
  byteStringOf,
  formatIpBytes,
  messageOf,
  parseIpBytes,
  unmappedAddress,
} from '../../base/lib/index.ts';
import type { CheckServiceNode, Node } from '../../base/model/index.ts';
import { type DnsOptions, serviceTtlSeconds } from '../options.ts';
import {
  domainOf,
  type Domains,
  isApex,
  type Lookup,
  lookupLabels,
  lookupOf,
  rfc2782QueryName,
  zoneOf,
} from '../parse-query-name.ts';
import type { Forwarder } from '../recursion/forwarder.ts';
import { type DnsResponse, emptyResponse, type MutableSections } from '../response.ts';
import {
  classIN,
  type ClientSubnet,
  type Query,
  recordType,
  type ResourceRecord,
  responseCode,
} from '../wire/message.ts';
import { DnsFormatError, type Name, parseName } from '../wire/name.ts';
import { addressRecord, cnameRecord, familyMatches, isAddress, metaRecords } from '../wire/records.ts';
import {
  chainLength,
  type LimitedQuestion,
  limitSections,
  usefulRecordsMax,
  type Transport,
} from '../wire/truncate.ts';
import { type Authority, nameServerService } from './authority.ts';
import { type Catalog, isUnknownDatacenter, isUnknownQuery } from './catalog.ts';
import { EmptyNonTerminals } from './empty-non-terminals.ts';
import {
  addressRecordOf,
  type HostName,
  type Instance,
  InstanceCache,
  type InstanceSettings,
  preparedType,
  prepareInstances,
} from './instance-records.ts';
import { instancesWithPort } from './named-ports.ts';
import { type OnOmitted, logOmitted, nameOrNull } from '../wire/omitted-records.ts';
import { inRandomOrder, rotations } from './shuffle.ts';
import { nodeAddress } from './address-translation.ts';
import { type VirtualName, virtualTtlSeconds, type VirtualZone } from './virtual-zone.ts';

/** The maximum depth of nested CNAME lookups within the Consul zone. */
const resolutionDepthMax = 3;
/** The maximum number of records that one resolved host name adds to a response if the client does not use EDNS. */
const resolvedRecordsMax = 5;
/** The maximum number of host names resolved for one SRV response. Further targets are returned without addresses. */
const resolutionsMax = 64;

/**
 * For a service with at most this many instances, the response cache stores all addresses and selects from them on each
 * hit. For a larger service, the cache stores complete responses instead.
 */
const candidatesMax = 1024;

const virtualDisabledFix =
  'Virtual addresses are disabled. Start the agent with -virtual-addresses to resolve this name.';

/** The client's question, or an internal lookup of a CNAME target. */
interface Question extends LimitedQuestion {
  /** The client's original query. */
  readonly origin: Query;
  /** The configured domain that contains the name, with a final dot. */
  readonly domain: string;
}

type QueryResult = Awaited<ReturnType<Catalog['executeQuery']>>;

export interface ConsulZoneDependencies {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly catalog: Catalog;
  readonly authority: Authority;
  readonly forwarder: Forwarder;
  readonly virtual?: VirtualZone | undefined;
}

export class ConsulZone {
  readonly #options: DnsOptions;
  readonly #domains: Domains;
  readonly #random: Random;
  readonly #logger: Logger;
  readonly #catalog: Catalog;
  readonly #authority: Authority;
  readonly #forwarder: Forwarder;
  readonly #virtual: VirtualZone | undefined;
  readonly #onOmitted: OnOmitted;
  readonly #nodeTtl: number;
  readonly #instances = new InstanceCache();
  readonly #emptyNonTerminals: EmptyNonTerminals;
  readonly #metaByNode = new WeakMap<Node, readonly ResourceRecord[]>();

  constructor(dependencies: ConsulZoneDependencies, options: DnsOptions, domains: Domains) {
    this.#options = options;
    this.#domains = domains;
    this.#random = dependencies.random;
    this.#logger = dependencies.logger;
    this.#catalog = dependencies.catalog;
    this.#authority = dependencies.authority;
    this.#forwarder = dependencies.forwarder;
    this.#virtual = dependencies.virtual;
    this.#onOmitted = logOmitted(dependencies.logger);
    this.#emptyNonTerminals = new EmptyNonTerminals(dependencies.clock, dependencies.catalog);
    this.#nodeTtl = Math.trunc(options.nodeTtlMs / 1000);
  }

  async answer(query: Query, labels: readonly string[], transport: Transport, client: string): Promise<DnsResponse> {
    const { name, type, class: klass, edns } = query;
    if (type === recordType.AXFR) return emptyResponse(responseCode.NOTIMP);
    // Without EDNS, an SOA or NS query for any subdomain gets the zone's SOA or NS records, as in Consul. With EDNS,
    // only a query for the domain itself gets them, because recursive resolvers reject these records for subdomains.
    const isZoneQuery = type === recordType.SOA || type === recordType.NS;
    if (isZoneQuery && (edns === null || isApex(labels, this.#domains))) return await this.#respondSoaOrNs(query);
    const question = { name, type, class: klass, edns, origin: query, domain: domainOf(labels, this.#domains) };
    return await this.#lookUp(question, labels, transport, resolutionDepthMax, client);
  }

  async #respondSoaOrNs({ type, edns }: Query): Promise<DnsResponse> {
    const found = await this.#authority.nameServers();
    if (found === null && type === recordType.NS) return emptyResponse(responseCode.SERVFAIL);
    const servers = found ?? { records: [], glue: [] };
    const response = emptyResponse(responseCode.NOERROR);
    response.additional = servers.glue;
    if (type === recordType.SOA) {
      response.answer = [this.#authority.soa()];
      response.authority = servers.records;
    } else response.answer = servers.records;
    // Recursive resolvers require the records to carry the queried name. Without this change, a query for the
    // alternative domain would get records named after the primary domain.
    if (edns !== null) response.answer = response.answer.map((record) => ({ ...record, owner: null }));
    return response;
  }

  /** Resolves a name in the Consul zone according to its kind of lookup. */
  async #lookUp(
    question: Question,
    labels: readonly string[],
    transport: Transport,
    depth: number,
    client = '',
  ): Promise<DnsResponse> {
    const lookup = lookupOf(labels, question.type, this.#domains);
    try {
      switch (lookup.kind) {
        case 'node':
          return this.#markCacheable(lookup, await this.#lookUpNode(question, lookup, depth));
        case 'service':
          return this.#markCacheable(lookup, await this.#lookUpService(question, lookup, transport, depth));
        case 'virtual':
          return await this.#lookUpVirtual(question, lookup);
        case 'query':
          return await this.#lookUpQuery(question, lookup, transport, depth, client);
        case 'address':
          return this.#lookUpAddress(lookup);
        case 'emptyNonTerminal':
          if (question.edns !== null) return await this.#lookUpEmptyNonTerminal(lookup);
          break;
        case 'invalid':
          break;
      }
      const needsVirtual = this.#virtual === undefined && labels.indexOf('virtual') > 0;
      this.#logger.warn('QName invalid', {
        qname: question.name.text,
        ...(needsVirtual && { fix: virtualDisabledFix }),
      });
      return this.#authority.notFound(responseCode.NXDOMAIN);
    } catch (error) {
      if (error instanceof DnsFormatError) throw error;
      if (isUnknownDatacenter(error)) return this.#authority.notFound(responseCode.NXDOMAIN);
      this.#logger.error('rpc error', { error: messageOf(error) });
      return emptyResponse(responseCode.SERVFAIL);
    }
  }

  #markCacheable({ datacenter }: { readonly datacenter: string }, response: DnsResponse): DnsResponse {
    const isLocal = datacenter === '' || datacenter === this.#options.datacenter;
    response.isCacheable = isLocal && response.isUncacheable !== true && response.code !== responseCode.SERVFAIL;
    return response;
  }

  async #lookUpNode(
    question: Question,
    lookup: Extract<Lookup, { kind: 'node' }>,
    depth: number,
  ): Promise<DnsResponse> {
    const { type } = question;
    const response = emptyResponse(responseCode.NOERROR);
    const wantsMeta = type === recordType.ANY || type === recordType.TXT;
    // Nodes have only address and TXT records, so a query for another type has no answer records. Without EDNS, the
    // agent returns an empty response without checking whether the node exists, as Consul does.
    if (!wantsMeta && !isAddress(type) && question.edns === null) return response;
    const datacenter = lookup.datacenter || this.#options.datacenter;
    const node = await this.#catalog.node(datacenter, lookup.node);
    if (node === null) {
      if (question.edns === null) return this.#authority.notFound(responseCode.NXDOMAIN);
      const isEmptyNonTerminal = await this.#emptyNonTerminals.hasNodeSubdomains(datacenter, lookup.node);
      // The list of node names can be older than the cluster state, so a response that depends on it is not cached.
      return {
        ...(isEmptyNonTerminal ? response : this.#authority.notFound(responseCode.NXDOMAIN)),
        isUncacheable: true,
      };
    }

    if (type !== recordType.TXT) {
      const text = nodeAddress(node, this.#usesWanAddresses(node.Datacenter || lookup.datacenter), type);
      const address = parseIpBytes(text);
      if (address === undefined) {
        const target = nameOrNull(text, this.#onOmitted);
        if (target !== null) {
          response.isUncacheable = true;
          const resolved = await this.#resolve(target, question, depth);
          response.answer.push(cnameRecord(null, this.#nodeTtl, target), ...resolved);
        }
      } else if (familyMatches(type, address)) response.answer.push(addressRecord(null, this.#nodeTtl, address));
    }
    // Metadata is an unordered map. Shuffling it keeps clients from relying on an order.
    if (wantsMeta || this.#options.nodeMetaTxt) {
      const meta = inRandomOrder(this.#metaOf(node), this.#random);
      (wantsMeta ? response.answer : response.additional).push(...meta);
    }
    return response;
  }

  /**
   * Returns the TXT records of a node's metadata. They are cached per node object, which is safe because a node that
   * changes is replaced by a new object.
   */
  #metaOf(node: Node): readonly ResourceRecord[] {
    let records = this.#metaByNode.get(node);
    if (records === undefined) {
      records = metaRecords(null, this.#nodeTtl, node.Meta, this.#onOmitted);
      this.#metaByNode.set(node, records);
    }
    return records;
  }

  async #lookUpService(
    question: Question,
    lookup: Extract<Lookup, { kind: 'service' }>,
    transport: Transport,
    depth: number,
  ): Promise<DnsResponse> {
    const datacenter = lookup.datacenter || this.#options.datacenter;
    const ttl = serviceTtlSeconds(this.#options.serviceTtlMs, lookup.service);
    const { Nodes, isPartial } = await this.#catalog.serviceInstances(datacenter, lookup);
    const found = lookup.port === undefined ? Nodes : instancesWithPort(Nodes, lookup.port);
    const shuffle = this.#shuffler(found, question.type, ttl, this.#instanceSettings(datacenter, question));
    const shuffled = shuffle();
    // A partial list cannot show that a name or a record does not exist.
    if (isPartial === true) {
      const partial = shuffled && (await this.#respondWithInstances(question, shuffled, ttl, transport, depth));
      return partial !== null && partial.answer.length > 0 ? partial : emptyResponse(responseCode.SERVFAIL);
    }
    if (shuffled === null) {
      const isEmptyNonTerminal =
        question.edns !== null &&
        found.length === 0 &&
        (await this.#emptyNonTerminals.hasServiceSubdomains(datacenter, lookup));
      return isEmptyNonTerminal ? emptyResponse(responseCode.NOERROR) : this.#authority.notFound(responseCode.NXDOMAIN);
    }
    const response = await this.#respondWithInstances(question, shuffled, ttl, transport, depth);
    if (isAddress(question.type) && found.length <= candidatesMax) {
      response.candidateAddresses = () => addressesOf(shuffle() ?? []);
    }
    response.reordering = {
      orders: () => rotations(shuffle),
      build: (order) => this.#respondWithInstances(question, order, ttl, transport, depth),
    };
    return response;
  }

  /** The response cache keeps the returned function, so it must not refer to the query and its packet. */
  #shuffler(
    found: readonly CheckServiceNode[],
    type: number,
    ttl: number,
    settings: InstanceSettings,
  ): () => Iterable<Instance> | null {
    return () => this.#instances.shuffledInstances(found, this.#options.onlyPassing, type, ttl, settings, this.#random);
  }

  /** An unknown name is not cached, because it may get an address at any time. */
  async #lookUpVirtual({ type }: Question, { service, tag, datacenter }: VirtualName): Promise<DnsResponse> {
    const text = await this.#virtual?.addressOf({ datacenter: datacenter || this.#options.datacenter, service, tag });
    if (text === undefined) return this.#authority.notFound(responseCode.NXDOMAIN);
    if (type !== recordType.A && type !== recordType.ANY) {
      return { ...this.#authority.notFound(responseCode.NOERROR), isCacheable: true };
    }
    const address = parseIpBytes(text)!;
    const answer = [addressRecord(null, virtualTtlSeconds, address)];
    const candidateAddresses = (): ByteString[] => [byteStringOf(address)];
    return { ...emptyResponse(responseCode.NOERROR), answer, isCacheable: true, candidateAddresses };
  }

  /**
   * Executes a prepared query. Its instances are used in the given order, because the server has already filtered and
   * sorted them.
   */
  async #lookUpQuery(
    question: Question,
    lookup: Extract<Lookup, { kind: 'query' }>,
    transport: Transport,
    depth: number,
    client: string,
  ): Promise<DnsResponse> {
    const subnet = question.edns?.clientSubnet;
    const datacenter = lookup.datacenter || this.#options.datacenter;
    const clientIp = subnet ? subnetAddress(subnet) : hostOf(client);
    let result = await this.#executeQuery(datacenter, lookup.query, clientIp);
    // The literal name takes precedence, because a query or a template may have a name in the RFC 2782 form.
    const plainName = rfc2782QueryName(lookup.query);
    if (plainName !== undefined && !result?.Nodes.length) {
      result = await this.#executeQuery(datacenter, plainName, clientIp);
    }
    if (result === undefined || result.Nodes.length === 0) {
      const isEmptyNonTerminal =
        question.edns !== null &&
        (isProtocolLabel(lookup.query) ||
          (result === undefined && (await this.#emptyNonTerminals.hasQuerySubdomains(datacenter, lookup.query))));
      return isEmptyNonTerminal ? emptyResponse(responseCode.NOERROR) : this.#authority.notFound(responseCode.NXDOMAIN);
    }
    const ttl = queryTtlSeconds(result.DNS.TTL) ?? serviceTtlSeconds(this.#options.serviceTtlMs, result.Service);
    const settings = this.#instanceSettings(result.Datacenter, question);
    const prepared = prepareInstances(result.Nodes, preparedType(question.type), ttl, settings);
    const response = await this.#respondWithInstances(question, prepared, ttl, transport, depth);
    return { ...response, dependsOnClient: true };
  }

  /** Returns undefined if no query has this name. @throws CallError */
  async #executeQuery(datacenter: string, name: string, clientIp: string): Promise<QueryResult | undefined> {
    const source = { node: this.#options.nodeName, datacenter: this.#options.datacenter, clientIp };
    try {
      return await this.#catalog.executeQuery(datacenter, name, source);
    } catch (error) {
      if (isUnknownQuery(error)) return undefined;
      throw error;
    }
  }

  #instanceSettings(datacenter: string, { domain }: Question): InstanceSettings {
    return {
      datacenter,
      domain,
      wan: this.#usesWanAddresses(datacenter),
      nodeMetaTxt: this.#options.nodeMetaTxt,
      onOmitted: this.#onOmitted,
    };
  }

  /**
   * Builds a response from the DNS records of the given service instances, in their order, and truncates it to the size
   * limits.
   */
  async #respondWithInstances(
    question: Question,
    prepared: Iterable<Instance>,
    ttl: number,
    transport: Transport,
    depth: number,
  ): Promise<DnsResponse> {
    const response = emptyResponse(responseCode.NOERROR);
    // Building stops at the first record over the limit, because the rest would be truncated anyway.
    const recordsMax = usefulRecordsMax(transport, question, this.#options.udpAnswerLimit);
    if (question.type === recordType.SRV) await this.#collectSrv(question, prepared, ttl, depth, recordsMax, response);
    else await this.#collectAddresses(question, prepared, ttl, depth, recordsMax, response);
    const chain = chainLength(response.answer);
    const trimmed = limitSections(transport, question, response, this.#options);
    // If truncation removed the address at the end of a CNAME chain, TC is set even without `enable_truncate`, so that
    // the client retries over TCP.
    response.truncated =
      trimmed && (this.#options.enableTruncate || (chain > 1 && response.answer.at(-1)?.type === recordType.CNAME));
    if (response.answer.length === 0 && !response.truncated) response.authority = [this.#authority.soa()];
    return response;
  }

  async #collectAddresses(
    question: Question,
    prepared: Iterable<Instance>,
    ttl: number,
    depth: number,
    recordsMax: number,
    into: MutableSections,
  ): Promise<void> {
    const seen = new Set<string>();
    let hostName: HostName | null = null;
    let instances = 0;
    for (const instance of prepared) {
      const target = targetFor(instance, question.name, into);
      if (target.kind === 'hostName') {
        hostName ??= target;
        continue;
      }
      if (target.address === null || seen.has(target.address)) continue;
      seen.add(target.address);
      into.answer.push(addressRecordOf(target.address, ttl));
      instances++;
      if (instances === this.#options.aRecordLimit || into.answer.length >= recordsMax) return;
    }
    if (into.answer.length > 0 || hostName === null) return;
    into.isUncacheable = true;
    into.answer.push(hostName.first, ...(await this.#resolveForService(hostName.name, question, ttl, depth)));
  }

  async #collectSrv(
    question: Question,
    prepared: Iterable<Instance>,
    ttl: number,
    depth: number,
    recordsMax: number,
    into: MutableSections,
  ): Promise<void> {
    const seen = new Set<string>();
    let resolutions = 0;
    for (const instance of prepared) {
      if (seen.has(instance.srvKey)) continue;
      seen.add(instance.srvKey);
      const target = targetFor(instance, question.name, into);
      if (target.kind === 'address') {
        into.answer.push(target.srv!.answer);
        into.additional.push(target.srv!.additional);
      } else {
        into.answer.push(target.first);
        into.isUncacheable = true;
        if (resolutions++ < resolutionsMax) {
          into.additional.push(...(await this.#resolveForService(target.name, question, ttl, depth)));
        }
      }
      into.additional.push(...instance.meta);
      if (into.answer.length >= recordsMax) return;
    }
  }

  /**
   * Returns an empty response for a name that has only subdomains. For a remote datacenter, it first makes a request
   * that throws if the datacenter does not exist.
   * @throws CallError
   */
  async #lookUpEmptyNonTerminal({ datacenter }: Extract<Lookup, { kind: 'emptyNonTerminal' }>): Promise<DnsResponse> {
    if (datacenter !== '' && datacenter !== this.#options.datacenter) {
      await this.#catalog.serviceInstances(datacenter, nameServerService);
    }
    return emptyResponse(responseCode.NOERROR);
  }

  #lookUpAddress({ owner, address }: Extract<Lookup, { kind: 'address' }>): DnsResponse {
    const response = emptyResponse(responseCode.NOERROR);
    if (address !== null) response.answer = [addressRecord(parseName(owner), this.#nodeTtl, address)];
    return response;
  }

  /** Resolves a host name to the CNAME, A and AAAA records for a service response. */
  async #resolveForService(name: Name, question: Question, ttl: number, depth: number): Promise<ResourceRecord[]> {
    const resolved = await this.#resolve(name, question, depth);
    const kept =
      question.edns === null ? resolved.slice(0, Math.max(resolvedRecordsMax, chainLength(resolved))) : resolved;
    return kept.map((record) => ({ ...record, ttl }));
  }

  /** Resolves a host name that a lookup returned. `question` is the question of that lookup. */
  async #resolve(name: Name, question: Question, depth: number): Promise<ResourceRecord[]> {
    const labels = lookupLabels(name);
    let found: readonly ResourceRecord[];
    if (zoneOf(labels, this.#domains) === 'consul') {
      if (depth < 1) {
        this.#logger.error("Infinite recursion detected for name, won't perform any CNAME resolution.", {
          name: name.text,
        });
        return [];
      }
      const { origin } = question;
      const type = origin.edns !== null && isAddress(origin.type) ? origin.type : recordType.ANY;
      const next = { name, type, class: classIN, edns: null, origin, domain: domainOf(labels, this.#domains) };
      found = (await this.#lookUp(next, labels, 'udp', depth - 1)).answer;
    } else found = await this.#resolveOutside(name, question.origin);
    return found
      .filter(({ type }) => type === recordType.CNAME || isAddress(type))
      .map((record) => (record.owner === null ? { ...record, owner: name } : record));
  }

  async #resolveOutside(name: Name, { type, edns }: Query): Promise<readonly ResourceRecord[]> {
    if (type === recordType.A) return await this.#forwarder.resolve(name, 'A');
    if (type === recordType.AAAA && edns !== null) return await this.#forwarder.resolve(name, 'AAAA');
    const [v4, v6] = await Promise.all([this.#forwarder.resolve(name, 'A'), this.#forwarder.resolve(name, 'AAAA')]);
    const addresses = v6.filter((record) => record.type === recordType.AAAA);
    // As in Consul, the IPv4 address is returned if there is no IPv6 address.
    if (addresses.length === 0) return v4;
    return type === recordType.AAAA || !v4.some((record) => record.type === recordType.A) ? v6 : [...v4, ...addresses];
  }

  /** Returns whether WAN addresses are used for records of the given datacenter. */
  #usesWanAddresses(datacenter: string): boolean {
    return this.#options.translateWanAddrs && datacenter !== '' && datacenter !== this.#options.datacenter;
  }
}

/** Whether a name is a single label such as `_tcp`, below which the RFC 2782 names are. */
function isProtocolLabel(name: string): boolean {
  return name.startsWith('_') && !name.includes('.');
}

/** Pads the subnet to a full address, because the EDNS Client Subnet option omits trailing bytes. */
function subnetAddress({ family, address }: ClientSubnet): string {
  const full = new Uint8Array(family === 1 ? 4 : 16);
  full.set(address.subarray(0, full.length));
  return formatIpBytes(full);
}

/** Returns the address part of `address:port`. */
function hostOf(client: string): string {
  return unmappedAddress(client.replace(/:\d+$/, ''));
}

function addressesOf(instances: Iterable<Instance>): ByteString[] {
  const addresses: ByteString[] = [];
  for (const { target } of instances) {
    if (target.kind === 'address' && target.address !== null) addresses.push(target.address);
  }
  return addresses;
}

/**
 * Returns the records to use for an instance. If its host name is the queried name, the node's address is used instead,
 * because a CNAME would point to itself.
 */
function targetFor({ target }: Instance, questionName: Name, into: MutableSections): Instance['target'] {
  if (target.kind !== 'hostName' || target.self === null) return target;
  // This marks the response as not cacheable, because it depends on the letter case of the query, which is not part of
  // the cache key.
  if (target.name.text.toLowerCase() === questionName.text.toLowerCase()) into.isUncacheable = true;
  return target.name.text === questionName.text ? target.self : target;
}

/**
 * Returns the DNS TTL of a prepared query, or undefined if it has none. A TTL that cannot be parsed is ignored, because
 * another version may have stored a duration that this version does not accept.
 */
function queryTtlSeconds(text: string): number | undefined {
  try {
    return text === '' ? undefined : Math.trunc(parseGoDurationMs(text) / 1000);
  } catch (error) {
    if (error instanceof GoDurationError) return undefined;
    throw error;
  }
}
