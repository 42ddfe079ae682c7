/**
 * Entry points for the commands that users, scripts and health probes run frequently. Each file in this folder is built
 * into a chunk with only its commands, so that less code is compiled or loaded from V8's code cache. These commands are
 * matched before the command table is loaded, so the name of one must not be a prefix of another command's name.
 */
import type { RunProcess } from '../process-main.ts';

/** Loads the chunk for a command line that starts with `word`. */
export function loadEntryPoint(word: string | undefined): Promise<{ readonly runProcess: RunProcess }> {
  switch (word) {
    case 'agent':
      return import('./agent.ts');
    case 'catalog':
      return import('./catalog.ts');
    case 'health':
      return import('./health.ts');
    case 'info':
      return import('./info.ts');
    case 'kv':
      return import('./kv.ts');
    case 'members':
      return import('./members.ts');
    case 'version':
      return import('./version.ts');
    default:
      return import('./other-commands.ts');
  }
}
