/** Writes the commands that turn the kernel's policy rules into the wanted ones. */
import { type Cidr, cidrContains } from '../../../base/lib/index.ts';
import { cidrText } from '../ipv4.ts';
import { actions, type PolicyRule, ruleCommand } from './ip.ts';
import type { ProtectedNetwork } from './protected-networks.ts';

/** The rule that uses the network's own route, and the rule that applies without one. */
type RulePair = readonly [PolicyRule, PolicyRule];

export const keyOf = ({ network }: { readonly network: Cidr }): string => cidrText(network);

export function pairOf({ network, suppressedLength }: ProtectedNetwork, lastAction: string): RulePair {
  return [
    { network, action: actions.useMainTable(suppressedLength) },
    { network, action: lastAction },
  ];
}

/**
 * Rules with the same priority apply in the order of their creation. A pair is therefore written as a whole, and again
 * after a pair for a part of its network. Its second rule never exists without the first, so no working route is blocked.
 */
export function changeCommands(present: readonly PolicyRule[], wanted: readonly RulePair[]): readonly string[] {
  const deleteCommands = (rules: readonly PolicyRule[]): readonly string[] =>
    rules.toReversed().map((rule) => ruleCommand('delete', rule));
  const commands: string[] = [];
  const written: Cidr[] = [];
  for (const pair of wanted.toSorted(([a], [b]) => b.network.prefixLength - a.network.prefixLength)) {
    const [{ network }] = pair;
    const key = cidrText(network);
    const rules = present.filter((rule) => keyOf(rule) === key);
    const isIntact = rules.length === pair.length && rules.every(({ action }, at) => action === pair[at]!.action);
    if (isIntact && !written.some((part) => cidrContains(network, part.network))) continue;
    commands.push(...deleteCommands(rules), ...pair.map((rule) => ruleCommand('add', rule)));
    written.push(network);
  }
  const keys = new Set(wanted.map(([rule]) => keyOf(rule)));
  return [...commands, ...deleteCommands(present.filter((rule) => !keys.has(keyOf(rule))))];
}
