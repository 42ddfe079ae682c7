/** The command line of `portolan registrator`, which `registrator explain` reads too if it runs in the same container. */
import { readFile } from 'node:fs/promises';
import { AgentClient, resolveClientOptions } from '../../../api-client/index.ts';
import { type Logger, logLevels } from '../../../base/interfaces/index.ts';
import { systemRoots } from '../../../platform/net/system-roots.ts';
import type { SystemClock } from '../../../platform/system-clock.ts';
import { parseArguments } from '../../arguments.ts';
import { type CliIo, type FlagSpecs, orCliError, type ValuesOf } from '../../command.ts';
import { mappingFlags } from './registrator-flags.ts';
import { parseRegistryUri, type Registry } from './registry-uri.ts';

export const registratorFlags = {
  ...mappingFlags,
  ttl: { kind: 'int', value: 'SECONDS', help: 'Accepted for compatibility. It has no effect.' },
  'ttl-refresh': {
    kind: 'int',
    value: 'SECONDS',
    help: 'Accepted for compatibility, together with -ttl. It has no effect.',
  },
  'retry-attempts': {
    kind: 'int',
    value: 'N',
    help: 'Number of times to retry the connection to the agent at startup, or -1 for unlimited. Default: 0, or 30 in the images.',
  },
  'retry-interval': {
    kind: 'int',
    value: 'MS',
    help: 'Interval between connection attempts, in milliseconds. Default: 2000.',
  },
  'on-exit': {
    kind: 'string',
    value: 'MODE',
    help: 'What to do with the services on exit: leave (keep them registered) or deregister. Default: leave.',
  },
  'status-file': {
    kind: 'string',
    value: 'FILE',
    help: "Write the state of the connections to this file every two seconds. The image's health check reads it.",
  },
  'log-level': { kind: 'string', value: 'LEVEL', help: `Log level: ${logLevels.join(', ')}. Default: info.` },
  'log-json': { kind: 'bool', help: 'Write logs as JSON.' },
  version: { kind: 'bool', help: 'Print the version.' },
} as const satisfies FlagSpecs;

export interface RunningRegistrator {
  readonly values: ValuesOf<typeof registratorFlags>;
  readonly registry: Registry;
}

/** Returns the arguments of this container's main process, if the image's entry point has started a registrator. */
export async function findRunningRegistrator(): Promise<RunningRegistrator | undefined> {
  try {
    const words = (await readFile('/proc/1/cmdline', 'utf8')).split('\0').slice(0, -1);
    const start = words.findIndex((word) => word.endsWith('portolan-entrypoint')) + 1;
    if (start === 0) return undefined;
    const argv = words.slice(words[start] === 'registrator' ? start + 1 : start);
    const { values, args } = await parseArguments(
      { name: 'registrator', operands: 'URI', flags: registratorFlags },
      argv,
    );
    return { values, registry: parseRegistryUri(args[0] ?? '') };
  } catch {
    // The system has no /proc, or the main process is another command.
    return undefined;
  }
}

/** Returns a client of the registry's agent. The caller must close it. */
export function backendClient(
  { env }: CliIo,
  { httpAddr, requiresTls }: Registry,
  clock: SystemClock,
  logger: Logger,
): AgentClient {
  const options = orCliError(() => resolveClientOptions(env, { httpAddr }));
  if (options.warning !== undefined) logger.warn(options.warning);
  const scheme = requiresTls ? 'https' : options.scheme;
  return new AgentClient({ ...options, scheme, systemTrust: () => ({ ca: systemRoots(env)?.slice() }) }, clock);
}
