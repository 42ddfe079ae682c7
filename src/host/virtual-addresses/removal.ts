/** Removes everything that calls by name have put into the kernel. */
import { removeAcceptRules } from './host/accept-rule.ts';
import type { HostPrograms } from './host-programs.ts';
import { Ip } from './routing/ip.ts';
import { deleteCommands } from './table/commands.ts';
import { bridgeTable, table } from './table/ruleset.ts';

/**
 * Beside the sets of a newer version, nft survives only a command that ends by listing one set (see table/nft.ts). This
 * set is in a table that the kernel removes when nft exits, which needs Linux 5.12.
 */
const listTemporarySet = [
  'add table ip portolan_removal { flags owner; }',
  'add set ip portolan_removal empty { typeof ip saddr; }',
  'list set ip portolan_removal empty',
];

/** Succeeds if there is nothing to remove. @throws ProgramError */
export async function removeRules(programs: HostPrograms): Promise<void> {
  const nft = (...commands: readonly string[]): Promise<string> => programs.run(['nft', commands.join('; ')]);
  const remove = (name: string): Promise<string> =>
    nft(...deleteCommands(name), ...listTemporarySet).catch(() => nft(...deleteCommands(name)));
  await remove(table);
  // A kernel that rejects the family has no such table.
  await remove(bridgeTable).catch(() => undefined);
  await new Ip(programs).remove();
  await removeAcceptRules(programs);
}
