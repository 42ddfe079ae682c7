/** Adds to the ordinary responses what only containers get: short names, and queries that wait during a restart. */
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
  /** Returns the response from the catalog or the recursors. */
  readonly respondOrdinarily: () => Promise<Buffer>;
  readonly encode: (response: DnsResponse) => Buffer;
}

/** Returns the response to a query, or null if none is to be sent. */
export async function respondToContainer(
  dependencies: ContainerResponderDependencies,
  { labels, zone, type, caller, respondOrdinarily, encode }: ContainerQuery,
): Promise<Buffer | null> {
  const { gate, shortNames } = dependencies;
  const failure = (): Buffer => encode(emptyResponse(responseCode.SERVFAIL));
  const respondAsUsual = (): Promise<Buffer | null> =>
    zone === 'other' ? respondOrdinarily() : gate.run(respondOrdinarily, failure);
  const isSingleLabel = labels.length === 1;
  // A Compose service may be called `consul`, but no longer name in the agent's own zones is a short name.
  if (shortNames === undefined || (zone !== 'other' && !isSingleLabel)) return await respondAsUsual();

  let forwarded: Buffer | undefined;
  if (!gate.isReady && !isSingleLabel) {
    // The short names are not known yet. Few contain a dot, so such a name waits only if it does not exist outside.
    forwarded = await respondOrdinarily();
    if (responseCodeOf(forwarded) === responseCode.NOERROR || !(await gate.waitUntilReady())) return forwarded;
  }
  const reply = await gate.run(async () => {
    const response = await answerShortName(dependencies, labels.join('.'), type, caller);
    return response && encode(response);
  }, failure);
  return reply === undefined ? (forwarded ?? (await respondAsUsual())) : reply;
}
