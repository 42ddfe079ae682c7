// Generates the table of address sources, in the order in which the agent evaluates them.
import { addressSources } from '../../../src/host/address/address-sources.ts';
import { table } from './markdown.ts';

function describeRule(rule: { readonly when: readonly { readonly help: string }[] } | undefined): string {
  if (rule === undefined) return 'No';
  const text = rule.when.map(({ help }) => help).join(', ') || 'yes';
  return text[0]!.toUpperCase() + text.slice(1);
}

/** Consecutive sources with the same conditions share a row. */
const rows: [sources: string, advertise: string, hostAddress: string][] = [];
for (const source of addressSources) {
  const advertise = describeRule(source.advertise);
  const hostAddress = describeRule(source.hostAddress);
  const last = rows.at(-1);
  if (last?.[1] === advertise && last[2] === hostAddress) last[0] += `<br>${source.help}`;
  else rows.push([source.help, advertise, hostAddress]);
}

export const addressTable = table(['Source', 'Advertise address', 'Host address'], rows);
