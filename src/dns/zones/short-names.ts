/**
 * Resolves short names, with which a Compose project calls its services on other hosts. A response depends on the
 * caller's project, so it is never cached or shared.
 */
import type { Logger } from '../../base/interfaces/index.ts';
import { messageOf, parseIpBytes } from '../../base/lib/index.ts';
import { type DnsResponse, emptyResponse } from '../response.ts';
import { recordType, responseCode } from '../wire/message.ts';
import { addressRecord } from '../wire/records.ts';
import { virtualTtlSeconds } from './virtual-zone.ts';

/** Names are in lower case and have no final dot. They may contain dots. */
export interface ShortNames {
  /** Returns whether any project may have this short name. It is called for every outside name, and reads only memory. */
  isKnown(name: string): boolean;
  /**
   * Returns the virtual IPv4 address of a project's service. The promise rejects if the name exists but cannot be given
   * an address.
   * @returns undefined if the project has no such name, so that the query is forwarded.
   */
  addressOf(project: string, name: string): Promise<string | undefined> | undefined;
}

export interface ShortNameDependencies {
  /** Undefined unless virtual addresses are enabled. */
  readonly shortNames?: ShortNames | undefined;
  /** Resolves with the Compose project of the container at an address, if it has one. Rejects if that is unknown. */
  readonly projectOf: (address: string) => Promise<string | undefined>;
  /** Returns a promise until the kernel translates the connections of a client's network. It rejects if that fails. */
  readonly prepareFor?: ((client: string) => Promise<void> | undefined) | undefined;
  readonly logger: Logger;
}

/**
 * @param caller the client's IP address.
 * @returns undefined if the caller's project has no such name.
 */
export async function answerShortName(
  { shortNames, projectOf, prepareFor, logger }: ShortNameDependencies,
  name: string,
  type: number,
  caller: string,
): Promise<DnsResponse | undefined> {
  if (shortNames?.isKnown(name) !== true) return undefined;
  try {
    const project = await projectOf(caller);
    const address = project === undefined ? undefined : await shortNames.addressOf(project, name);
    if (address === undefined) return undefined;
    await prepareFor?.(caller);
    const response = emptyResponse(responseCode.NOERROR);
    if (type === recordType.A || type === recordType.ANY) {
      response.answer = [addressRecord(null, virtualTtlSeconds, parseIpBytes(address)!)];
    }
    return response;
  } catch (error) {
    // The query is not forwarded, because an outside host may have the same name.
    logger.error('cannot resolve a short name', { name, client: caller, error: messageOf(error) });
    return emptyResponse(responseCode.SERVFAIL);
  }
}
