/** Adds to the ordinary responses what only containers get: short names, a deadline, and waits for the table and a restart. */
import { messageOf } from '../base/lib/index.ts';
import type { Zone } from './parse-query-name.ts';
import { type DnsResponse, emptyResponse } from './response.ts';
import type { RestartGate } from './restart-gate.ts';
import { responseCode, responseCodeOf } from './wire/message.ts';
import { answerShortName, type ShortNameDependencies } from './zones/short-names.ts';

export interface ContainerResponderDependencies extends ShortNameDependencies {
  readonly gate: RestartGate;
}

export interface ContainerQuery {
  /** The lower-cased labels of the name. */
  readonly labels: readonly string[];
  readonly zone: Zone;
  readonly type: number;
  /** The client's IP address. */
  readonly caller: string;
  readonly receivedAtMs: number;
  readonly isVirtual: boolean;
  /** Returns the response from the catalog or the recursors. */
  readonly respondOrdinarily: () => Promise<Buffer>;
  readonly encode: (response: DnsResponse) => Buffer;
}

/** Returns the response to a query, or null if none is to be sent. */
export async function respondToContainer(
  dependencies: ContainerResponderDependencies,
  { labels, zone, type, caller, receivedAtMs, isVirtual, respondOrdinarily, encode }: ContainerQuery,
): Promise<Buffer | null> {
  const { gate, shortNames, prepareFor, logger } = dependencies;
  const failure = (): Buffer => encode(emptyResponse(responseCode.SERVFAIL));
  // A record of a service may lead to a cluster port of this host, so it waits for the table too, but is sent without it.
  let withoutTable: Buffer | undefined;
  const respondWhenPrepared = async (): Promise<Buffer> => {
    const reply = await respondOrdinarily();
    if (!isVirtual || responseCodeOf(reply) !== responseCode.NOERROR) withoutTable = reply;
    try {
      await prepareFor?.(caller);
      return reply;
    } catch (error) {
      if (withoutTable === undefined)
        logger.error('cannot serve a virtual address', { client: caller, error: messageOf(error) });
      return withoutTable ?? failure();
    }
  };
  const respondAsUsual = (): Promise<Buffer | null> =>
    zone === 'other'
      ? respondOrdinarily()
      : gate.run(respondWhenPrepared, () => withoutTable ?? failure(), receivedAtMs);
  const isSingleLabel = labels.length === 1;
  // A Compose service may be called `consul`, but no longer name in the agent's own zones is a short name.
  if (shortNames === undefined || (zone !== 'other' && !isSingleLabel)) return await respondAsUsual();

  let forwarded: Buffer | undefined;
  if (!gate.isReady && !isSingleLabel) {
    // The short names are not known yet. Few contain a dot, so such a name waits only if it does not exist outside.
    forwarded = await respondOrdinarily();
    if (responseCodeOf(forwarded) === responseCode.NOERROR || !(await gate.waitUntilReady())) return forwarded;
  }
  const respondToShortName = async (): Promise<Buffer | undefined> => {
    const response = await answerShortName(dependencies, labels.join('.'), type, caller);
    return response && encode(response);
  };
  const reply = await gate.run(respondToShortName, failure, receivedAtMs);
  return reply === undefined ? (forwarded ?? (await respondAsUsual())) : reply;
}
