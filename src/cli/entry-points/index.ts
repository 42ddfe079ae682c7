/**
 * The commands that people, scripts and probes run again and again. Each file here is built into a part of the program
 * with its commands and nothing else: what is not read need not be compiled, or taken back from V8's cache. A command
 * here must not be the first words of another.
 */
import type { RunProcess } from '../process-main.ts';

/** The part that a command line with this first word begins with. */
export function partFor(word: string | undefined): Promise<{ readonly runProcess: RunProcess }> {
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
