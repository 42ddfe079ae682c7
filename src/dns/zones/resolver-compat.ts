/**
 * What resolvers check before they pass an answer on: it holds nothing that was not asked for, and the SOA record that
 * says "nothing of this type" is of no zone above the one they forward. Consul breaks both rules, and its clients may
 * count on that. A resolver sends EDNS; whoever does not gets Consul's answers.
 */
import type { Answer } from '../response.ts';
import { recordType, type ResourceRecord, responseCode } from '../wire/message.ts';

/** Makes an answer one that resolvers take. @param soa of the zone. */
export function suitResolvers(answer: Answer, type: number, soa: () => ResourceRecord): void {
  if (answer.code !== responseCode.NOERROR) return;
  // CNAMEs lead to what was asked for. Of them only the first, at the name itself, answers a question for CNAMEs.
  const fits = (record: ResourceRecord): boolean =>
    record.type === type || type === recordType.ANY || (record.type === recordType.CNAME && type !== recordType.CNAME);
  if (!answer.answer.every(fits)) answer.answer = answer.answer.filter(fits);
  if (type === recordType.CNAME) answer.answer.splice(1);
  // Whatever a resolver forwards to us, the asked name is in it.
  if (answer.answer.length === 0 && !answer.truncated) answer.authority = [{ ...soa(), owner: null }];
}
