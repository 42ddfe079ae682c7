/** Removes everything that calls by name have put into the kernel. */
import { DockerFilter } from './host/docker-filter.ts';
import type { HostPrograms } from './host-programs.ts';
import { deleteCommands } from './table/commands.ts';
import { bridgeTable, table } from './table/ruleset.ts';

/** Succeeds if there is nothing to remove. @throws ProgramError */
export async function removeRules(programs: HostPrograms): Promise<void> {
  const remove = (name: string): Promise<string> => programs.run(['nft', deleteCommands(name).join('; ')]);
  await remove(table);
  // A kernel that rejects the family has no such table.
  await remove(bridgeTable).catch(() => undefined);
  await new DockerFilter(programs).close();
}
