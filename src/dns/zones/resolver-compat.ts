/**
 * Makes responses acceptable to recursive resolvers. They require that a response contains only the requested type, and
 * that the SOA record of a NODATA response is not for a zone above the forwarded one. Consul breaks both rules, and its
 * clients may depend on that. Resolvers always send EDNS, so queries without EDNS get Consul's behavior.
 */
import type { Answer } from '../response.ts';
import { recordType, type ResourceRecord, responseCode } from '../wire/message.ts';

/** Adjusts a response in place so that resolvers accept it. @param soa returns the zone's SOA record. */
export function suitResolvers(answer: Answer, type: number, soa: () => ResourceRecord): void {
  if (answer.code !== responseCode.NOERROR) return;
  // CNAMEs are kept because they lead to the requested type. A CNAME query gets only the first, for the name itself.
  const fits = (record: ResourceRecord): boolean =>
    record.type === type || type === recordType.ANY || (record.type === recordType.CNAME && type !== recordType.CNAME);
  if (!answer.answer.every(fits)) answer.answer = answer.answer.filter(fits);
  if (type === recordType.CNAME) answer.answer.splice(1);
  // The queried name is always inside the forwarded zone, so it is a safe owner for the SOA record.
  if (answer.answer.length === 0 && !answer.truncated) answer.authority = [{ ...soa(), owner: null }];
}
