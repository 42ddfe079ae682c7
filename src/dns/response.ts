/** A DNS response before encoding, with its response code and sections. */
import type { ByteString } from '../base/lib/index.ts';
import type { ResourceRecord } from './wire/message.ts';
import type { Instance } from './zones/instance-records.ts';

/** The sections of a response that is being built. */
export interface MutableSections {
  answer: ResourceRecord[];
  authority: ResourceRecord[];
  additional: ResourceRecord[];
  /**
   * Whether the response must not be cached, because it depends on a host name, on the letter case of the query, or on
   * a list of node names that may be outdated.
   */
  isUncacheable?: boolean;
}

export interface DnsResponse extends MutableSections {
  code: number;
  truncated: boolean;
  /**
   * Whether the response varies by client. If so, the EDNS client subnet option of the response limits its scope to the
   * client's subnet.
   */
  readonly dependsOnClient?: boolean;
  /**
   * Whether the response depends only on this datacenter's replicated state or on a virtual address, so it can be
   * cached until that changes.
   */
  isCacheable?: boolean;
  /**
   * Returns the addresses of all candidate instances, so that the response cache can make a new random selection for
   * each hit. It is set only if the answer is a random selection of addresses of one IP family. The caller may reorder
   * the list.
   */
  candidateAddresses?: () => ByteString[];
  /** Lets the response cache build a service's response with its instances in other orders. */
  reordering?: {
    /** Yields orders that together give every instance the same share. */
    orders(): Iterator<Iterable<Instance>, undefined>;
    build(order: Iterable<Instance>): Promise<DnsResponse>;
  };
}

export function emptyResponse(code: number): DnsResponse {
  return { code, truncated: false, answer: [], authority: [], additional: [] };
}
